# frozen_string_literal: true

require "rails/generators"
require "rails/generators/active_record/migration"

module Fairlead
  module Generators
    # The command <tt>bin/rails generate fairlead:outbox</tt>.
    class OutboxGenerator < Rails::Generators::Base
      include ActiveRecord::Generators::Migration

      desc "Writes the migration for the table of Fairlead's setting outbox."
      source_root "#{__dir__}/templates"
      class_option :database, type: :string, aliases: "--db", desc: "The database that gets the table, if the app has several"

      def write_migration
        migration_template "create_fairlead_outbox.rb", "#{db_migrate_path}/create_fairlead_outbox.rb"
      end
    end
  end
end
