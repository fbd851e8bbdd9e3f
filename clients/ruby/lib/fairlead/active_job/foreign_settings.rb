# frozen_string_literal: true

module Fairlead
  module ActiveJob
    # Finds the settings of other Active Job backends that an app still has, and that do nothing on Fairlead.
    class ForeignSettings
      # The class attributes in which each backend keeps a job's settings.
      GOOD_JOB = %i[good_job_concurrency_config good_job_concurrency_rules].freeze
      SIDEKIQ = %i[sidekiq_options_hash sidekiq_retry_in_block sidekiq_retries_exhausted_block].freeze
      GOOD_JOB_ERRORS = {
        retry_on_unhandled_error: "It retries an unhandled error as the queue's retry setting says. For no retries, set max_attempts to 1",
        on_thread_error: "It logs each failure. To report errors, subscribe to Rails.error, or use around_perform"
      }.freeze

      # +classes+ are the job classes that use Fairlead.
      def initialize(classes)
        @classes = classes
      end

      def warnings
        [
          used("GoodJob's concurrency controls", GOOD_JOB, "Use limits_concurrency, or stay on GoodJob with self.queue_adapter = :good_job"),
          used("sidekiq_options", SIDEKIQ, "Use retry_on and queue_as instead, also for sidekiq_retry_in and sidekiq_retries_exhausted"),
          cron_warning, *GOOD_JOB_ERRORS.map { |name, cure| "Fairlead ignores GoodJob's #{name}. #{cure}" if good_job_sets?(name) }
        ].compact
      end

      private

      def rails
        Rails.application if defined?(Rails.application) && Inventory.app_on_fairlead?
      end

      def used(what, attributes, cure)
        names = @classes.select { |job_class| attributes.any? { |name| job_class.try(name).present? } }.map(&:name).sort
        "Fairlead does not enforce #{what}, which #{names.join(", ")} #{names.one? ? "uses" : "use"}. #{cure}" unless names.empty?
      end

      # An app sets these in config.good_job, or on the module. There, false is also the default.
      def good_job_sets?(name)
        return false unless rails

        !rails.config.try(:good_job)&.[](name).nil? || (defined?(::GoodJob) && ::GoodJob.try(name))
      end

      def cron_warning
        tasks = rails&.config.try(:good_job)&.[](:cron)
        return if tasks.blank?

        "Fairlead does not run the tasks in config.good_job.cron (#{tasks.keys.join(", ")}). Move them to schedules in the agent's configuration"
      end
    end
  end
end
