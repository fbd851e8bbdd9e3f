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

        # Runs the block in the writing role of a class of Active Record, with writes allowed.
        def writing(owner, &)
          owner.current_role == writing_role && !owner.current_preventing_writes ? yield : ::ActiveRecord::Base.connected_to(role: writing_role, &)
        end

        # Returns a writing pool, and those of the other shards of its class.
        def shards_of(pool)
          ::ActiveRecord::Base.connection_handler.connection_pool_list(writing_role).select { |one| class_name(one) == class_name(pool) }
        end

        private

        def writing_role = (::ActiveRecord.respond_to?(:writing_role) ? ::ActiveRecord : ::ActiveRecord::Base).writing_role

        # Active Record has renamed this in 7.1 and in 8.0.
        def class_name(pool)
          config = pool.pool_config
          config.try(:connection_descriptor)&.name || config.try(:connection_name) || config.connection_specification_name
        end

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
