# frozen_string_literal: true

require "securerandom"
require_relative "move"
require_relative "recurring_file"

module Fairlead
  module ActiveJob
    # Removes an app's recurring tasks from Fairlead, and moves its unfinished jobs to the adapters that their classes use now.
    class MoveBack
      # A job can go from one of these states to a later one during the move, and is then still found.
      STATES = %w[delayed retrying waiting].freeze
      COMMAND_JOB = "Fairlead::ActiveJob::CommandJob"

      # +queues+ are the agent's names. Without any, it takes the queues of the app's classes and of its recurring tasks.
      def initialize(queues)
        @queues = queues.map(&:to_s)
        @file = RecurringFile.new
        @move = Move.new
      end

      def run
        if Inventory.app_on_fairlead?(eager: true)
          raise Error.new("unsupported_setting", "this app still has jobs that use Fairlead: change their adapter first", status: 400)
        end

        queues = @queues.presence || own_queues
        check_cancel(queues)
        queues.each { |queue| drain(queue) }
        @move.finish
      end

      private

      # Without app_cancel, this raises before any job is copied. No job has the id.
      def check_cancel(queues) = queues.each { |queue| Fairlead.cancel(queue, id: SecureRandom.uuid) }

      def own_queues
        used = Inventory.queues.keys.map { |name| Routing.queue(name) } | @file.queue_names.map { |name| Routing.queue(name) }
        mine, others = Fairlead.client.queue_names.partition { |queue| used.include?(queue) || schedules(queue).any? { |one| @file.owns?(one) } }
        others.select { |queue| jobs?(queue) }.each do |queue|
          Fairlead.logger.warn("the queue #{queue} has jobs, but no class of this app names it. If they are this app's, pass that name")
        end
        mine
      end

      def jobs?(queue)
        STATES.any? { |state| Fairlead.jobs(queue, state:).first }
      rescue Error => e
        e.final? ? false : raise
      end

      # The schedules go first, so that they publish no job behind the move.
      def drain(queue)
        schedules(queue).each { |schedule| stop(schedule) }
        seen = {}
        STATES.each do |state|
          Fairlead.jobs(queue, state:).each do |found|
            name = found.id ? "the job #{found.id} (#{found.key.presence || "no tenant"})" : "the job #{found.seq}"
            @move.attempt("#{name} of the queue #{queue}") { take(found) } unless seen.key?(name)
            seen[name] = true
          end
        end
        @move.leave("the queue #{queue} has running jobs: stop Fairlead's workers") if Fairlead.jobs(queue, state: "running").first
        dead = Fairlead.jobs(queue, state: "dead").first
        Fairlead.logger.warn("the queue #{queue} has dead letters: to move them, run fairlead dead retry first") if dead
      end

      # A queue that does not let apps manage schedules does not list them either.
      def schedules(queue)
        Fairlead.schedules(queue).to_a
      rescue Error => e
        e.final? ? [] : raise
      end

      def stop(schedule)
        subject = "the schedule #{schedule.name} of the queue #{schedule.queue}"
        return Fairlead.logger.warn("#{subject} is not from #{@file.path}, so it keeps publishing jobs: delete it") unless @file.owns?(schedule)

        Fairlead.unschedule(schedule.queue, schedule.name, key: schedule.key)
        Fairlead.logger.info("removed #{subject}")
      end

      # A delayed job can be cancelled only by its id, which other jobs may share. So all jobs with that id move together.
      def take(found)
        reference = found.id ? { id: found.id, key: found.key.to_s } : {}
        same = found.id ? Fairlead.jobs(found.queue, **reference, payload: true) : [Fairlead.job(found.queue, found.seq, payload: true)]
        unfinished = same.reject(&:ended?)
        raise ArgumentError, "it is running" unless unfinished.all? { |one| STATES.include?(one.state) }

        unfinished.map { |one| [job_of(one), one.next_at] }.each { |job, time| StoredJob.enqueue(job, adapter_of(job), time) }
        Fairlead.cancel(found.queue, (found.seq unless found.id), **reference)
        unfinished.size
      end

      # The job keeps the concurrency key that it was enqueued with, because its arguments may not load any more.
      def job_of(found)
        data = JSON.parse(found.data.to_s, max_nesting: false)
        raise ArgumentError, "it was not enqueued by Active Job" unless data.is_a?(Hash) && data["job_class"]

        job = StoredJob.load(for_solid_queue(StoredJob.complete(data, found)))
        job.define_singleton_method(:concurrency_key) { found.lock } if found.lock && Limits.solid_queue?
        job
      end

      # Solid Queue has its own job for a command, so the app will not need this gem to run it.
      def for_solid_queue(data)
        code = @file.command(data["arguments"].first) if data["job_class"] == COMMAND_JOB && ::ActiveJob::Base.queue_adapter_name == "solid_queue"
        code ? data.merge("job_class" => "SolidQueue::RecurringJob", "arguments" => [code]) : data
      end

      def adapter_of(job) = (job.instance_of?(CommandJob) ? ::ActiveJob::Base : job.class).queue_adapter
    end
  end
end
