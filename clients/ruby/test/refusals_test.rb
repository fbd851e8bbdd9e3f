# frozen_string_literal: true

require_relative "support/agent"
require "logger"
require "minitest/mock"
require "active_record"
require_relative "../lib/fairlead/active_job"

ActiveRecord::Base.establish_connection(adapter: "sqlite3", database: ":memory:")
ActiveRecord::Base.connection.create_table(:orders)
ActiveJob::Base.queue_adapter = :fairlead
ActiveJob::Base.logger = Logger.new(nil)
GlobalID.app = "shop"

# From 7.2 on, Active Job holds jobs back itself, and serializes them only after the commit.
RAILS_DEFERS = ActiveJob.gem_version >= Gem::Version.new("7.2")
ActiveJob::Base.include(ActiveJob::EnqueueAfterTransactionCommit) if RAILS_DEFERS

class Order < ActiveRecord::Base
  include GlobalID::Identification

  attr_accessor :before, :after, :early

  before_create { early&.call }
  before_commit { before&.call }
  after_commit { after&.call }
end

class OtherRecord < ActiveRecord::Base
  self.abstract_class = true
  establish_connection(adapter: "sqlite3", database: ":memory:")
end

class NoteJob < ActiveJob::Base
  self.enqueue_after_transaction_commit = ActiveJob::VERSION::MAJOR == 7 ? :always : true

  def perform(*) = nil
end

class EagerJob < NoteJob
  self.enqueue_after_transaction_commit = ActiveJob::VERSION::MAJOR == 7 ? :never : false
end

# Stands in for Action Mailer's job.
module ActionMailer
  class MailDeliveryJob < NoteJob; end
end

# The real agent, whose queue "full" has no room.
class RefusalCase < Minitest::Test
  AGENT = Agent.new(default: { app_cancel: true, limits: { max_payload: "4KiB" } }, full: { limits: { max_messages: 1 } })
  AGENT.client.publish("full", "the only job")

  def setup
    Fairlead.configure do |c|
      c.socket = AGENT.socket
      c.logger = @log = Log.new
      c.fair_share = ->(_job) { name }
    end
    Order.delete_all
    @hooks = []
  end

  def transaction(**options, &) = Order.transaction(**options, &)
  def refused(job = NoteJob, *arguments) = job.set(queue: :full).perform_later(*arguments)
  def stored = Fairlead.jobs("default", key: name, payload: true).sort_by(&:seq).map { |job| JSON.parse(job.data)["arguments"].first }
  def order(hook = "after_commit") = Order.create!(after: -> { @hooks << hook })
  def failing_order = Order.create!(after: -> { raise IOError })

  # Returns the id and the fate of each job in the log.
  def losses = @log.filter_map { |line| line.match(/Job ID: (\S+)\).* (is lost|may be lost)/)&.captures }

  def commit_raises(code, &) = assert_equal(code, assert_raises(Fairlead::Error) { transaction(&) }.code)
end

