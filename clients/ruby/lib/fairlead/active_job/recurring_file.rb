# frozen_string_literal: true

require "pathname"
require_relative "recurrence"

module Fairlead
  module ActiveJob
    # Solid Queue's config/recurring.yml.
    class RecurringFile
      SETTINGS = %i[schedule class command args queue priority description].freeze

      # One entry, ready to be set as a schedule. +queue_name+ is Active Job's name for the queue.
      Task = Struct.new(:name, :queue_name, :entry, :times)

      attr_reader :path

      # Names the app and its environment, so that two apps on one agent do not remove each other's schedules.
      attr_reader :owner

      def initialize
        rails = Rails.application if defined?(Rails.application)
        @path = (rails&.root || Pathname.pwd).join(ENV.fetch("SOLID_QUEUE_RECURRING_SCHEDULE", "config/recurring.yml"))
        @environment = rails ? Rails.env.to_s : ENV.fetch("RAILS_ENV", "development")
        @owner = "#{rails&.class&.name || "app"} #{@environment}"
      end

      # Returns this environment's tasks, and the problem of each entry that it cannot use, by name. A problem of the whole file has the name nil.
      def read
        problems = {}
        tasks = entries.filter_map do |name, settings|
          task(name, settings)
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

      private

      # Returns the settings by name. A new Rails app has a task that only cleans Solid Queue's own tables.
      def entries
        return {} unless path.file?

        require "active_support/configuration_file"
        all = section(ActiveSupport::ConfigurationFile.parse(path).deep_symbolize_keys)
        all.transform_keys(&:to_s).reject { |_, task| task.is_a?(Hash) && task[:command].to_s.start_with?("SolidQueue::") }
      rescue StandardError, ScriptError => e
        raise Error.new("unsupported_setting", "cannot read #{path}: #{e.message}", status: 400)
      end

      # The file has either a section for each environment, or only tasks.
      def section(all)
        all.fetch(@environment.to_sym) { all.select { |_, task| task.is_a?(Hash) && task.slice(:schedule, :class, :command).any? } } || {}
      end

      def task(name, settings)
        check(settings)
        job = job_of(name, settings)
        job.queue_name = settings[:queue].to_s if settings[:queue].present?
        job.priority = settings[:priority] if settings[:priority].present?
        Task.new(name, job.queue_name.to_s, Entry.new(job, nil), Recurrence.times(settings[:schedule]))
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
