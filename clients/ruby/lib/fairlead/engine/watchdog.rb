# frozen_string_literal: true

require_relative "held"

module Fairlead
  class Engine
    # Enforces time limits, abandons the handlers that outlive them or hold up a stop, and notices when the worker's process cannot run.
    class Watchdog
      TICK = 0.25
      MIN_ABSENCE = 30.0 # the least seconds without an agent after which jobs are presumed lost: the default ack_wait
      RESTART_WAIT = 11.0 # seconds that a stopping worker waits for the successor of a drained agent: ten, and one more attempt to find it
      MIN_PROBE = 3.0 # the least seconds that the worker's process has to answer a probe
      STALL = 0.5 # seconds without an answer after which the agent hears that the process is blocked

      def initialize(settings, state, reporter, helper)
        @settings = settings
        @state = state
        @reporter = reporter
        @helper = helper
        @stopping_since = nil
      end

      def run
        until @state.over?
          sleep(TICK)
          @helper&.follow_worker
          frozen = !@helper.nil? && !@state.held.empty? && @helper.worker_frozen?
          @state.change { frozen ? wait_for_thaw(Duration.now) : inspect_jobs(Duration.now) }
        end
      end

      private

      # A handler's grace begins when it can run again.
      def wait_for_thaw(now)
        @state.stalled = true
        @stopping_since = nil
        @state.running.each { |job| job.limit = [job.limit, now].max }
      end

      def inspect_jobs(now)
        running = @state.running
        @stopping_since ||= now if @state.stopping?
        ping(now) if running.any? { |job| job.limit.finite? } # only those can time out because a neighbour blocks
        running.each { |job| check(job, now) }
        @state.stalled = !@state.probed_at.nil? && now > @state.probed_at + [@settings.abandon_after, MIN_PROBE].max
        @helper&.kill_worker(abandoned.join(", ")) if @state.stalled && running.any? && running.all?(&:revoked)
      end

      def ping(now)
        @state.post(:probe) unless @state.pinged_at
        @state.pinged_at ||= now
        @reporter.blocked(@state.session) if now > @state.pinged_at + STALL
      end

      def check(job, now)
        cut_off(job) if !job.revoked && both_stop?(now)
        if (reason = overdue(job, now))
          job.void = true
          @state.revoke(job.token, reason)
        end
        abandon(job, now) if job.revoked && !job.abandoned && now >= grace_begins(job) + @settings.abandon_after
      end

      def both_stop?(now) = @state.stopping? && @state.drained && !@state.away_since.nil? && now > @state.away_since + RESTART_WAIT

      # Lets the handler save its state before a supervisor kills the worker.
      def cut_off(job)
        job.cut_off = true
        @state.revoke(job.token, "expired")
      end

      # Returns the job's time limit, or since when a stopping worker has been waiting for a job that is no longer its own.
      def grace_begins(job)
        @stopping_since ? [job.limit, [job.revoked_at, @stopping_since].max].min : job.limit
      end

      # Returns why a running job must be revoked although the agent has not said so, or nil.
      def overdue(job, now)
        return "timeout" if now > job.limit + Held::LIMIT_SLACK

        "expired" if @state.away_since && now > @state.away_since + [job.lease, MIN_ABSENCE].max
      end

      def abandon(job, now)
        job.abandoned = true
        fate = job.revoked == "timeout" ? "its time limit and is abandoned" : "its revocation and is abandoned, because the worker is stopping"
        @state.post(:abandoned, job.token, "the handler of #{job} ignores #{fate}")
        @state.probed_at ||= now
        @state.post(:probe)
        return if 2 * abandoned.count { |one| one.revoked == "timeout" } < @settings.concurrency

        @state.stop(Error.new("abandoned", "handlers that ignore their timeout fill half of the worker's slots: #{abandoned.join(", ")}"))
      end

      def abandoned
        @state.running.select(&:abandoned)
      end
    end
  end
end