# A job that is refused after its commit costs only itself.
class RefusalsTest < RefusalCase
  def test_the_other_jobs_and_hooks_run_and_the_first_error_is_raised_last
    lost = []
    commit_raises("queue_full") do
      order("earlier")
      lost << refused << NoteJob.perform_later("x" * 5000) << NoteJob.set(queue: :unknown).perform_later
      NoteJob.perform_later("receipt")
      order("later")
      ActiveRecord.after_all_transactions_commit { @hooks << "block" } if RAILS_DEFERS
    end

    assert_equal [2, ["receipt"], ["earlier", "later", *("block" if RAILS_DEFERS)]], [Order.count, stored, @hooks]
    assert_equal(lost.map { |job| [job.job_id, "is lost"] }, losses)
    assert_match(/NoteJob .* has committed: queue_full/, @log.first)
    assert_equal(%w[queue_full payload_too_large unknown_queue], lost.map { |job| job.enqueue_error.code }) if NoteJob.method_defined?(:enqueue_error)
  end

  def test_only_the_refused_jobs_of_a_bulk_are_logged
    lost = NoteJob.new("x" * 5000)
    error = assert_raises(Fairlead::Error) { transaction { ActiveJob.perform_all_later(NoteJob.new(1), lost, NoteJob.new(2)) || order } }
    deferred = !RAILS_DEFERS || ActiveJob::EnqueueAfterTransactionCommit.const_defined?(:ActiveJobMethods, false)

    assert_equal ["payload_too_large", [1, 2]], [error.code, stored]
    assert_equal deferred ? [1, ["after_commit"], [[lost.job_id, "is lost"]]] : [0, [], []], [Order.count, @hooks, losses]
  end

  def test_the_log_names_a_mailer_but_no_arguments
    commit_raises("queue_full") { refused(ActionMailer::MailDeliveryJob, "ShopMailer", "receipt", "deliver_now", "a secret") }

    assert_match "ShopMailer#receipt", @log.first
    refute_match "a secret", @log.first
  end

  def test_jobs_are_stored_and_logged_although_a_hook_raises
    lost = nil
    assert_raises(IOError) { transaction { NoteJob.perform_later(1) && failing_order && (lost = refused) && NoteJob.perform_later(2) } }
    assert_raises(IOError) { transaction { failing_order && ActiveJob.perform_all_later(NoteJob.new(3), NoteJob.new(4)) } }

    assert_equal [[1, 2, 3, 4], [[lost.job_id, "is lost"]]], [stored, losses]
  end

  def test_a_job_is_stored_although_a_block_of_the_commit_raises
    skip "Active Record has such blocks since 7.2" unless RAILS_DEFERS
    assert_raises(IOError) { transaction { |open| [NoteJob.perform_later(1), open.after_commit { raise IOError }, NoteJob.perform_later(2)] } }

    assert_equal [1, 2], stored
  end

  def test_an_argument_that_cannot_be_serialized_costs_only_its_job
    skip "before 7.2, that raises inside the transaction" unless RAILS_DEFERS
    lost = nil
    assert_raises(ActiveJob::SerializationError) { transaction { (lost = NoteJob.perform_later(Object.new)) && NoteJob.perform_later(1) } }

    assert_equal [[1], [[lost.job_id, "is lost"]]], [stored, losses]
  end

  def test_a_savepoint_decides_for_its_own_jobs
    lost = nil
    commit_raises("queue_full") do
      transaction(requires_new: true) { refused && NoteJob.perform_later("undone") && raise(ActiveRecord::Rollback) }
      transaction(requires_new: true) { lost = refused }
      transaction(requires_new: true) { NoteJob.perform_later("kept") && order }
    end

    assert_equal [["kept"], ["after_commit"], [[lost.job_id, "is lost"]]], [stored, @hooks, losses]
  end

  def test_a_job_from_before_commit_is_one_of_that_commit
    commit_raises("queue_full") { Order.create!(before: -> { refused && NoteJob.perform_later(1) }) && order }

    assert_equal [[1], ["after_commit"], 1], [stored, @hooks, losses.size]
  end

  def test_the_last_of_two_databases_raises
    assert_raises(Fairlead::Error) { OtherRecord.transaction { transaction { refused && NoteJob.perform_later(1) } && (@hooks << stored) } }

    assert_equal [[1], [[]], 1], [stored, @hooks, losses.size]
  end

  def test_a_failed_hook_of_the_first_database_loses_no_job
    OtherRecord.transaction do
      assert_raises(IOError) { transaction { failing_order && NoteJob.perform_later(1) } }
      assert_empty stored
    end
    assert_raises(IOError) { OtherRecord.transaction { transaction { failing_order && NoteJob.perform_later("rolled back") } } }

    assert_equal [1], stored
  end

  def test_a_transaction_in_a_hook_is_a_commit_of_its_own
    inner = -> { commit_raises("queue_full") { refused && NoteJob.perform_later("inner") } }
    transaction { Order.create!(after: inner) && NoteJob.perform_later("outer") }

    assert_equal [%w[inner outer], 1], [stored, losses.size]
  end
end

