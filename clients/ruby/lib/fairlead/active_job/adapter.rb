# frozen_string_literal: true

require_relative "after_commit"
require_relative "entry"
require_relative "execution"
require_relative "outbox"
require_relative "routing"

module ActiveJob
  module QueueAdapters
    # Stores Active Job's jobs in Fairlead: <tt>config.active_job.queue_adapter = :fairlead</tt>.
    #
    # A job that is not stored raises Fairlead::Error. Active Job would swallow its own EnqueueError, and with it a retry.
    class FairleadAdapter < (const_defined?(:AbstractAdapter) ? AbstractAdapter : Object)
      def enqueue(job)
        enqueue_at(job, nil)
      end

      def enqueue_at(job, timestamp)
        entry = Fairlead::ActiveJob::Entry.new(job, timestamp)
        return Fairlead::ActiveJob::Outbox.write([entry]) if row?(job)

        Fairlead::ActiveJob::AfterCommit.run([job]) { routing.publish(entry) }
      end

      # Stores the jobs of each queue as one batch, and returns how many were not discarded. If some fail, it tries all and then raises.
      def enqueue_all(jobs)
        entries = jobs.map { |job| Fairlead::ActiveJob::Entry.new(job, job.scheduled_at&.to_f) }
        rows, direct = entries.partition { |entry| row?(entry.job) }
        Fairlead::ActiveJob::Outbox.write(rows)
        direct.group_by { |entry| Fairlead::ActiveJob::AfterCommit.wanted?(entry.job) }.each_value do |group|
          Fairlead::ActiveJob::AfterCommit.run(group.map(&:job)) { routing.publish_all(group) }
        end
        entries.count { |entry| !entry.discarded? }
      end

      # Active Job 7.2 asks this.
      def enqueue_after_transaction_commit?
        true
      end

      # Tells a continuation to save its place and end, because its worker is stopping or its job should give way.
      # Active Job passes the job after 8.1.
      def stopping?(_job = nil)
        (defined?(super) && super()) || Fairlead::ActiveJob::Execution.current&.stopping? || false
      end

      private

      # A job that waits for commits also waits for those of other databases, and so cannot be a row while one is open.
      def row?(job)
        outbox = Fairlead::ActiveJob::Outbox
        outbox.takes?(job) && !(Fairlead::ActiveJob::AfterCommit.wanted?(job) && outbox.beside_another_transaction?)
      end

      def routing
        @routing ||= Fairlead::ActiveJob::Routing.new
      end
    end
  end
end
