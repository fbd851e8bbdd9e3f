# frozen_string_literal: true

# What the worker reads of Solid Queue's settings. Set SOLID_QUEUE_SOURCE to a checkout to run the gem itself, on Rails 7.1 or later.
if (source = ENV.fetch("SOLID_QUEUE_SOURCE", nil))
  $LOAD_PATH << "#{source}/lib"
  require "active_record/railtie"
  ENV["DATABASE_URL"] ||= "sqlite3::memory:"
  require "solid_queue"
else
  # The settings that have defaults, the hooks of workers, and the class that runs commands.
  module SolidQueue
    DEFAULTS = { shutdown_timeout: 5, preserve_finished_jobs: true, clear_finished_jobs_after: 86_400 }.freeze
    singleton_class.attr_accessor :time_zone, :connects_to, :on_thread_error, :app_executor, :supervisor_pidfile, *DEFAULTS.keys
    RecurringJob = Class.new(ActiveJob::Base) do
      queue_as :solid_queue_recurring
      def perform(_command) = nil
    end
    RecurringTask = Struct.new(:default_job_class).new(RecurringJob)
    Worker = Struct.new(:lifecycle_hooks).new({ start: [], stop: [-> {}] })

    def self.on_worker_start(&block) = Worker.lifecycle_hooks[:start] << block

    class Engine < Rails::Railtie
      config.solid_queue = ActiveSupport::OrderedOptions.new

      def self.root = Pathname(__dir__)

      initializer "solid_queue" do |app|
        defaults = { **DEFAULTS, time_zone: app.config.time_zone, app_executor: app.executor, on_thread_error: ->(_) {} }
        defaults.merge(config.solid_queue).each { |name, value| SolidQueue.public_send(:"#{name}=", value) }
      end
    end
  end
end
