# frozen_string_literal: true

module Fairlead
  module ActiveJob
    # Asks the agent what it allows, before a worker starts. Each answer is the Error with which the agent refuses, or nil.
    class AgentProbe
      RETRY_PAUSE = 1 # seconds

      # With +wait+, it waits for an agent that does not answer. Otherwise that raises Error.
      def initialize(wait:)
        @wait = wait
        @queues = {}
        @schedules = {}
      end

      def unknown?(queue) = queue_error(queue)&.code == "unknown_queue"

      def queue_error(queue)
        @queues.fetch(queue) { @queues[queue] = error_of { Fairlead.client.check(queue) } }
      end

      def schedules_error(queue)
        return queue_error(queue) if queue_error(queue)&.final?

        @schedules.fetch(queue) { @schedules[queue] = error_of { Fairlead.schedules(queue, key: "").first } }
      end

      # The agent checks the queue's setting before it asks NATS, so an error of NATS means that the queue allows schedules.
      def allows_schedules?(queue) = !schedules_error(queue)&.final?

      private

      def error_of
        warned = false
        begin
          yield
          nil
        rescue Error => e
          return e if e.final? || e.status.positive?
          raise unless @wait

          Fairlead.logger.warn("#{e.message}; waiting for the agent") unless warned
          warned = true
          sleep RETRY_PAUSE
          retry
        end
      end
    end
  end
end
