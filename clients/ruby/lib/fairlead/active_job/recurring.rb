# frozen_string_literal: true

require_relative "agent_probe"
require_relative "recurring_file"
require_relative "schedule_loader"

module Fairlead
  module ActiveJob
    # Decides which tasks of recurring.yml a worker schedules, and whether the others stop its start.
    #
    # An app opts in to schedules by allowing them on one of its queues. Until then, the file may be meant for another scheduler, so
    # nothing in it stops a worker. The worker and --check share #check, and no later step can fail the start. So they always agree.
    class Recurring
      # If the app is moving away from Fairlead, the other backend runs its tasks.
      def initialize(probe = AgentProbe.new(wait: true))
        @probe = probe
        @file = RecurringFile.new
        @tasks, @problems = Inventory.app_on_fairlead? ? @file.read : [[], {}]
      end

      # Raises Error if a task cannot be used although the app has opted in, and otherwise warns of such tasks. It changes nothing.
      # +served+ are the names of the worker's queues.
      def check(served)
        lost, @tasks = @tasks.partition { |task| @probe.unknown?(task.entry.queue) }
        lost.each { |task| @problems[task.name] = "#{@file.path}, task #{task.name}: #{@probe.queue_error(task.entry.queue).detail}" }
        return if @problems.empty?
        raise refusal if app_queues(served).any? { |queue| @probe.allows_schedules?(queue) }

        @problems.each_value { |problem| Fairlead.logger.warn("#{problem}. It is not scheduled: fix it, and restart the worker") }
      end

      # Returns the names of the tasks that use each queue, leaving out the queues that this user may not use. Call it after #check.
      def queues
        usable = @tasks.reject { |task| @probe.queue_error(task.entry.queue)&.final? }
        usable.group_by(&:queue_name).transform_values { |tasks| tasks.map { |task| "the task #{task.name}" } }
      end

      # Gives the warnings that #load would give about queues that take no schedules.
      def preview = loader.report(@tasks.to_h { |task| [task, @probe.schedules_error(task.entry.queue)] }.compact)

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
    end
  end
end
