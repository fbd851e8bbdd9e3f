# frozen_string_literal: true

# Moving jobs between Fairlead and the real Solid Queue. It needs SOLID_QUEUE_SOURCE, a checkout of that gem, and Rails 7.1 or later.

require_relative "support/agent"
require "logger"
require "rails"
require "active_job/railtie"
require_relative "../lib/fairlead/railtie"

ROOT = new_folder
ENV["DATABASE_URL"] = "sqlite3:#{ROOT}/db.sqlite3"
require_relative "support/solid_queue_engine"

class Shop < Rails::Application
  config.root = ROOT
  config.eager_load = false
  config.logger = Logger.new(nil)
end
Shop.initialize!
ActiveRecord::Schema.verbose = false
load "#{ENV.fetch("SOLID_QUEUE_SOURCE")}/lib/generators/solid_queue/install/templates/db/queue_schema.rb"
ActiveRecord::Base.connection.create_table(:documents)
RAN = Queue.new

class Document < ActiveRecord::Base; end

# It writes the request's tenant into its payload.
class AccountJob < ActiveJob::Base
  class_attribute :current_account
  limits_concurrency key: ->(document) { document }

  def serialize = super.merge("account" => self.class.current_account)
  def perform(_document) = nil
end

require_relative "../lib/fairlead/active_job/recurring"

class SolidQueueMoveTest < Minitest::Test
  def setup
    @agent = Agent.new(default: { fair_share: true, app_cancel: "single", limits: { max_schedules_per_key: 5 } })
    Fairlead.configure do |c|
      c.socket = @agent.socket
      c.logger = Log.new
      c.fair_share = ->(job) { job.serialize["account"] }
    end
    SolidQueue::Job.destroy_all
    SolidQueue::Semaphore.delete_all
    AccountJob.current_account = "acme"
  end

  def teardown = @agent.kill
  def unfinished = Fairlead.jobs("default", payload: true).reject(&:ended?)

  def switch(adapter)
    AccountJob.current_account = nil
    ActiveJob::Base.queue_adapter = adapter
  end

  def test_back_keeps_tenants_and_keys_and_gives_commands_to_solid_queue
    ActiveJob::Base.queue_adapter = :fairlead
    FileUtils.mkdir_p("#{ROOT}/config")
    File.write("#{ROOT}/config/recurring.yml", "note: {command: 'RAN << :command', schedule: every second}")
    Fairlead::ActiveJob::Recurring.new.load
    eventually("a tick") { unfinished.any? }
    document = Document.create!
    [nil, nil, 1.hour].each { |wait| AccountJob.set(wait:).perform_later(document) }
    document.destroy!
    switch(:solid_queue)
    Fairlead::ActiveJob.move_back
    moved = SolidQueue::Job.where(class_name: "AccountJob").map { |job| [job.status, job.arguments["account"], job.concurrency_key] }
    ActiveJob::Base.execute(SolidQueue::Job.find_by!(class_name: "SolidQueue::RecurringJob").arguments)

    assert_equal(%i[blocked ready scheduled].map { |status| [status, "acme", "AccountJob/Document/#{document.id}"] }, moved.sort)
    assert_equal [:command, [], []], [RAN.pop(true), unfinished, Fairlead.schedules("default").to_a]
  end

  def test_over_moves_only_the_jobs_that_are_far_ahead
    ActiveJob::Base.queue_adapter = :solid_queue
    [nil, 10.minutes, 30.days].each_with_index { |wait, number| AccountJob.set(wait:).perform_later(number) }
    switch(:fairlead)

    assert_equal 1, Fairlead::ActiveJob.move_over
    assert_equal([%w[delayed acme AccountJob/2]], unfinished.map { |job| [job.state, job.key, job.lock] })
    assert_in_delta 30.days.from_now, unfinished.first.next_at, PATIENCE
    assert_equal %i[ready scheduled], SolidQueue::Job.order(:id).map(&:status)
  end
end
