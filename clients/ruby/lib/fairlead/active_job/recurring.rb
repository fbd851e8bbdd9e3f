# frozen_string_literal: true

require_relative "recurring_file"
require_relative "schedule_loader"

module Fairlead
  module ActiveJob
    # Decides which tasks of recurring.yml a worker schedules, and whether the others stop its start.
    #
    # An app opts in to schedules by allowing them on one of its queues. Until then, the file may be meant for another scheduler, so
    # nothing in it stops a worker. The worker and --check share #check, and no later step can fail the start. So they always agree.
    class Recurring
      RETRY_PAUSE = 1 # seconds

      # If the app is moving away from Fairlead, the other backend runs its tasks.
      def initialize
        @file = RecurringFile.new
        @tasks, @problems = Inventory.app_on_fairlead? ? @file.read : [[], {}]
        @obstacles = {}
      end

      # Raises Error if a task cannot be used although the app has opted in, and otherwise warns of such tasks. It changes nothing.
      # +served+ are the names of the worker's queues. With +wait+, it waits for the agent.
      def check(served, wait:)
        @wait = wait
        lost, @tasks = @tasks.partition { |task| obstacle(task.entry.queue)&.code == "unknown_queue" }
        lost.each { |task| @problems[task.name] = "#{@file.path}, task #{task.name}: #{obstacle(task.entry.queue).detail}" }
        return if @problems.empty?
        raise refusal if app_queues(served).any? { |queue| allows_schedules?(queue) }

        @problems.each_value { |problem| Fairlead.logger.warn("#{problem}. It is not scheduled: fix it, and restart the worker") }
      end

      # Returns the names of the tasks that use each queue, leaving out the queues that this user may not use. Call it after #check.
      def queues
        usable = @tasks.reject { |task| access_error(task.entry.queue)&.final? }
        usable.group_by(&:queue_name).transform_values { |tasks| tasks.map { |task| "the task #{task.name}" } }
      end

      # Gives the warnings that #load would give about queues that take no schedules.
      def preview = loader.report(@tasks.to_h { |task| [task, obstacle(task.entry.queue)] }.compact)

      # Sets the schedules, and removes those whose tasks have gone. It keeps trying in the background if the agent refuses some.
      def load = loader.start

      private

      def loader = ScheduleLoader.new(@file, @tasks, @problems.keys)

      def refusal
        Error.new("unsupported_setting", [*@problems.values, ScheduleLoader::SKIP_HINT].join("\n"), status: 400)
      end

      def app_queues(served)
        of_classes = Inventory.on_fairlead.filter_map { |job_class| Limits.queue_of(job_class) }
        of_classes | @tasks.map { |task| task.entry.queue } | served.map { |name| Routing.queue(name) }
      end

      # The agent checks the queue's setting before it asks NATS, so an error of NATS means that the queue allows schedules.
      def allows_schedules?(queue) = !obstacle(queue)&.final?

      # Returns the Error with which the agent refuses to manage this queue's schedules, or nil.
      def obstacle(queue)
        @obstacles.fetch(queue) do
          denied = access_error(queue)
          @obstacles[queue] = denied&.final? ? denied : error_of { Fairlead.schedules(queue, key: "").first }
        end
      end

      def access_error(queue) = error_of { Fairlead.client.check(queue) }

      # Returns the Error that the agent answers the block's call with, or nil.
      def error_of(warned: false, &call)
        call.call
        nil
      rescue Error => e
        return e if e.final? || e.status.positive?
        raise unless @wait

        Fairlead.logger.warn("#{e.message}; waiting to load #{@file.path}") unless warned
        warned = true
        sleep RETRY_PAUSE
        retry
      end
    end
  end
end
