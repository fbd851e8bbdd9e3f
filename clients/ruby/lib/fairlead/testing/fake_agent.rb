# frozen_string_literal: true

require "monitor"
require_relative "fake_events"
require_relative "fake_locks"
require_relative "fake_schedules"
require_relative "fake_steps"
require_relative "record"

module Fairlead
  module Testing
    # An agent in memory, with the methods of a Client.
    #
    # Every queue exists, has these levels, steps and a history, and lets apps cancel. There are no shares or rates, and what is delayed,
    # snoozed, asleep or backs off comes at once. Only a job's timeout runs in real time. Locks are recorded, but not enforced.
    class FakeAgent
      include FakeEvents
      include FakeSchedules
      include Signalling

      MAX_KIND = 128 # bytes

      # Each ended delivery as a Settled, in order.
      attr_reader :settled

      # +capsules+ names the queues of those capsules that are not called as their only queue. +max_step_bytes+ is steps.max_bytes.
      def initialize(levels: %w[high medium low], capsules: {}, max_attempts: 5, max_step_bytes: FakeSteps::MAX_BYTES)
        @max_step_bytes = max_step_bytes
        @levels = levels.map { |name| name.to_s.downcase }
        @capsules = capsules.to_h { |name, queues| [name.to_s, queues.map(&:to_s)] }
        @max_attempts = max_attempts
        @records = []
        @settled = []
        @plans = {}
        @lock = Monitor.new
        @changed = @lock.new_cond
      end

      # The options of each stored job as the agent would get them, such as <tt>{ key: "acme", delay: "1m" }</tt>.
      def published = change { @records.map { |record| record.draft.fields } }
      def waiting = change { @records.select { |record| record.state == "waiting" }.map(&:message) }
      def dead = change { @records.select { |record| record.state == "dead" }.map(&:message) }

      # Runs the workers' jobs in this thread, one at a time and the highest level first, until none is left. A stopped worker takes none.
      # A job that waits for a signal stays paused until #signal or #time_out.
      def work(*workers)
        nil while workers.count { |worker| work_once(worker) }.positive?
      end

      def publish(queue, data = "", **options)
        store(queue.to_s, Draft.new(data, **options))
      end

      def publish_batch(queue, messages)
        Draft.batch(messages).map do |draft|
          BatchResult.new(**store(queue.to_s, draft).to_h.slice(:seq, :duplicate))
        rescue Error => e
          BatchResult.new(error: e)
        end
      end

      def job(queue, seq = nil, id: nil, key: nil, payload: false)
        change { look_up(newest(queue, Job.lookup_reference(seq, id, key)), payload:) }
      end

      def jobs(queue, state: nil, key: ANY_TENANT, id: nil, kind: nil, payload: false)
        change { find(queue, Job.filter(shown_state: state, id:, kind:).merge(Job.tenant_filter(key))).map { |record| record.to_job(payload:) } }.each
      end

      def wait(queue, seq = nil, id: nil, key: nil, timeout: nil)
        deadline = timeout && (Duration.now + Duration.seconds("timeout", timeout))
        change do
          record = newest(queue, Job.lookup_reference(seq, id, key))
          @changed.wait(deadline && (deadline - Duration.now).clamp(0..)) until record.ended? || (deadline && Duration.now >= deadline)
          look_up(record)
        end
      end

      def cancel(queue, seq = nil, id: nil, key: nil)
        reference = Job.reference(seq, id, key)
        change { find(queue, seq ? reference : { key: "", **reference }).reject(&:ended?).each { |one| one.withdraw("cancelled") }.any? }
      end

      def purge(queue)
        change { find(queue, state: "waiting").each { |record| record.withdraw("purged") }.size }
      end

      # The plans that set_plan has assigned, by key and queue. The queue is nil for all queues. They limit nothing.
      def plans = change { @plans.dup }

      # Here, all queues are those that have had a job.
      def set_plan(key, plan, queue: nil, socket: nil) # rubocop:disable Lint/UnusedMethodArgument
        key, plan, queue = Plans.names(key, plan, queue)
        change do
          @plans.delete_if { |(tenant, name), _| tenant == key && [nil, name].include?(queue) }
          @plans[[key, queue]] = plan if plan
          queue ? [queue] : @records.map { |record| record.message.queue }.uniq.sort
        end
      end

      # Asks a job to give way once, as a queue's leader would. It pauses before a new step, once it has stored one in that run.
      def give_way(queue, seq = nil, id: nil, key: nil)
        change { newest(queue, Job.reference(seq, id, key)).steps.ask_to_give_way }
        nil
      end

      # Lets a job's wait for this signal time out, unless the job has the signal. The wait need not have begun.
      def time_out(queue, name, id: nil, key: nil, seq: nil)
        change { unfinished(queue, recipient(seq, id, key)).steps.end_wait(Draft.text("a signal's name", name), "null") }
        nil
      end

      # A Charge for each run of a step with a cost, job by job.
      def charges = change { @records.flat_map { |record| record.steps.charges } }

      def levels(_queue) = @levels.size
      def check(_queue) = nil

      private

      def change
        @lock.synchronize do
          @changed.broadcast
          yield
        end
      end

      def find(queue, filter)
        @records.select { |record| record.matches?(queue: queue.to_s, **filter) }
      end

      def newest(queue, reference)
        Job.explaining(reference) do
          find(queue, reference).last || raise(Error.new("unknown_job", "queue #{queue} has no job with #{reference}", status: 404))
        end
      end

      def unfinished(queue, reference)
        found = find(queue, reference[:seq] ? reference : { key: "", **reference }).reject(&:ended?)
        raise Error.new("ambiguous_id", "several unfinished jobs have this id: name the job by its seq", status: 409) if found.size > 1

        found.first || raise(Error.new("unknown_job", "queue #{queue} has no unfinished job with #{reference}", status: 404))
      end

      def put_signal(queue, name, json, to)
        raise Error.new("bad_request", "a signal cannot be null, because that stands for a timeout", status: 400) if json == "null"

        change { unfinished(queue, to).then { |record| Signalled.new(seq: record.message.seq, duplicate: record.steps.end_wait(name, json)) } }
      end

      def look_up(record, payload: false)
        record.look_up(find(record.message.queue, state: "waiting").count { |other| (other.rank <=> record.rank).negative? }, payload:)
      end

      def store(queue, draft)
        members = { queue:, priority: level(draft.fields[:priority]), cost: cost(draft.fields[:cost]), max_attempts: @max_attempts }
        lock = FakeLocks.read(draft)
        check_kind_and_id(draft)
        change do
          holder = holder(queue, draft)
          @records << Record.new(draft, FakeSteps.new(@max_step_bytes), seq: @records.size + 1, **members, **lock) unless holder
          message = (holder || @records.last).message
          Published.new(queue:, priority: message.priority, key: message.key, seq: message.seq, duplicate: !holder.nil?)
        end
      end

      def check_kind_and_id(draft)
        size = draft.fields.fetch(:kind, "").bytesize
        raise Error.new("invalid_header", "the job's kind has #{size} bytes, but the limit is #{MAX_KIND}", status: 400) if size > MAX_KIND
        return if draft.fields[:id] || draft.fields[:dedup]&.downcase != "unfinished"

        raise Error.new("bad_request", 'a job with dedup set to "unfinished" needs an id: add an id', status: 400)
      end

      # Returns the job of which a new one is a duplicate, or nil. It withdraws the jobs that the new one replaces.
      def holder(queue, draft)
        fields = draft.fields
        earlier = fields[:id] ? find(queue, { key: "", **fields.slice(:key, :id) }) : []
        case fields[:replace] ? "replace" : fields[:dedup]&.downcase
        when "replace" then replace(earlier)
        when nil then in_window(earlier.select { |one| delayed?(one.draft) == delayed?(draft) })
        when "window" then in_window(earlier)
        when "unfinished" then earlier.reject(&:ended?).last
        when "none" then nil
        else raise Error.new("bad_request", "the dedup option #{fields[:dedup].inspect} is not valid: use window, unfinished or none", status: 400)
        end
      end

      def in_window(records) = records.reject { |one| one.state == "cancelled" }.last

      def delayed?(draft)
        delay, at = draft.fields.values_at(:delay, :at)
        at ? Time.iso8601(at) > Time.now : !delay.nil? && Duration.seconds("delay", delay).positive?
      end

      def replace(records)
        records.each { |record| record.withdraw("replaced") if record.state == "waiting" && [nil, "sleep", "signal"].include?(record.paused) }
        nil
      end

      def level(text)
        return (@levels.size - 1) / 2 unless text

        number = @levels.index(text.downcase) || Integer(text, exception: false)
        return number if number&.between?(0, @levels.size - 1)

        detail = "priority #{text.inspect} is none of #{@levels.join(", ")}: name yours with levels:"
        raise Error.new(number ? "priority_out_of_range" : "bad_request", detail, status: 400)
      end

      def cost(text)
        number = Integer(text || 1, exception: false)
        return number if number&.between?(0, Report::MAX_COST)

        raise Error.new("bad_request", "the cost #{text} is not valid: use a whole number from 0 to #{Report::MAX_COST}", status: 400)
      end

      def work_once(worker)
        return false if worker.stopping?

        record = change { next_job(worker.capsule)&.tap(&:start) }
        return false unless record

        settlement = record.run(worker)
        change { @settled << record.settle(settlement) }
        true
      end

      def next_job(capsule)
        queues = @capsules.fetch(capsule) { capsule.delete_prefix("queues:").split(",") }
        queues.lazy.filter_map { |queue| find(queue, state: "waiting").reject(&:parked?).min_by(&:rank) }.first
      end
    end
  end
end
