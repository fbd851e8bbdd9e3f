# frozen_string_literal: true

require "set"
require_relative "outbox"

module Fairlead
  module ActiveJob
    # Turns jobs into rows of the outbox when the agent cannot take them. A job's publish and its row share a token, so they make one job.
    class Fallback
      REFRESH = 30 # seconds for which an agent's status is remembered
      WARNING_PAUSE = 60 # seconds
      # The lines of a batch have no status, so these are codes.
      NOT_STORED = %w[no_agent broker_unavailable overloaded not_sent].freeze

      def initialize
        @status = nil # the agent that was last asked whether it honours tokens, the time, and its answer
        @warned_at = -Float::INFINITY
      end

      # The block publishes the entries, and returns each with its BatchResult. This returns the same, without the errors of those that
      # have become rows.
      def around(entries)
        eligible = entries.select { |entry| Outbox.covers?(entry.job) }.each(&:add_token).to_set
        return yield if eligible.empty?

        codes = honours_tokens? ? [*NOT_STORED, "outcome_unknown"] : NOT_STORED # a dead agent cannot be asked afterwards
        results = yield.to_h
        failed = results.select { |entry, result| eligible.include?(entry) && codes.include?(result.error&.code) }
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

      # Returns what the agent has last said. The call does not wait for an agent, even inside a job. A fake agent has no tokens.
      def honours_tokens?
        agent = [Fairlead.client, Fairlead.configuration.socket]
        asked, asked_at, honours = @status
        return honours if asked == agent && Duration.now < asked_at + REFRESH

        honours = Fairlead.client.is_a?(Client) && RunningDelivery.with(nil) { Fairlead.client.honours_tokens? }
        @status = [agent, Duration.now, honours]
        honours
      rescue Error
        asked == agent && honours
      end
    end
  end
end
