# frozen_string_literal: true

require_relative "../errors"
require_relative "database"
require_relative "outbox_table"

module Fairlead
  module ActiveJob
    # Writes jobs to the table +outbox+ while the database that the setting +outbox+ names has an open transaction, or for Fallback.
    module Outbox
      class << self
        # Whether the job may ever become a row. A retry never does: the error that causes it may roll the transaction back.
        def covers?(job) = !Fairlead.configuration.outbox.nil? && !Execution.current&.runs?(job)

        # Whether the job can become a row of an open transaction.
        def takes?(job) = covers?(job) && !transaction_connection.nil?

        # Whether another database has a transaction open. A row could commit before it, and outlive its rollback.
        def beside_another_transaction? = (Database.in_transaction - [transaction_connection]).any?

        # Writes the jobs in one statement. If one is not valid, it raises Error and writes none, and the transaction remains usable.
        def write(entries)
          return if entries.empty?

          rows = entries.map(&:row)
          as_writer { |pool| OutboxTable.new(pool.active_connection?).insert(rows) }
          entries.each { |entry| entry.record(nil) }
        end

        # Writes the jobs outside any transaction, and returns true. It returns false if one is open, such as that around a test.
        def commit(entries)
          rows = entries.map(&:row)
          as_writer do |pool|
            pool.with_connection do |connection|
              next false if connection.transaction_open?

              OutboxTable.new(connection).insert(rows)
              true
            end
          end
        end

        # Raises Error unless the setting names a database of PostgreSQL. It does not connect.
        def check_setting
          as_writer { nil } if Fairlead.configuration.outbox
        end

        # Returns what keeps rows from becoming jobs, as far as the database of each shard shows it.
        def warnings
          pools = shards
          pools.filter_map do |pool|
            problem = ask_table(pool, &:problem)
            problem && pools.size > 1 ? "in the database #{pool.db_config.name}, #{problem}" : problem
          end
        end

        # Returns a warning for each database whose rows nothing seems to relay. It raises Error if the agent does not answer.
        def relay_warnings
          pools = shards
          return pools.filter_map { |pool| shard_warning(pool) } if pools.size > 1
          return [] if pools.empty? || Fairlead.client.relays?

          ["the agent does not relay the outbox: add outbox to its configuration, unless another agent or a Go program relays the rows"]
        end

        private

        # An agent relays only one database, and does not say which.
        def shard_warning(pool)
          ask_table(pool) do |table|
            next if table.relay_connected?

            "no relay is connected to the database #{pool.db_config.name}: give each shard an agent whose setting outbox names it, " \
              "unless its relay has another application_name"
          end
        end

        def ask_table(pool)
          pool.with_connection { |connection| yield OutboxTable.new(connection) }
        rescue ::ActiveRecord::ActiveRecordError => e
          "the outbox was not checked: #{e.message}"
        end

        # The transaction around a test is not joinable, and never commits. Despite its name, active_connection? returns the connection.
        def transaction_connection
          connection = as_writer(&:active_connection?)
          connection if connection&.current_transaction&.joinable?
        end

        def shards = Fairlead.configuration.outbox ? as_writer { |pool| Database.shards_of(pool) } : []

        # Yields the current shard's writing pool. The app may be reading from a replica while its transaction is open in the primary.
        def as_writer
          name = Fairlead.configuration.outbox
          owner = name.safe_constantize
          refuse("#{name} is not a class of Active Record: use true, or such a class") unless owner.respond_to?(:connection_pool)
          Database.writing(owner) do
            adapter = owner.connection_pool.db_config.adapter
            refuse("it needs PostgreSQL, but #{name} uses #{adapter}: turn it off in this environment") unless adapter.match?(/postg/i)
            yield owner.connection_pool
          end
        end

        def refuse(problem) = raise(Error.new("unsupported_setting", "Fairlead's setting outbox cannot be used: #{problem}", status: 400))
      end
    end
  end
end
