# frozen_string_literal: true

require_relative "sidekiq_files"

module Fairlead
  module ActiveJob
    # Finds the entries of sidekiq-cron and sidekiq-scheduler. Only a Sidekiq process runs them, so they stop with the last one.
    module SidekiqSchedules
      # The default files of sidekiq-cron, and those that sidekiq-scheduler's manual suggests.
      FILES = %w[config/schedule.yml config/schedule.yaml config/sidekiq_scheduler.yml config/scheduler.yml].freeze
      TIMES = %i[cron every interval at in].freeze # an entry has one of these fields
      GEMS = { "sidekiq-cron" => "Sidekiq::Cron", "sidekiq-scheduler" => "SidekiqScheduler" }.freeze
      CURE = "They stop with Sidekiq's last process: move them to config/recurring.yml"

      class << self
        # An app can also set entries in code that only Sidekiq's processes run. So a loaded gem gets a warning even if no file has any.
        def warnings
          found = paths.flat_map { |path| SidekiqFiles.check(path) { |content| [warning(content)] } }
          gems = GEMS.select { |_, constant| constant.safe_constantize }.keys
          found.empty? && gems.any? ? ["Fairlead does not run the entries of #{gems.join(" and ")}. #{CURE}"] : found
        end

        private

        def paths
          chosen = "Sidekiq::Cron".safe_constantize.try(:configuration).try(:cron_schedule_file)
          [SidekiqFiles.settings_path, *FILES, chosen].compact.map { |name| SidekiqFiles.root.join(name) }.uniq.select(&:file?)
        end

        def warning(content)
          names = entries(content).select { |_, entry| entry.is_a?(Hash) && entry.slice(*TIMES).any? }.keys
          "has scheduled entries that Fairlead does not run (#{names.join(", ")}). #{CURE}" unless names.empty?
        end

        # Before version 5, sidekiq-scheduler also read a schedule at the top of sidekiq.yml.
        def entries(content)
          return content.to_h { |entry| [entry[:name], entry] } if content.is_a?(Array)

          content.dig(:scheduler, :schedule) || content[:schedule] || content
        end
      end
    end
  end
end
