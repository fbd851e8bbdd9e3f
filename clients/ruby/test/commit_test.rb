# frozen_string_literal: true

require_relative "support/agent"
require "logger"
require "active_record"
require_relative "../lib/fairlead/active_job"
require_relative "../lib/fairlead/testing"

ActiveRecord::Base.establish_connection(adapter: "sqlite3", database: ":memory:")
ActiveJob::Base.queue_adapter = :fairlead
ActiveJob::Base.logger = Logger.new(nil)
# From 7.2 on, Active Job's railtie does this in an app that has Active Record.
ActiveJob::Base.include(ActiveJob::EnqueueAfterTransactionCommit) unless Fairlead::ActiveJob::AfterCommit::NEEDED

class LateJob < ActiveJob::Base
  self.enqueue_after_transaction_commit = ActiveJob::VERSION::MAJOR == 7 ? :always : true
  attr_accessor :account

  def perform(*) = nil
end

class CallbackJob < LateJob
  before_enqueue { self.account = arguments.first }
end

class ParentJob < LateJob
  def perform = ActiveRecord::Base.transaction { LateJob.perform_later }
end

# The tenant of a job that is stored after its transaction has committed.
class CommitTest < Minitest::Test
  def setup
    Fairlead.configuration.fair_share = ->(_job) { @account }
  end

  def as(account)
    outer = @account
    @account = account
    yield
  ensure
    @account = outer
  end

  # Returns the key and the weight of each job that the block stores.
  def stored
    Fairlead::Testing.fake do |agent|
      yield agent
      agent.published.map { |options| options.values_at(:key, :weight).compact.join(" ") }
    end
  end

  def test_a_job_has_the_tenant_of_the_moment_it_was_enqueued
    tenants = stored do |agent|
      as("outer") do
        ActiveRecord::Base.transaction do
          as(["acme", 3]) { LateJob.perform_later }
          as("globex") { LateJob.set(wait: 60).perform_later }
          LateJob.perform_later

          assert_empty agent.published
        end
      end
    end

    assert_equal ["acme 3", "globex", "outer"], tenants
  end

  def test_so_have_jobs_that_are_enqueued_in_bulk
    tenants = stored do
      ActiveRecord::Base.transaction { %w[acme globex].each { |name| as(name) { ActiveJob.perform_all_later([LateJob.new], LateJob.new) } } }
    end

    assert_equal %w[acme acme globex globex], tenants
  end

  def test_a_job_that_is_enqueued_again_gets_its_tenant_again
    job = LateJob.new
    tenants = stored do
      ActiveRecord::Base.transaction { as("undone") { job.enqueue } && raise(ActiveRecord::Rollback) }
      as("acme") { job.enqueue }
      ActiveRecord::Base.transaction { as("globex") { job.enqueue } }
      as("initech") { ActiveJob.perform_all_later(job) }
    end

    assert_equal %w[acme globex initech], tenants
  end

  def test_fair_share_can_use_what_an_enqueue_callback_has_set
    [->(job) { job.account }, ->(job) { job.account.downcase }].each do |callable|
      Fairlead.configuration.fair_share = callable

      assert_equal(["acme"], stored { ActiveRecord::Base.transaction { CallbackJob.perform_later("acme") } })
    end
  end

  def test_a_child_inherits_its_tenant_after_a_commit
    tenants = stored do |agent|
      as(["acme", 3]) { ParentJob.perform_later }
      agent.work(Fairlead::ActiveJob.worker)
    end

    assert_equal ["acme 3"] * 2, tenants
  end
end
