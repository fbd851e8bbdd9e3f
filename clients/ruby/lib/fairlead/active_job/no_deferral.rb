# frozen_string_literal: true

require_relative "outbox"

module Fairlead
  module ActiveJob
    # From 7.2 on, Active Job can hold a job back from the adapter until the commit. This hands over at once the jobs that become rows,
    # because a row must be written before the commit.
    module NoDeferral
      # Active Job 8.1 holds back the jobs of perform_all_later too.
      module InBulk
        def perform_all_later(*jobs)
          rows, others = jobs.flatten.partition { |job| NoDeferral.row?(job) }
          return super if rows.empty?

          NoDeferral.behind(::ActiveJob::EnqueueAfterTransactionCommit::ActiveJobMethods, method(:perform_all_later)).call(rows)
          super(others)
        end
      end

      def self.install
        deferral = ::ActiveJob::EnqueueAfterTransactionCommit
        deferral.prepend(self)
        deferral::ActiveJobMethods.prepend(InBulk) if deferral.const_defined?(:ActiveJobMethods, false)
      end

      # Beside another database's transaction, Active Job decides whether the job waits. If it does not, the adapter still writes a row.
      def self.row?(job)
        job.queue_adapter.is_a?(::ActiveJob::QueueAdapters::FairleadAdapter) && Outbox.takes?(job) && !Outbox.beside_another_transaction?
      end

      # Returns what +super+ calls in the version of a method that +owner+ defines.
      def self.behind(owner, method)
        method = method.super_method until method.owner == owner
        method.super_method
      end

      private

      def raw_enqueue
        return super unless NoDeferral.row?(self)

        NoDeferral.behind(::ActiveJob::EnqueueAfterTransactionCommit, Kernel.instance_method(:method).bind_call(self, :raw_enqueue)).call
      end
    end
  end
end
