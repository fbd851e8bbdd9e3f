# frozen_string_literal: true

require "fairlead/testing"

ActiveRecord::Base.connection.create_table(:orders)
ActiveRecord::Base.connection.disable_query_cache!

class Order < ApplicationRecord
  after_commit { raise IOError }
end

class EagerJob < ReportJob
  self.enqueue_after_transaction_commit = false
end

Fairlead::Testing.fake do |agent|
  show = ->(moment) { puts "#{moment}: #{agent.waiting.map { |message| message.json["arguments"].first }.join(" ")}" }
  Order.transaction do
    ReportJob.perform_later("outer")
    EagerJob.perform_later("eager")
    show.call("open")
    Order.transaction(requires_new: true) { ReportJob.perform_later("inner") }
    Order.transaction(requires_new: true) { ReportJob.perform_later("undone") && raise(ActiveRecord::Rollback) }
    ReportJob.queue_adapter.enqueue_all([ReportJob.new("bulk")])
    show.call("nested")
  end
  show.call("committed")
  Order.transaction { ReportJob.perform_later("never") && raise(ActiveRecord::Rollback) }
  show.call("rolled back")
  Order.transaction(joinable: false) { ReportJob.perform_later("test") && show.call("in a test's transaction") }
  Order.transaction { Order.create! && ReportJob.perform_later("survivor") }
rescue IOError
  show.call("after a failed callback")
end
