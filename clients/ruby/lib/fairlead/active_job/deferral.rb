# frozen_string_literal: true

require_relative "after_commit"

module Fairlead
  module ActiveJob
    # From 7.2 on, Active Job holds a job back in a block that it gives to ActiveRecord.after_all_transactions_commit. This hands that block
    # to AfterCommit, which also runs it if an earlier hook raises. Active Job still decides which jobs wait, and when it serializes them.
    module Deferral
      OFFERED = :fairlead_deferred_jobs

      # Prepended to ActiveRecord.
      module Blocks
        def after_all_transactions_commit(&)
          jobs = Deferral.take
          return super unless jobs

          record = AfterCommit.wait(jobs, Database.in_transaction, &)
          super() { record.store }
        end
      end

      # Prepended to what Active Job calls if it does not defer. From 8.1 on, that runs the enqueue callbacks, whose blocks are the app's own.
      module AtOnce
        private

        def raw_enqueue
          Deferral.take
          super
        end
      end

      # Active Job 8.1 holds back the jobs of perform_all_later too.
      module InBulk
        def perform_all_later(*jobs)
          deferred, others = jobs.flatten.partition { |job| job.class.enqueue_after_transaction_commit && Deferral.ours?(job) }
          return super if deferred.empty? || Database.in_transaction.empty?

          super(others) unless others.empty?
          Deferral.offer(deferred) { super(deferred) }
        end
      end

      class << self
        def install
          deferral = ::ActiveJob::EnqueueAfterTransactionCommit
          deferral.prepend(self)
          deferral::ActiveJobMethods.prepend(InBulk) if deferral.const_defined?(:ActiveJobMethods, false)
          ::ActiveJob::Enqueuing.prepend(AtOnce)
        end

        def ours?(job) = job.queue_adapter.is_a?(::ActiveJob::QueueAdapters::FairleadAdapter)

        # Runs the block, in which Active Job may defer these jobs. Active Record has a transaction open, so it is loaded.
        def offer(jobs)
          ::ActiveRecord.singleton_class.prepend(Blocks) unless ::ActiveRecord.is_a?(Blocks)
          Thread.current[OFFERED] = jobs
          yield
        ensure
          take
        end

        # Returns the offered jobs once, or nil.
        def take = Thread.current[OFFERED].tap { Thread.current[OFFERED] = nil }
      end

      private

      def raw_enqueue
        Deferral.ours?(self) && Database.in_transaction.any? ? Deferral.offer([self]) { super } : super
      end
    end
  end
end
