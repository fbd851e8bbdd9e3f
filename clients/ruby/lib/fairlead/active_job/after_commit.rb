# frozen_string_literal: true

require_relative "database"

module Fairlead
  module ActiveJob
    # Enqueues once the open transactions have committed, for an Active Job that cannot do so itself. To a transaction it is a record.
    class AfterCommit
      NEEDED = ::ActiveJob.gem_version < Gem::Version.new("7.2.0.a")

      class << self
        def wanted?(job)
          NEEDED && ![false, nil, :never].include?(job.class.enqueue_after_transaction_commit)
        end

        # Runs the block now, or after the commit if the job wants that. After a rollback it never runs.
        def run(job, &block)
          connections = wanted?(job) ? Database.in_transaction : []
          return yield if connections.empty?

          record = new(connections.size, block)
          connections.each { |connection| connection.add_transaction_record(record) }
        end
      end

      def initialize(transactions, block)
        @transactions = transactions
        @block = block
      end

      # It ignores should_run_callbacks: the data is committed even if another record's callback has raised.
      def committed!(**)
        @block.call if (@transactions -= 1).zero?
      end

      def rolledback!(**) = nil
      def before_committed! = nil
      def trigger_transactional_callbacks? = true
    end
  end
end
