# frozen_string_literal: true

require "rails/railtie"

module Fairlead
  # Makes <tt>config.active_job.queue_adapter = :fairlead</tt> work, and offers the settings as +config.fairlead+.
  class Railtie < Rails::Railtie
    config.fairlead = Fairlead.configuration

    # Registered when the gem is loaded, so it runs before Active Job applies the app's settings.
    ActiveSupport.on_load(:active_job) { require_relative "active_job" }

    rake_tasks do
      namespace :fairlead do
        desc "Move the jobs that Solid Queue or Delayed Job has scheduled for more than an hour ahead to Fairlead"
        task(:move_over, [:after] => :environment) { |_, given| Railtie.move { ActiveJob.move_over(**given.to_h.slice(:after)) } }

        desc "Move the unfinished jobs from Fairlead to the app's adapter, and remove the schedules of recurring.yml"
        task(move_back: :environment) { |_, given| Railtie.move { ActiveJob.move_back(*given.extras) } }
      end
    end

    # Runs a task that moves jobs. It fails with a message instead of a backtrace.
    def self.move
      require_relative "active_job"
      yield
    rescue Error, ArgumentError => e
      abort "fairlead: #{e.message}"
    end

    # This sees every job class if the app loads eagerly. Otherwise a class is checked before its first job.
    config.after_initialize do
      Fairlead::ActiveJob::Limits.check if defined?(Fairlead::ActiveJob::ConcurrencyControls)
    end

    config.after_initialize do
      next unless Fairlead.configuration.outbox

      require_relative "active_job/outbox"
      Fairlead::ActiveJob::Outbox.check_setting
    end
  end
end
