# frozen_string_literal: true

module Fairlead
  module ActiveJob
    # Lets a continuation or a job of job-iteration give way, or stop with its worker, without leaving its queue.
    #
    # After an interruption, both enqueue the job again with its progress in the payload. That copy would release the job's lock, go to
    # the end of its tenant's line, and be refused by a full queue. So what has changed in the payload is stored as a step instead, and
    # the job is snoozed. Its next run adds the newest such step to the payload.
    class Checkpoints
      PREFIX = "active_job.checkpoint."
      # Where each of the two keeps its progress in the payload.
      PROGRESS = %w[continuation cursor_position].freeze
      # What giving way must not change: it is neither an attempt nor an enqueue.
      UNCHANGED = %w[executions exception_executions enqueued_at scheduled_at provider_job_id].freeze

      def self.continuable?(job) = defined?(::ActiveJob::Continuable) && job.is_a?(::ActiveJob::Continuable)
      def self.iterating?(job) = defined?(::JobIteration::Iteration) && job.is_a?(::JobIteration::Iteration)

      # A continuation that has not begun would lose its slot without progress, and one at max_resumptions would fail if interrupted.
      def self.interruptible?(job)
        !continuable?(job) || (job.continuation.started? && (job.max_resumptions.nil? || job.resumptions < job.max_resumptions))
      end

      # +payload+ is the delivered job, as a hash.
      def initialize(message, payload)
        @message = message
        @payload = payload
      end

      # Returns what the newest checkpoint changes in the payload. It asks the agent only if the job can have a checkpoint.
      def newest
        return {} unless ran_before? && possible?

        @message.step_run.earlier.fetch("#{PREFIX}#{last_number}", {})
      rescue Error => e
        raise unless steps_off?(e)

        {}
      end

      # Stores the job's progress, and has the job snoozed. Returns false if it has to be enqueued again instead.
      def give_way(job)
        return false unless possible? && (Checkpoints.continuable?(job) || Checkpoints.iterating?(job))

        @message.step_run.give_way_with("#{PREFIX}#{last_number + 1}", JSON.generate(changes(job), max_nesting: false))
        true
      rescue Error => e
        return false if @message.revoked? || steps_off?(e)

        Fairlead.logger.warn("#{@message} is enqueued again, because its checkpoint was not stored: #{e.message}")
        false
      end

      private

      def possible? = @message.step_run && (@message.give_way_at || PROGRESS.any? { |key| @payload.key?(key) })
      def steps_off?(error) = !@message.give_way_at && error.code == "needs_steps"
      def ran_before? = @message.attempt > 1 || @message.snoozes.positive? || @message.dead_retry?

      def last_number
        @message.step_run.earlier.keys.filter_map { |name| name.delete_prefix(PREFIX).to_i if name.start_with?(PREFIX) }.max || 0
      end

      # A continuation counts a resumption when it starts again. Giving way is not the job's choice, so that one is taken off in advance.
      def changes(job)
        data = job.serialize.except(*UNCHANGED)
        data["resumptions"] -= 1 if Checkpoints.continuable?(job)
        data.reject { |key, value| @payload[key] == value }
      end
    end
  end
end
