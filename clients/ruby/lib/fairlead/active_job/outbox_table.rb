# frozen_string_literal: true

require "json"

module Fairlead
  module ActiveJob
    # The table +outbox+ on one connection. Its name always has a schema, because an app may change the search path for each tenant.
    class OutboxTable
      COLUMNS = ["id uuid", "due timestamp with time zone", "queue text", "tenant text", "payload jsonb", "options jsonb"].freeze
      OVERDUE = 60 # seconds after which a waiting row shows that something is wrong

      def initialize(connection)
        @connection = connection
        @schema = Fairlead.configuration.outbox_schema || "public"
        @name = %("#{@schema.gsub('"', '""')}".outbox)
      end

      # Creates the table unless it exists. It raises Error if another table is in the way.
      def create
        obstacle = shadow_problem || (columns_problem if columns.any?)
        raise Error.new("unsupported_setting", obstacle, status: 400) if obstacle
        return if columns.any?

        @connection.execute(<<~SQL)
          create table #{@name} (
            id      uuid primary key default gen_random_uuid(),
            due     timestamptz not null default clock_timestamp(),
            queue   text not null,
            tenant  text not null,
            payload jsonb not null,
            options jsonb not null default '{}'
          );
          create index on #{@name} (due);
        SQL
      end

      # The clock may not advance between two rows, so each row adds a microsecond, which keeps their order.
      def insert(rows)
        list = JSON.generate(rows.map { |row| row.values_at(:queue, :tenant, :payload, :options) })
        bound = ::ActiveRecord::Relation::QueryAttribute.new("jobs", list, ::ActiveRecord::Type::String.new)
        @connection.update(<<~SQL, "Fairlead outbox", [bound])
          insert into #{@name} (due, queue, tenant, payload, options)
          select statement_timestamp() + n * interval '1 microsecond', job->>0, job->>1, (job->>2)::jsonb, (job->>3)::jsonb
          from json_array_elements($1::json) with ordinality as jobs (job, n)
        SQL
      end

      # Returns why rows cannot be written or are not relayed, or nil.
      def problem
        return "the table #{@schema}.outbox is missing: run bin/rails generate fairlead:outbox, and migrate" if columns.empty?

        shadow_problem || columns_problem || overdue_problem
      end

      # Whether this database has a session with the application_name that an agent's relay has by default.
      def relay_connected? = values("select pid from pg_stat_activity where datname = current_database() and application_name = 'fairlead'").any?

      private

      # A query cache would keep the answers from before a migration.
      def values(sql) = @connection.uncached { @connection.select_values(sql) }

      def columns
        values("select attname || ' ' || format_type(atttypid, null) from pg_attribute " \
               "where attrelid = to_regclass(#{@connection.quote(@name)}) and attnum > 0 and not attisdropped")
      end

      def columns_problem
        missing = COLUMNS - columns
        return if missing.empty?

        "the table #{@schema}.outbox is not Fairlead's, because it lacks the columns #{missing.join(", ")}: " \
          "rename it, or choose another schema with Fairlead's setting outbox_schema"
      end

      # A relay finds the table by the search path that its session starts with.
      def shadow_problem
        return if Fairlead.configuration.outbox_schema

        found = nil
        @connection.transaction(requires_new: true) do
          @connection.execute("set local search_path to default")
          found = values("select nspname from pg_class join pg_namespace on pg_namespace.oid = relnamespace " \
                         "where pg_class.oid = to_regclass('outbox') and nspname <> 'public'").first
          raise ::ActiveRecord::Rollback # restores the search path
        end
        "a relay would read #{found}.outbox instead of public.outbox: rename it, or name the schema in Fairlead's setting outbox_schema" if found
      end

      def overdue_problem
        age = values("select extract(epoch from clock_timestamp() - min(due))::float8 from #{@name}").first.to_f
        return if age < OVERDUE

        "a row of #{@schema}.outbox has waited for #{age.floor} seconds, so no relay runs or the agent refuses the row: " \
          "check the agent's setting outbox, and its log"
      end
    end
  end
end
