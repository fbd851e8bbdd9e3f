# frozen_string_literal: true

require_relative "../errors"
require_relative "outbox_table"

module Fairlead
  module ActiveJob
    # Writes jobs to the table +outbox+ while the database that the setting +outbox+ names has an open transaction.
    module Outbox
      class << self
        # Whether the job becomes a row now. A retry never does: the error that causes it may roll the transaction back.
        def takes?(job)
          !Fairlead.configuration.outbox.nil? && !transaction_connection.nil? && !Execution.current&.runs?(job)
        end

        # Writes the jobs in one statement. If one is not valid, it raises Error and writes none, and the transaction remains usable.
        def write(entries)
          return if entries.empty?

          OutboxTable.new(transaction_connection).insert(entries.map(&:row))
          entries.each { |entry| entry.record(nil) }
        end

        # Raises Error unless the setting names a database of PostgreSQL. It does not connect.
        def check_setting
          pool if Fairlead.configuration.outbox
          nil
        end

        # Returns what keeps rows from becoming jobs, as far as the database shows it.
        def warnings
          Fairlead.configuration.outbox ? [table_problem(pool)].compact : []
        end

        # Returns a warning if the app writes rows and its agent relays none, or nil. It raises Error if the agent does not answer.
        def relay_warning
          return if Fairlead.configuration.outbox.nil? || Fairlead.client.relays?

          "the agent does not relay the outbox: add outbox to its configuration, unless another agent or a Go program relays the rows"
        end

        private

        def table_problem(pool)
          pool.with_connection { |connection| OutboxTable.new(connection).problem }
        rescue ::ActiveRecord::ActiveRecordError => e
          "the outbox was not checked: #{e.message}"
        end

        # The transaction around a test is not joinable, and never commits. Despite its name, active_connection? returns the connection.
        def transaction_connection
          connection = pool.active_connection?
          connection if connection&.current_transaction&.joinable?
        end

        def pool
          name = Fairlead.configuration.outbox
          owner = name.safe_constantize
          refuse("#{name} is not a class of Active Record: use true, or such a class") unless owner.respond_to?(:connection_pool)
          adapter = owner.connection_pool.db_config.adapter
          refuse("it needs PostgreSQL, but #{name} uses #{adapter}: turn it off in this environment") unless adapter.match?(/postg/i)
          owner.connection_pool
        end

        def refuse(problem) = raise(Error.new("unsupported_setting", "Fairlead's setting outbox cannot be used: #{problem}", status: 400))
      end
    end
  end
end
