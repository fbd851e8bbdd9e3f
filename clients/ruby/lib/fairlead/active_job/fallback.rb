# frozen_string_literal: true

require "set"
require_relative "commit"
require_relative "outbox"

module Fairlead
  module ActiveJob
    # Turns jobs into rows of the outbox when the agent cannot take them. A job's publish and its row share a token, so they make one job.
    class Fallback
      WARNING_PAUSE = 60 # seconds

      def initialize
        @warned_at = -Float::INFINITY
      end

      # The block publishes the entries, and returns each with its BatchResult. This returns the same, without the errors of those that
      # have become rows.
      def around(entries)
        eligible = entries.select { |entry| Outbox.covers?(entry.job) }.each(&:add_token).to_set
        return yield if eligible.empty?

        results = yield.to_h
        failed = results.select { |entry, result| eligible.include?(entry) && Commit::UNAVAILABLE.include?(result.error&.code) }
        (commit(failed) ? results.merge(failed.transform_values { BatchResult.new }) : results).to_a
      end

      private

      # Returns whether the jobs are rows now. A job that was revoked runs again or must stop, so what it enqueues is not kept.
      def commit(failed)
        return false if failed.empty? || RunningDelivery.run&.over? || !Outbox.commit(failed.keys)

        if Duration.now >= @warned_at + WARNING_PAUSE
          @warned_at = Duration.now
          Fairlead.logger.warn("jobs go to the outbox until the agent takes them again: #{failed.values.first.error.message}")
        end
        true
      rescue StandardError => e # the database is away too
        Fairlead.logger.warn("the outbox cannot take the jobs that the agent has not taken: #{e.message}")
        false
      end
    end
  end
end
