# frozen_string_literal: true

require_relative "sidekiq_files"

module Fairlead
  module ActiveJob
    # Finds what sidekiq.yml asks of workers, and fairlead-jobs does not do.
    class SidekiqWorkers
      # These have a warning of their own, here or in SidekiqSchedules.
      EXPLAINED = %i[queues concurrency capsules scheduler schedule cron_schedule_file].freeze
      # These only tune Sidekiq's own process, polling or log.
      NOT_NEEDED = %i[
        verbose logfile pidfile daemon tag labels require environment strict average_scheduled_poll_interval poll_interval_average cron_poll_interval
      ].freeze

      # +capsule+ says whether the command line has chosen one. +served+ are the queues that the worker has chosen by itself, or nil.
      # +concurrency+ is the worker's default, or nil if the command line has chosen it.
      def initialize(capsule:, served:, concurrency:)
        @capsule = capsule
        @served = served
        @concurrency = concurrency
      end

      def warnings
        path = SidekiqFiles.settings_path
        return [] unless path

        SidekiqFiles.check(path) do |settings|
          queues = Array(settings[:queues]).to_h { |entry| Array(entry).join(",").split(",").values_at(0, 1) } # a name, and perhaps a weight
          [order(queues), unserved(queues.keys), size(settings[:concurrency]), capsules(settings[:capsules]), others(settings)]
        end
      end

      private

      # Sidekiq serves queues without weights in strict order. Equal weights are as good as turns.
      def order(queues)
        weights = queues.values.map { |weight| [weight.to_i, 1].max }
        return if @capsule || queues.size < 2 || (queues.values.any? && weights.uniq.one?)

        how = queues.values.any? ? "by weight" : "in the order"
        "serves queues #{how} #{queues.map { |pair| pair.compact.join(": ") }.join(", ")}, but fairlead-jobs serves its queues in turns. " \
          "For a strict order, list them in a capsule in the agent's configuration, and pass --capsule"
      end

      def unserved(names)
        missing = @served ? names - @served : []
        "lists queues that no job class names (#{missing.join(", ")}), so fairlead-jobs does not serve them. If jobs go there, pass --queue" \
          unless missing.empty?
      end

      def size(threads)
        return unless threads && @concurrency && threads.to_i != @concurrency

        "runs #{threads} jobs at once, but fairlead-jobs runs #{@concurrency}. Pass --concurrency"
      end

      def capsules(capsules)
        return if capsules.blank? || !@served

        "has capsules (#{capsules.keys.join(", ")}), but fairlead-jobs has one pool of threads. Start one worker for each, with --queue"
      end

      def others(settings)
        names = settings.keys - EXPLAINED - NOT_NEEDED
        return if names.empty?

        "has settings without effect on Fairlead: #{names.join(", ")}. Set retries and limits on the queue, in the agent's configuration"
      end
    end
  end
end
