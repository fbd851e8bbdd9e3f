# frozen_string_literal: true

module Fairlead
  module Testing
    # The end of one delivery. +result+ is "ack", "nack", "reject" or "snooze"; +delay+ is in seconds.
    # For a Reject or a RetryAfter, +reason+ is only its text. The error of the job's attempt also has its causes.
    # +pause+ is a reason such as "sleep" or "signal" if the snooze is a pause. +no_work+ is true if the run slept or waited before any new step.
    Settled = Struct.new(:message, :result, :reason, :delay, :scope, :cost, :output, :output_dropped, :pause, :no_work, keyword_init: true)

    # One job of a FakeAgent, from its publish to its end.
    class Record
      attr_reader :message, :state, :draft, :steps

      # +steps+ is the job's FakeSteps. +members+ are those of the job's message that the agent decides.
      def initialize(draft, steps, **members)
        @draft = draft
        @steps = steps
        @members = { key: "", **draft.fields.slice(:key, :id, :kind, :content_type), headers: draft.headers, enqueued_at: Time.now, **members }
        @timeout = draft.fields[:timeout] && Duration.seconds("timeout", draft.fields[:timeout])
        @attempts = []
        wait_again(attempt: 1, snoozes: 0)
      end

      def ended?
        Job::ENDED.include?(state)
      end

      # Why the job has paused, until it starts again.
      def paused = (@settled&.pause if state == "waiting")

      # The state in lookups. A paused job is retrying there, although the fake lets it start at once.
      def shown_state = paused ? "retrying" : state

      # Whether the job does not start until one of its waits ends.
      def parked? = awaits_signal? && !steps.woken

      def matches?(filter)
        filter.all? { |name, value| (%i[state shown_state].include?(name) ? self : message).public_send(name) == value }
      end

      def start
        @state = "running"
        steps.woken = false
        @attempts << Attempt.new(attempt: message.attempt, started_at: Time.now, agent: "fake")
        # With a block, the message ignores a report that cannot be sent, as in a real worker.
        @message = Testing.deliver(draft.data, steps, **@members, timeout_at: @timeout && (Time.now + @timeout), give_way_at: Time.now) { nil }
      end

      # Runs the started job in this thread, and returns its settlement.
      def run(worker)
        timer = @timeout && Thread.new { message.wait_for_revocation(@timeout) || message.revoke("timeout") }
        settlement = worker.attempt(message)
        message.revoked? ? { result: "nack", reason: "revoked: #{message.revoked_reason}" } : settlement
      ensure
        timer&.kill
      end

      def settle(settlement)
        delay, output = settlement.values_at(:delay, :output)
        @settled = Settled.new(message:, **settlement.slice(*Settled.members), delay: delay&.to_f, output: output && Answer.parse(output))
        @attempts.last.ended_at = Time.now
        @attempts.last.error = @settled.reason
        @settled.reason = message.verdict_text if message.verdict_text && !message.revoked?
        @attempts.pop if @settled.result == "snooze"
        record_pause(settlement)
        steps.skip(@settled.delay || 0) unless awaits_signal?
        advance(@settled.result) unless ended?
        @settled
      end

      def withdraw(state)
        message.revoke("cancelled") if @state == "running"
        @state = state
      end

      def to_job(payload: false)
        Job.new(
          **@members.slice(:queue, :seq, :id, :key, :kind, :priority, :enqueued_at, :lock, :lock_limit),
          **@settled.to_h.slice(:output, :output_dropped),
          **(payload ? { data: message.data, **@members.slice(:content_type, :headers) } : {}),
          state: shown_state, attempt: @attempts.last&.attempt || 0, attempts: @attempts.map(&:dup), progress:,
          paused:, paused_until: paused && @wakes_at, reason:, at_least: false, steps: [], steps_cost: 0, waiting_for: []
        )
      end

      # Returns the job as a lookup of it alone shows it. +place+ is the number of waiting jobs that start before it.
      def look_up(place, payload: false)
        to_job(payload:).tap do |job|
          job.place = place if shown_state == "waiting"
          next if ended? && state != "dead"

          job.steps = steps.list(payload:)
          job.steps_cost = job.steps.filter_map(&:cost).sum
          job.waiting_for = steps.waiting_for
        end
      end

      # Waiting jobs start in this order.
      def rank = [message.priority, message.seq]

      private

      # A sleep that is due before the wait beside it ends at once, like any other sleep.
      def awaits_signal? = @settled&.pause == "signal" && !@settled.reason.start_with?("sleeping")

      def progress = message.progress.nil? ? @kept_progress : message.progress

      def reason
        return unless state == "dead"

        @settled.result == "reject" ? "rejected" : "max_attempts"
      end

      # Only a pause keeps the job's progress for its next run.
      def record_pause(settlement)
        @wakes_at = (Time.now + @settled.delay if %w[sleep signal].include?(settlement[:pause]))
        @kept_progress = (progress if settlement[:pause])
      end

      def advance(result)
        case result
        when "ack" then @state = "done"
        when "snooze" then wait_again(snoozes: message.snoozes + 1)
        else result == "reject" || message.attempt == message.max_attempts ? @state = "dead" : wait_again(attempt: message.attempt + 1)
        end
      end

      def wait_again(**counts)
        @state = "waiting"
        @members.merge!(counts)
        @message = Testing.deliver(draft.data, steps, **@members)
      end
    end
  end
end
