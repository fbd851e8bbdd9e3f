# frozen_string_literal: true

require "time"
require_relative "../duration"

module Fairlead
  class Engine
    # A job in hand, and its lease. Times are of the monotonic clock.
    class Held
      LIMIT_SLACK = 0.25 # seconds around a time limit in which the agent's own revocation is expected

      attr_reader :token, :queue, :key, :priority, :lease, :session, :revoked, :revoked_at
      attr_accessor :running, :abandoned, :extend_at, :limit, :progress

      # Set when an ack must not count: the handler was told to stop, and the agent may not know that.
      attr_writer :void

      # Set when the job gets no settlement: a later agent would count a failure, but excuses a job that a stop has cut off.
      attr_accessor :cut_off

      # +lease+ is the worker's own setting, or nil. +session+ is the id of the session that has pulled the job.
      def initialize(delivery, lease, session)
        @session = session
        @token, @queue, @seq, @key, @priority, @kind, @id = delivery.values_at("token", "queue", "seq", "key", "priority", "kind", "id")
        now = Duration.now
        left = seconds_until(delivery["deadline"])
        @lease = lease || [left, 1.0].max
        @extend_at = now + (left / 3)
        @limit = delivery["timeout_at"] ? now + seconds_until(delivery["timeout_at"]) : Float::INFINITY
        @running = true
      end

      # Records a revocation, and returns whether it is news. A time limit also ends a handler that has ignored an earlier one.
      def revoke(reason, now)
        # The answer to an extension says "expired" for a timeout too, and can overtake the session's event.
        reason = "timeout" if reason == "expired" && now > limit - LIMIT_SLACK
        return false if revoked == "timeout" || (revoked && reason != "timeout")

        @revoked = reason
        @revoked_at = now
        if reason == "timeout"
          @void = true
          @limit = now
        end
        true
      end

      # Returns what the agent is told when the handler has ended with this settlement.
      def final(settlement)
        return settlement unless @void && settlement[:result] != "nack"

        settlement.slice(:token, :cost).merge(result: "nack", reason: "revoked: #{revoked}")
      end

      def to_s
        "job #{@seq} of #{queue} (#{"#{@kind}, " if @kind}key #{@key.inspect}#{", id #{@id.inspect}" if @id})"
      end

      private

      def seconds_until(time)
        Time.iso8601(time).to_f - Process.clock_gettime(Process::CLOCK_REALTIME)
      end
    end
  end
end
