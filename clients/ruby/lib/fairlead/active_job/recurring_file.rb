# frozen_string_literal: true

require_relative "recurrence"
require_relative "solid_queue_files"
require_relative "tenant"

module Fairlead
  module ActiveJob
    # Solid Queue's config/recurring.yml.
    class RecurringFile
      SETTINGS = %i[schedule class command args queue priority description].freeze
      OWNER = "recurring-owner" # the application header that marks a schedule as one of the file
      MAX_PAYLOAD = 16_384 # bytes that the agent takes for a schedule
      CLEANUP = /\ASolidQueue::Job\.clear_finished/ # a new Rails app has this task, which only cleans Solid Queue's own tables

      # One entry, ready to be set as a schedule. +queue_name+ is Active Job's name for the queue.
      Task = Struct.new(:name, :queue_name, :entry, :times) do
        # Leaves out what differs from one start to the next. Each job then takes its id from its tick.
        def payload = JSON.generate(entry.data.except("job_id", "provider_job_id", "enqueued_at", "scheduled_at"), max_nesting: false)
      end

      attr_reader :path

      # Names the app and its environment, so that two apps on one agent do not remove each other's schedules.
      attr_reader :owner

      def initialize
        @path = SolidQueueFiles.path("SOLID_QUEUE_RECURRING_SCHEDULE")
        @owner = "#{SolidQueueFiles.rails&.class&.name || "app"} #{SolidQueueFiles.environment}"
      end

      # Returns this environment's tasks, and the problem of each entry that it cannot use, by name. A problem of the whole file has the name nil.
      def read
        problems = {}
        tasks = entries.filter_map do |name, settings|
          task(name, settings) unless left_out?(name, settings)
        rescue StandardError, ScriptError => e
          problems[name] = "#{path}, task #{name}: #{e.message}"
          nil
        end
        [tasks, problems]
      rescue Error => e
        [[], { nil => e.detail }]
      end

      # Returns the Ruby code of a task, or nil.
      def command(name) = entries.dig(name, :command)

      # Whether this app has set the Schedule from its file.
      def owns?(schedule) = schedule.options["fairlead-header-#{OWNER}"] == owner

      # Returns Active Job's names for the queues that the tasks choose themselves. A command's default queue is among them.
      def queue_names
        tasks = entries.values.grep(Hash).reject { |task| task[:command].to_s.start_with?("SolidQueue::") }
        tasks.filter_map { |task| task[:queue].presence || (::ActiveJob::Base.new.queue_name if task[:command]) }.map(&:to_s).uniq
      end

      private

      # Returns the settings by name. The file has either a section for each environment, or only tasks.
      def entries
        section = SolidQueueFiles.read(path) { |all| all.select { |_, task| task.is_a?(Hash) && task.slice(:schedule, :class, :command).any? } }
        section.transform_keys(&:to_s)
      rescue StandardError, ScriptError => e
        raise Error.new("unsupported_setting", "cannot read #{path}: #{e.message}", status: 400)
      end

      def left_out?(name, settings)
        code = settings.is_a?(Hash) ? settings[:command].to_s : ""
        return false unless code.start_with?("SolidQueue::")

        Fairlead.logger.warn("#{path}, task #{name}: its command manages Solid Queue, so it is not scheduled") unless CLEANUP.match?(code)
        true
      end

      def task(name, settings)
        check(settings)
        job = job_of(name, settings)
        job.queue_name = settings[:queue].to_s if settings[:queue].present?
        job.priority = settings[:priority] if settings[:priority].present?
        Task.new(name, job.queue_name.to_s, Entry.new(job, nil), Recurrence.times(settings[:schedule])).tap { |task| check_schedule(task) }
      end

      # The client and the agent check these too, but only when a worker sets the schedule, which --check does not do.
      def check_schedule(task)
        unless task.name.match?(/\A[[:graph:]](?:[^[:cntrl:]]*[[:graph:]])?\z/) && Tenant.encoded_size(task.name) <= Tenant::MAX_KEY
          raise ArgumentError, "its name must have 1 to #{Tenant::MAX_KEY} bytes, with no control characters and no space at either end. " \
                               "Any byte outside [A-Za-z0-9_-] counts three times"
        end
        size = Draft.new(task.payload, **task.entry.message { nil }.except(:data)).data.bytesize
        raise ArgumentError, "its payload has #{size} bytes, but the limit is #{MAX_PAYLOAD}: shorten args" if size > MAX_PAYLOAD
      end

      def check(settings)
        raise ArgumentError, "it needs a schedule, and a class or a command" unless settings.is_a?(Hash) && settings[:schedule]

        unknown = settings.keys - SETTINGS
        raise ArgumentError, "it has no setting #{unknown.join(", ")}: use #{SETTINGS.join(", ")}" unless unknown.empty?
        raise ArgumentError, "it needs either a class or a command" if settings[:class].present? == settings[:command].present?
      end

      def job_of(name, settings)
        return CommandJob.new(name) if settings[:command].present?

        job_class = settings[:class].to_s.safe_constantize
        raise ArgumentError, "#{settings[:class]} is not a job class" unless job_class.is_a?(Class) && job_class < ::ActiveJob::Base

        job_class.new(*arguments(settings[:args]))
      end

      # A hash at the end becomes keyword arguments.
      def arguments(args)
        *rest, last = list = Array.wrap(args)
        last.is_a?(Hash) ? [*rest, Hash.ruby2_keywords_hash(last)] : list
      end
    end
  end
end
