# frozen_string_literal: true

require_relative "commit"
require_relative "database"

module Fairlead
  module ActiveJob
    # Jobs that are stored once the open transactions have committed. To a transaction it is a record.
    # Before 7.2, Active Job cannot hold a job back, so the adapter does. For later versions, see Deferral.
    class AfterCommit
      NEEDED = ::ActiveJob.gem_version < Gem::Version.new("7.2.0.a")

      class << self
        def wanted?(job)
          NEEDED && ![false, nil, :never].include?(job.class.enqueue_after_transaction_commit)
        end

        # Runs the block, which stores the jobs, now or after the commit if they want that. After a rollback it never runs.
        def run(jobs, &)
          connections = wanted?(jobs.first) ? Database.in_transaction : []
          connections.empty? ? yield : wait(jobs, connections, &)
        end

        # Returns the record that runs the block after the transactions of these connections.
        def wait(jobs, connections, &block)
          Commit.install
          new(jobs, connections.size, block).tap { |record| connections.each { |connection| connection.add_transaction_record(record) } }
        end
      end

      def initialize(jobs, transactions, block)
        @jobs = jobs
        @transactions = transactions
        @block = block
      end

      # Runs the block, unless it has run. Active Record does not wait for a transaction that has failed, so there may be no commit.
      def store
        block = @block
        @block = nil
        return unless block

        @transactions.zero? ? Commit.current.store(@jobs, &block) : block.call
      end

      # It ignores should_run_callbacks: the data is committed even if another record's callback has raised.
      # From 7.2 on, a job's turn comes after the records, but Active Record skips it once a hook has raised.
      def committed!(**)
        return unless (@transactions -= 1).zero?

        NEEDED ? store : Commit.current.finally { store }
      end

      def rolledback!(**) = nil
      def before_committed! = nil
      def trigger_transactional_callbacks? = true
    end
  end
end