# The agent has lost NATS. Each publish takes this long to fail, by a clock that only the test moves.
class OutagesTest < RefusalCase
  def publishes_that_fail(error, seconds, &)
    tries = 0
    publish = ->(*, **) { (tries += 1) && raise(error) }
    Fairlead::Duration.stub(:now, -> { tries * seconds }) { Fairlead.stub(:publish, publish) { commit_raises(error.code, &) } }
    tries
  end

  def test_a_silent_nats_costs_one_timeout
    jobs = nil
    error = Fairlead::Error.new("outcome_unknown", "no answer", status: 504)
    tries = publishes_that_fail(error, 5) { (jobs = %i[default full default].map { |queue| NoteJob.set(queue:).perform_later }) && order }

    assert_equal [1, ["after_commit"], jobs.map { |job| [job.job_id, "may be lost"] }], [tries, @hooks, losses]
    transaction { NoteJob.perform_later("the next commit") }

    assert_equal ["the next commit"], stored
  end

  def test_each_job_is_tried_if_that_takes_no_time
    error = Fairlead::Error.new("broker_unavailable", "not connected", status: 503)

    assert_equal 3, publishes_that_fail(error, 0.001) { 3.times { NoteJob.perform_later } }
  end

  def test_a_slow_refusal_is_no_outage
    errors = [Fairlead::Error.new("queue_full", "", status: 429), Fairlead::Error.new("broker_unavailable", "", status: 503, reason: "store_full")]

    assert_equal([3, 3], errors.map { |error| publishes_that_fail(error, 5) { 3.times { NoteJob.perform_later } } })
    assert_equal ["is lost"], losses.map(&:last).uniq
  end
end

# Programs that a check inside the transaction, or an error that waits, would break.
class UnchangedTest < RefusalCase
  def test_a_job_that_is_not_deferred_raises_at_once
    commit_raises("queue_full") { order && refused(EagerJob) }

    assert_equal "queue_full", assert_raises(Fairlead::Error) { refused }.code
    assert_equal [0, []], [Order.count, losses]
  end

  def test_a_hook_can_rescue_the_refusal_of_its_own_job
    transaction { NoteJob.perform_later(1) && Order.create!(after: -> { @hooks << assert_raises(Fairlead::Error) { refused }.code }) }

    assert_equal [[1], ["queue_full"], []], [stored, @hooks, losses]
  end

  def test_nothing_asks_the_agent_before_the_commit
    Fairlead.configuration.socket = "#{new_folder}/absent.sock"
    transaction { NoteJob.perform_later(1) && (Fairlead.configuration.socket = AGENT.socket) }

    assert_equal [1], stored
  end

  def test_a_job_may_name_a_record_that_is_not_yet_saved
    skip "before 7.2, a job is serialized at once" unless RAILS_DEFERS
    Order.new.tap { |one| one.early = -> { NoteJob.perform_later(one) } }.save!

    assert_equal [{ "_aj_globalid" => Order.last.to_global_id.to_s }], stored
  end

  def test_jobs_and_hooks_keep_their_order
    transaction { NoteJob.perform_later(1) && Order.create!(after: -> { @hooks << stored }) && NoteJob.perform_later(2) }

    assert_equal [[RAILS_DEFERS ? [] : [1]], [1, 2]], [@hooks, stored]
  end

  def test_a_job_that_is_enqueued_twice_is_stored_twice
    job = NoteJob.new(1)
    transaction { 2.times { job.enqueue } }

    assert_equal [1, 1], stored
  end

  def test_a_job_is_stored_at_once_if_active_record_does_not_wait
    skip "Active Record decides that since 7.2" unless RAILS_DEFERS
    transaction { ActiveRecord.stub(:all_open_transactions, []) { NoteJob.perform_later(1) && (@hooks << stored) } }

    assert_equal [[[1]], [1]], [@hooks, stored]
  end

  def test_the_transaction_around_a_test_defers_nothing
    transaction(joinable: false) do
      NoteJob.perform_later(1)
      transaction { NoteJob.perform_later(2) && assert_equal([1], stored) }

      assert_equal [1, 2], stored
    end
  end
end
