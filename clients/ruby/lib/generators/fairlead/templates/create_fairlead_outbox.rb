# frozen_string_literal: true

require "fairlead/active_job/outbox_table"

# Creates the table for Fairlead's setting outbox, unless it exists. Other databases than PostgreSQL get no table.
class CreateFairleadOutbox < ActiveRecord::Migration[6.1]
  def up
    Fairlead::ActiveJob::OutboxTable.new(connection).create if connection.adapter_name.match?(/postg/i)
  end

  # The table stays, because it may hold jobs.
  def down; end
end
