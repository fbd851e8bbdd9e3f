# frozen_string_literal: true

module Fairlead
  module ActiveJob
    # Brings the agent's schedules in line with the tasks of recurring.yml. Every worker does that when it starts, which moves no tick.
    # It works in a thread of its own, and repeats what the agent refuses, because an operator can remove the cause at any time.
    class ScheduleLoader
      SKIP_HINT = "If something else runs these tasks, pass --skip-recurring"
      PAUSES = [1, 2, 5].freeze # seconds between rounds; the last one repeats
      START_WAIT = 5 # seconds: a slow agent, or a queue with very many schedules, does not hold up the worker for longer

      # +unusable+ names the tasks that the file has, but that cannot be set. It includes nil if the whole file cannot be read.
      def initialize(file, tasks, unusable)
        @file = file
        @pending = tasks
        @unusable = unusable
        @kept = []
        @cleaned = false
        @warned = {}
      end

      # Returns after the first round, or after START_WAIT.
      def start
        first_round = Thread.new { round }
        Thread.new { repeat unless first_round.value }
        first_round.join(START_WAIT) if @file.path.file?
      end

      # Warns once of each cause. +errors+ has an Error for each task that the agent refuses.
      def report(errors)
        errors.keys.group_by { |task| cause(errors[task]) }.each do |cause, tasks|
          warn_once("#{@file.path} has tasks that are not scheduled yet: #{tasks.map(&:name).join(", ")}. The reason is: #{cause}. " \
                    "The worker serves its queues meanwhile, and keeps trying. #{SKIP_HINT}")
        end
      end

      private

      def repeat
        (0..).each do |count|
          sleep PAUSES.fetch(count, PAUSES.last)
          break if round
        end
      end

      # Returns whether nothing is left to do.
      def round
        errors = @pending.to_h { |task| [task, set(task)] }.compact
        done = @pending - errors.keys
        @pending = errors.keys
        Fairlead.logger.info("scheduled #{done.map(&:name).join(", ")} from #{@file.path}") unless done.empty?
        report(errors)
        @cleaned = remove_others unless @cleaned && done.empty?
        @cleaned && @pending.empty?
      end

      # Returns the agent's Error, or nil.
      def set(task)
        message = task.entry.message { Fairlead.client.levels(task.entry.queue) }
        options = { **message.except(:data, :id, :at), **task.times, headers: { RecurringFile::OWNER => @file.owner } }
        @kept << identity(Fairlead.schedule(task.entry.queue, task.name, task.payload, **options))
        nil
      rescue Error => e
        e
      end

      def identity(schedule) = [schedule.queue, schedule.key, schedule.name]

      # Returns whether it has looked at every queue that it may. A task may have moved away from a queue that the app no longer uses.
      def remove_others
        return true if @unusable.include?(nil)

        Fairlead.client.queue_names.map { |queue| remove_from(queue) }.all?
      rescue Error => e
        e.final?
      end

      def remove_from(queue)
        Fairlead.schedules(queue).each do |one|
          next unless obsolete?(one)

          Fairlead.unschedule(queue, one.name, key: one.key)
          Fairlead.logger.info("removed the schedule #{one.name} of the queue #{queue}: #{@file.path} no longer has it")
        end
        true
      rescue Error => e
        warn_once("cannot look for removed tasks in the queue #{queue}: #{e.message}") unless e.final?
        e.final?
      end

      # A task keeps its earlier schedule until its new one is set.
      def obsolete?(schedule)
        @file.owns?(schedule) && !@kept.include?(identity(schedule)) &&
          !@unusable.include?(schedule.name) && @pending.none? { |task| task.name == schedule.name }
      end

      def cause(error) = error.detail.delete_suffix(".")

      def warn_once(text)
        Fairlead.logger.warn(text) unless @warned.key?(text)
        @warned[text] = true
      end
    end
  end
end
