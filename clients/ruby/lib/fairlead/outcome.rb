# frozen_string_literal: true

require_relative "errors"
require_relative "failure"
require_relative "report"

module Fairlead
  # Turns the end of a handler into a settlement: a hash for the agent, whose :output and :progress are JSON text already.
  module Outcome
    class << self
      # +error+ is what the handler raised, or nil. It never raises.
      def settlement(message, error)
        settlement = { token: message.token, **result(message, error) }
        message.cost_corrected? ? settlement.merge(cost: message.cost) : settlement
      end

      # Marks an error with the cause that its settlement reports, such as "unknown_kind", and returns the error.
      def with_cause(error, cause)
        error.instance_variable_set(:@fairlead_cause, cause)
        error
      end

      private

      def cause_field(errors) = { cause: errors.filter_map { |one| one.instance_variable_get(:@fairlead_cause) }.first }.compact

      def result(message, error)
        return { **ack(message), **handled_failure(message) } unless error
        return snoozed(error, pause_fields(message, own_snooze: false)) if error.is_a?(Paused)

        verdict = Failure.chain(error).find { |one| one.is_a?(Reject) || one.is_a?(Postponement) }
        verdict ? decided(message, verdict) : { result: "nack", reason: Failure.describe(error), **cause_field(Failure.chain(error)) }
      rescue Exception => e # rubocop:disable Lint/RescueException -- an exception's methods, and an output's, are the handler's code too
        { result: "nack", reason: "#{(error || e).class}, which cannot be described" }
      end

      def ack(message)
        return { result: "ack" } if message.output.nil?

        { result: "ack", output: Report.encode("output", message.output, Report::MAX_OUTPUT) }
      rescue ArgumentError => e
        Fairlead.logger.warn("#{message} is done, but its output is dropped: #{e.message}")
        { result: "ack", output_dropped: true }
      end

      def handled_failure(message) = message.handled_failure ? { cause: "error", reason: message.handled_failure } : {}

      def snoozed(signal, fields)
        { result: "snooze", reason: Failure.cut(signal.message, Failure::MAX_REASON), delay: Duration.spell(signal.delay), **fields.to_h }
      end

      # Returns what marks a snooze as a pause, with the run's latest progress, or nil if it is no pause.
      def pause_fields(message, own_snooze:)
        fields = message.step_run&.pause_fields(own_snooze:)
        fields && { **fields, progress: message.progress_json }.compact
      end

      def own_snooze(message, snooze)
        fields = pause_fields(message, own_snooze: true) if snooze.scope == :job && snooze.delay.zero?
        snoozed(snooze, fields || { scope: snooze.scope.to_s })
      end

      def decided(message, verdict)
        return own_snooze(message, verdict) if verdict.is_a?(Snooze)

        cause = cause_field([verdict])
        message.verdict_text = Failure.cut(verdict.message, Failure::MAX_REASON)
        # The text of an adapter's verdict describes its cause already.
        reason = cause.empty? ? Failure.describe_verdict(verdict) : message.verdict_text
        verdict.is_a?(Reject) ? { result: "reject", reason:, **cause } : { result: "nack", reason:, delay: Duration.spell(verdict.delay) }
      end
    end
  end
end
