# frozen_string_literal: true

module Fairlead
  module ActiveJob
    # This thread's Active Record connections. An app without Active Record has none.
    module Database
      class << self
        # Returns the connections with a transaction that will commit. The one around a test is not joinable, and never commits.
        # Despite its name, active_connection? returns the connection.
        def in_transaction
          pools.filter_map(&:active_connection?).select { |connection| connection.current_transaction.joinable? }
        end

        # Returns the connections to their pools, where the threads of jobs can take them.
        def release_connections
          pools.each(&:release_connection)
        end

        private

        def pools
          return [] unless defined?(::ActiveRecord::Base) && !::ActiveRecord.autoload?(:Base)

          base = ::ActiveRecord::Base
          return base.connection_handler.connection_pool_list(:all) if base.connection_handler.respond_to?(:each_connection_pool)

          # Before 7.1, an app can have one handler for each role.
          per_role = (::ActiveRecord.respond_to?(:legacy_connection_handling) ? ::ActiveRecord : base).legacy_connection_handling
          [base.connection_handler, *(base.connection_handlers.values if per_role)].flat_map(&:all_connection_pools).uniq
        end
      end
    end
  end
end
