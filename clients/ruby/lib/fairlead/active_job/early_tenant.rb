# frozen_string_literal: true

require_relative "database"
require_relative "tenant"

module Fairlead
  module ActiveJob
    # Asks fair_share when the app enqueues a job inside a transaction. From 7.2 on, Active Job can hold such a job back from the adapter
    # until the commit, and by then the app's current account may be another one, or none.
    module EarlyTenant
      # Active Job 8.1 holds back the jobs of perform_all_later too.
      module InBulk
        def perform_all_later(*jobs)
          jobs.flatten.grep(EarlyTenant).each(&:remember_fairlead_tenant)
          super
        end
      end

      def self.install
        deferral = ::ActiveJob::EnqueueAfterTransactionCommit
        deferral.prepend(self)
        deferral::ActiveJobMethods.prepend(InBulk) if deferral.const_defined?(:ActiveJobMethods, false)
      end

      # Active Job 8.1 also runs the enqueue callbacks after the commit, and fair_share may need what they set. So if it names no
      # tenant now, or raises, Tenant.of asks again after the commit. An error that remains is raised then.
      def remember_fairlead_tenant
        @fairlead_tenant = nil
        return unless queue_adapter.is_a?(::ActiveJob::QueueAdapters::FairleadAdapter) && !Execution.current&.runs?(self)
        return if [false, nil, :never].include?(self.class.enqueue_after_transaction_commit) || Database.in_transaction.empty?

        begin
          tenant = Tenant.named_for(self)
          @fairlead_tenant = tenant if tenant.key
        rescue StandardError
          nil
        end
      end

      # Returns the remembered Tenant once, or nil.
      def take_fairlead_tenant
        @fairlead_tenant.tap { @fairlead_tenant = nil }
      end

      private

      def raw_enqueue
        remember_fairlead_tenant
        super
      end
    end
  end
end
