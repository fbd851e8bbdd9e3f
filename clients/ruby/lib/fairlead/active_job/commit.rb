# frozen_string_literal: true

require_relative "mail"

module Fairlead
  module ActiveJob
    # The hooks of one committed transaction, while they run. A deferred job that is not stored costs only itself: it is logged, and its
    # error is raised after the commit's other jobs and hooks.
    class Commit
      CURRENT = :fairlead_commit
      # The lines of a batch have no status, so these are codes.
      UNAVAILABLE = %w[no_agent broker_unavailable overloaded not_sent outcome_unknown].freeze
      MAX_WASTED = 1.0 # seconds that publishes may take to fail in an outage, before the commit sends no further ones

      # Prepended to Active Record's transactions, which offer no hook that runs last, or after a hook that has raised.
      module Scope
        def commit_records = Commit.new.around { super }
      end

      class << self
        # The Commit whose hooks this fiber is running, or nil.
        def current = Thread.current[CURRENT]

        # Returns the current Commit if it is storing this job, and nil for a job that was not deferred.
        def storing(job) = (current if current&.storing?(job))

        # Gives every later commit a Commit. Active Record loads its transactions only with the first connection.
        def install
          transaction = ::ActiveRecord::ConnectionAdapters::RealTransaction.superclass
          transaction.prepend(Scope) unless transaction < Scope
        end
      end

      def initialize
        @last = []
        @wasted = 0.0
      end

      # The block runs the hooks. If one of them raises, its error wins over that of a job.
      def around(&)
        outer = Commit.current
        Thread.current[CURRENT] = self
        run_hooks(&).tap { raise @error if @error }
      ensure
        Thread.current[CURRENT] = outer
      end

      # Calls the block after the hooks, even if one of them raises.
      def finally(&block) = @last << block

      # The block stores these jobs.
      def store(jobs)
        @outcomes = jobs.each_with_object({}.compare_by_identity) { |job, outcomes| outcomes[job] = :untried }
        yield
      rescue StandardError => e
        @error ||= e
        @outcomes.each { |job, outcome| log_loss(job, outcome == :untried ? e : outcome) if outcome }
      ensure
        @outcomes = nil
      end

      def storing?(job) = @outcomes&.key?(job) || false

      # Notes the error of a job that is being stored, or nil if it is stored.
      def record(job, error)
        @outcomes[job] = error
      end

      # The block publishes +count+ jobs, and returns their BatchResults. It is skipped once the commit has waited for an absent NATS.
      def publish(count)
        return [BatchResult.new(error: @unsent)] * count if @unsent

        began = Duration.now
        results = yield
        outage = results.map(&:error).find { |error| outage?(error) }
        if outage && (@wasted += Duration.now - began) > MAX_WASTED
          @unsent = Error.new("not_sent", "an earlier job of the commit has waited in vain: #{outage.message}")
        end
        results
      end

      private

      def run_hooks
        yield
      ensure
        @last.each(&:call)
      end

      # A full store has a reason, and may still take a smaller job.
      def outage?(error) = error.is_a?(Error) && UNAVAILABLE.include?(error.code) && !error.reason

      def log_loss(job, error)
        kind = Mail.kind(job.class, job.arguments) || job.class
        fate = outage?(error) ? "may be lost" : "is lost"
        Fairlead.logger.error("#{kind} (Job ID: #{job.job_id}) #{fate}, although its transaction has committed: #{error.message}")
      end
    end
  end
end
