# frozen_string_literal: true

require_relative "solid_queue_files"

module Fairlead
  module ActiveJob
    # Finds the variables, settings and hooks of Solid Queue that an app uses, and that do nothing on Fairlead. Those that only tune Solid
    # Queue's own database, processes or log need no warning.
    module SolidQueueSettings
      HISTORY = "To keep finished jobs, set the queue's history"
      # For each setting: its default in Solid Queue, and what to do instead.
      SETTINGS = {
        shutdown_timeout: [5, "A stopping worker waits for its running jobs, until your process manager kills it"],
        supervisor_pidfile: [nil, "fairlead-jobs writes no pidfile"],
        preserve_finished_jobs: [true, HISTORY],
        clear_finished_jobs_after: [86_400, HISTORY]
      }.freeze
      VARIABLES = {
        "SOLID_QUEUE_IN_PUMA" => "Puma then runs Solid Queue, and not fairlead-jobs. If both load recurring.yml, each task runs twice",
        "SOLID_QUEUE_SUPERVISOR_MODE" => "fairlead-jobs always runs its jobs in threads of one process"
      }.freeze
      WITH_HOOKS = %i[Supervisor Worker Dispatcher Scheduler].freeze

      class << self
        def warnings = [*variables, *missing_files, *(loaded? ? [*settings, *callables, hooks, command_class] : [])].compact

        private

        def loaded? = defined?(::SolidQueue::Engine) && SolidQueueFiles.rails

        def variables = VARIABLES.filter_map { |name, effect| "#{name} is set, but has no effect on Fairlead. #{effect}" if ENV[name].present? }

        def missing_files
          paths = SolidQueueFiles::PLACES.keys.select { |name| ENV.key?(name) }.map { |name| SolidQueueFiles.path(name) }
          paths.reject(&:file?).map { |path| "Solid Queue's file #{path} does not exist" }
        end

        def ignored(name, cure) = "Solid Queue's #{name} has no effect on Fairlead. #{cure}"

        def settings
          SETTINGS.filter_map { |name, (default, cure)| ignored(name, cure) if ::SolidQueue.respond_to?(name) && ::SolidQueue.try(name) != default }
        end

        def callables
          executor = ::SolidQueue.app_executor
          [
            (ignored(:on_thread_error, "Subscribe to Rails.error, or use rescue_from") if from_app?(::SolidQueue.on_thread_error)),
            (ignored(:app_executor, "Jobs run inside the app's own executor") if executor && executor != Rails.application.executor)
          ]
        end

        def hooks
          owners = WITH_HOOKS.filter_map { |name| ::SolidQueue.const_get(name, false) if ::SolidQueue.const_defined?(name, false) }
          blocks = owners.flat_map { |owner| owner.try(:lifecycle_hooks).to_h.values.flatten }.select { |block| from_app?(block) }
          places = blocks.map { |block| block.source_location&.join(":") }.uniq
          "Fairlead does not run Solid Queue's lifecycle hooks, such as on_worker_start: #{places.join(", ")}" unless blocks.empty?
        end

        def command_class
          tasks = "SolidQueue::RecurringTask".safe_constantize
          return if [nil, "SolidQueue::RecurringJob"].include?(tasks.try(:default_job_class)&.to_s)

          ignored("RecurringTask.default_job_class", "Give those tasks a class instead of a command")
        end

        # Solid Queue sets some callables itself.
        def from_app?(callable)
          callable && !callable.try(:source_location)&.first&.start_with?("#{::SolidQueue::Engine.root}/")
        end
      end
    end
  end
end
