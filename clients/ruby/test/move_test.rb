# frozen_string_literal: true

# Moving jobs between Fairlead and the real Delayed Job. With SOLID_QUEUE_SOURCE, solid_queue_move_test.rb does the same for Solid Queue.

require_relative "support/agent"
require "logger"
require "active_job"
require "active_record"
require "delayed_job_active_record"
require_relative "../lib/fairlead/active_job"
require_relative "../lib/fairlead/active_job/recurring"

ActiveJob::Base.logger = Logger.new(nil)
GlobalID.app = "test"
ActiveRecord::Base.establish_connection(adapter: "sqlite3", database: "#{new_folder}/db.sqlite3")
ActiveRecord::Base.connection.create_table(:documents)
ActiveRecord::Base.connection.create_table(:delayed_jobs) do |table|
  table.integer :priority, :attempts, default: 0
  table.text :handler, :last_error
  table.datetime :run_at, :locked_at, :failed_at
  table.string :locked_by, :queue
end
ENV["SOLID_QUEUE_RECURRING_SCHEDULE"] = "#{new_folder}/recurring.yml"
RAN = Queue.new

class Document < ActiveRecord::Base
  include GlobalID::Identification
end

# It writes the request's tenant into its payload.
class AccountJob < ActiveJob::Base
  class_attribute :current_account
  attr_reader :account

  limits_concurrency key: ->(document) { document }
  before_enqueue { RAN << :callback }

  def serialize = super.merge("account" => self.class.current_account)

  def deserialize(data)
    super
    @account = data["account"]
  end

  def perform(_document) = nil
end

class MoveTest < Minitest::Test
  def setup
    @agent = Agent.new(default: { fair_share: true, app_cancel: "single", limits: { max_schedules_per_key: 5 } }, other: {})
    Fairlead.configure do |c|
      c.socket = @agent.socket
      c.logger = Log.new
      c.fair_share = ->(job) { job.try(:account) || AccountJob.current_account }
    end
    Delayed::Job.delete_all
    File.write(ENV.fetch("SOLID_QUEUE_RECURRING_SCHEDULE"), "")
  end

  def teardown = @agent.kill
  def unfinished(queue = "default") = Fairlead.jobs(queue, payload: true).reject(&:ended?)
  def rows = Delayed::Job.order(:run_at).map { |row| row.payload_object.job_data }

  # Enqueues as the tenant "acme" on one adapter, and then switches to the other.
  def before_switch(from, to)
    ActiveJob::Base.queue_adapter = from
    AccountJob.current_account = "acme"
    yield
  ensure
    AccountJob.current_account = nil
    ActiveJob::Base.queue_adapter = to
    RAN.clear
  end

  def test_back_passes_stored_payloads_on
    due = Time.now + 3600
    before_switch(:fairlead, :delayed_job) do
      job = AccountJob.perform_later(document = Document.create!)
      job.enqueue(wait_until: due) # it has the same id, as a retry would
      document.destroy!
    end
    stored = unfinished.sort_by { |job| job.state == "delayed" ? 1 : 0 }.map { |job| JSON.parse(job.data) }

    assert_equal 2, Fairlead::ActiveJob.move_back
    assert_equal [stored, %w[acme acme]], [rows, rows.map { |data| data["account"] }]
    assert_in_delta due, Delayed::Job.maximum(:run_at), 1
    assert_empty unfinished
    assert_empty RAN
    assert_equal 0, Fairlead::ActiveJob.move_back
  end

  def test_back_moves_commands_and_removes_the_schedules_of_the_file
    File.write(ENV.fetch("SOLID_QUEUE_RECURRING_SCHEDULE"), "note: {command: 'RAN << :command', schedule: every second}")
    Fairlead.schedule("default", "own", cron: "@yearly")
    before_switch(:fairlead, :delayed_job) { Fairlead::ActiveJob::Recurring.new.load }
    eventually("a tick") { unfinished.any? }
    Fairlead.publish("default", { job_class: "AccountJob", arguments: [1] })
    moved = Fairlead::ActiveJob.move_back

    assert_equal %w[own], Fairlead.schedules("default").map(&:name)
    assert_equal 1, Fairlead.logger.grep(/schedule own .* keeps publishing/).size
    assert_equal [moved, 0], Delayed::Worker.new.work_off
    assert_equal [:command] * (moved - 1), Array.new(RAN.size) { RAN.pop }
    assert_operator moved, :>=, 2
  end

  def test_back_goes_on_after_a_job_that_it_cannot_move
    before_switch(:fairlead, :delayed_job) do
      Fairlead.publish("default", { job_class: "GoneJob" }, id: "gone")
      Fairlead.publish("default", "text")
      AccountJob.perform_later(1)
      AccountJob.set(queue: :other).perform_later(2)
    end

    assert_match(/2 in all/, assert_raises(Fairlead::Error) { Fairlead::ActiveJob.move_back }.message)
    assert_equal [1, 2], [rows.size, unfinished.size]
    assert_equal 2, Fairlead.logger.grep(/the job gone .*GoneJob|the queue other has jobs/).size
  end

  def test_back_copies_nothing_unless_it_can_finish
    before_switch(:fairlead, :fairlead) { AccountJob.set(queue: :other).perform_later(1) }

    assert_match(/change their adapter/, assert_raises(Fairlead::Error) { Fairlead::ActiveJob.move_back }.message)
    ActiveJob::Base.queue_adapter = :delayed_job

    assert_match(/app_cancel/, assert_raises(Fairlead::Error) { Fairlead::ActiveJob.move_back("other") }.message)
    assert_empty rows
  end

  def test_over_moves_only_the_jobs_that_are_far_ahead
    due = 30.days.from_now
    before_switch(:delayed_job, :fairlead) do
      [0, 600, nil, 400_000_000].each_with_index { |wait, n| AccountJob.set(wait ? { wait: } : { wait_until: due }).perform_later(n) }
      "text".delay(run_at: due).size
    end
    stored = Delayed::Job.order(:id).third.payload_object.job_data

    assert_match(/1 in all/, assert_raises(Fairlead::Error) { Fairlead::ActiveJob.move_over }.message) # the agent keeps a job for ten years
    moved, *others = unfinished

    assert_equal ["acme", "AccountJob/2", stored.merge("provider_job_id" => moved.id)], [moved.key, moved.lock, JSON.parse(moved.data)]
    assert_in_delta due, moved.next_at, 1
    assert_equal [[], 4, 0], [others, Delayed::Job.count, RAN.size]
  end

  def test_over_leaves_the_old_workers_time
    assert_match(/60 seconds or more/, assert_raises(ArgumentError) { Fairlead::ActiveJob.move_over(after: 1) }.message)
  end
end
