# frozen_string_literal: true

require_relative "../../../../clients/ruby/test/support/agent"
require_relative "../../../../clients/ruby/test/support/mock_agent"
require "logger"
require "minitest/mock"
require "active_record"
require "active_job"

if ActiveJob.const_defined?(:EnqueueAfterTransactionCommit)
  module ActiveJob
    module EnqueueAfterTransactionCommit
      # Active Job 8.1 also holds back the jobs of perform_all_later. This stands in for that.
      module ActiveJobMethods
        def perform_all_later(*jobs) = ActiveRecord.after_all_transactions_commit { super(*jobs) }
      end
    end
  end
  ActiveJob::Base.include(ActiveJob::EnqueueAfterTransactionCommit).enqueue_after_transaction_commit = :always
  ActiveJob.singleton_class.prepend(ActiveJob::EnqueueAfterTransactionCommit::ActiveJobMethods)
end

require "fairlead/active_job"
require "generators/fairlead/templates/create_fairlead_outbox"

ActiveRecord::Base.establish_connection(adapter: "postgresql")
ActiveRecord::Migration.verbose = false
ActiveJob::Base.queue_adapter = :fairlead
ActiveJob::Base.logger = Logger.new(nil)
CreateFairleadOutbox.migrate(:up)

# A second database, which has no outbox.
class OtherRecord < ActiveRecord::Base
  self.abstract_class = true
  establish_connection(adapter: "sqlite3", database: ":memory:")
end

# No worker serves its queue.
class WaitingJob < ActiveJob::Base
  queue_as :unserved
  def perform(*) = nil
end

class LockedJob < WaitingJob
  limits_concurrency key: ->(name) { name }, to: 2
end

class UniqueJob < WaitingJob
  limits_concurrency key: ->(name) { name }, on_conflict: :discard
end

# Reports its argument and its tenant.
class EchoJob < ActiveJob::Base
  RAN = Queue.new
  def perform(value) = RAN << [value, Fairlead.current_message.key]
end

# Enqueues a child in a queue without plans, and one in a queue with plans.
class ParentJob < ActiveJob::Base
  def perform = ActiveRecord::Base.transaction { %i[mail unserved].each { |queue| WaitingJob.set(queue:).perform_later } }
end

# Retries inside a transaction that rolls back.
class RetriedJob < EchoJob
  self.enqueue_after_transaction_commit = :never

  def perform
    return super("retried") if executions > 1

    ActiveRecord::Base.transaction { retry_job && raise(ActiveRecord::Rollback) }
  end
end

# Reports the error of its retry at a full store.
class RefusedRetryJob < EchoJob
  def perform
    Fairlead.stub(:publish, ->(*, **) { raise Fairlead::Error.new("broker_unavailable", "", status: 503, reason: "store_full") }) { retry_job }
    super("retried") if executions == 1
  rescue Fairlead::Error => e
    super(e.code)
  end
end

# Each test has a tenant of its own. The Go test provides PostgreSQL, an agent and a relay.
class OutboxCase < Minitest::Test
  Outbox = Fairlead::ActiveJob::Outbox

  def setup
    Fairlead.configure do |c|
      c.outbox = true
      c.fair_share = ->(_job) { [name, 2] unless Fairlead.current_message }
      c.plan = c.socket = c.outbox_schema = nil
      c.logger = Log.new
    end
    eventually("the rows of earlier tests are deleted") { rows.empty? }
  end

  def connection = ActiveRecord::Base.connection
  def transaction(**options, &) = ActiveRecord::Base.transaction(**options, &)
  def rows = connection.select_values("select options from public.outbox order by due").map { |text| JSON.parse(text) }
  def stored(queue = "unserved") = Fairlead.jobs(queue, key: name, payload: true).sort_by { |job| job.seq || Float::INFINITY }
  def arguments(job) = JSON.parse(job.data)["arguments"]

  def relayed(...)
    eventually("the table is empty") { rows.empty? }
    stored(...)
  end
end

# Which jobs become rows, and what becomes of those.
class EnqueueTest < OutboxCase
  def test_only_a_commit_makes_jobs
    transaction { WaitingJob.perform_later("rolled back") && raise(ActiveRecord::Rollback) }
    transaction do
      assert_equal WaitingJob, WaitingJob.perform_later("first").class
      transaction(requires_new: true) { WaitingJob.perform_later("savepoint") && raise(ActiveRecord::Rollback) }
      ActiveJob.perform_all_later((1..50).map { |number| WaitingJob.new(number) })

      assert_equal [51, []], [rows.size, stored]
    end

    assert_equal ["first", *1..50], relayed.flat_map(&method(:arguments))
  end

  def test_without_a_transaction_of_that_database_a_job_is_published
    WaitingJob.perform_later
    OtherRecord.transaction { WaitingJob.perform_later }
    transaction(joinable: false) { WaitingJob.perform_later && assert_equal([[], 3], [rows, stored.size]) } # as around a test
    Fairlead.configuration.outbox = false
    transaction { WaitingJob.perform_later && assert_empty(rows) }

    assert_equal 4, stored.size
  end

  def test_a_row_needs_no_agent_and_gives_the_job_of_a_direct_publish
    enqueue = proc do
      [-3, 0, 3.5, 99, 10**30, "p1", nil].each { |priority| WaitingJob.new.tap { |job| job.priority = priority }.enqueue }
      LockedJob.perform_later("doc")
    end
    enqueue.call
    Fairlead.configuration.socket = "#{new_folder}/absent.sock"
    transaction(&enqueue)
    Fairlead.configuration.socket = nil
    direct, written = relayed.map { |job| [job.priority, job.kind, job.lock, job.lock_limit, job.content_type] }.each_slice(8).to_a

    assert_equal [0, 0, 3, 4, 4, 1, 2, 2], written.map(&:first)
    assert_equal direct, written
  end

  def test_a_repeated_row_makes_one_job
    jobs = transaction do
      [WaitingJob.perform_later, WaitingJob.set(wait: 1.hour).perform_later].tap do
        connection.execute("insert into outbox (queue, tenant, payload, options) select queue, tenant, payload, options from outbox")
      end
    end

    assert_equal(jobs.map(&:provider_job_id).zip(%w[waiting delayed]), relayed.map { |job| [job.id, job.state] })
  end

  def test_a_conflict_is_discarded_by_the_agent
    transaction do
      2.times { assert UniqueJob.perform_later("doc") }

      assert_equal(%w[unfinished unfinished], rows.map { |row| row["dedup"] })
    end

    assert_equal 1, relayed.size
  end

  def test_an_invalid_job_leaves_the_transaction_usable
    transaction do
      late = WaitingJob.new.tap { |job| job.scheduled_at = ActiveJob::VERSION::MAJOR < 7 ? 11.years.from_now.to_f : 11.years.from_now }

      assert_match "within ten years", assert_raises(Fairlead::Error) { ActiveJob.perform_all_later(WaitingJob.new, late) }.message
      WaitingJob.perform_later("valid")
    end

    assert_equal [["valid"]], relayed.map(&method(:arguments))
  end

  def test_rows_go_to_one_table_whatever_the_search_path_is
    transaction do
      connection.execute("create schema acme; create table acme.outbox (like outbox including all); set local search_path to acme")
      WaitingJob.perform_later
      connection.execute("drop schema acme cascade")
    end

    assert_equal 1, relayed.size
  end

  def test_a_worker_runs_a_row_and_publishes_a_retry_directly
    value = ["\0é'\\", 1e16]
    working(Fairlead::ActiveJob.worker(concurrency: 1, helper: false)) do
      transaction { [EchoJob.perform_later(value), RetriedJob.perform_later] }
      eventually("both have run") { EchoJob::RAN.size == 2 }
    end

    assert_equal [[value, name], ["retried", name]], Array.new(2) { EchoJob::RAN.pop }
  end

  def test_an_inherited_plan_applies_where_it_is_defined
    Fairlead.configuration.plan = ->(job) { "premium" if job.is_a?(ParentJob) }
    working(Fairlead::ActiveJob.worker(helper: false)) do
      ParentJob.perform_later
      eventually("both children are stored") { stored("mail").any? && stored.any? }
    end
    admin = Fairlead::Connection.new(ENV.fetch("FAIRLEAD_SOCKET").delete_prefix("unix://").sub("agent.sock", "admin.sock"))

    assert_equal "premium", admin.call("GET", "/v1/queues/unserved/keys/#{name}/plan").json["plan"]
  end

  def test_a_named_plan_is_not_optional
    Fairlead.configuration.plan = ->(_job) { "gold" }
    transaction do
      WaitingJob.perform_later

      assert_equal([{ "plan" => "gold", "weight" => "2" }], rows.map { |row| row.slice("plan", "plan_optional", "priority_scale", "weight") })
      raise ActiveRecord::Rollback
    end
  end
end

# A job whose direct publish fails becomes a row.
class FallbackTest < OutboxCase
  def self.error(code, status = 0, reason = nil) = Fairlead::Error.new(code, "as asked", status:, reason:)

  UNKNOWN = error("outcome_unknown")

  def without_agent
    Fairlead.configuration.socket = "#{new_folder}/absent.sock"
    yield
  ensure
    Fairlead.configuration.socket = nil
  end

  # A publish with an unknown outcome reaches the agent.
  def failing(error, &)
    Fairlead.stub(:publish, ->(*given, **options) { (Fairlead.client.publish(*given, **options) if error == UNKNOWN).then { raise error } }, &)
  end

  def test_a_job_after_the_commit_or_outside_a_transaction_needs_no_agent
    without_agent do
      assert WaitingJob.perform_later("outside")
      OtherRecord.transaction { WaitingJob.perform_later("after the commit") }
      ActiveJob.perform_all_later([WaitingJob.new(1), WaitingJob.new(2)])
    end

    assert_equal ["outside", "after the commit", 1, 2], relayed.flat_map(&method(:arguments))
  end

  def test_only_an_unavailable_agent_gives_a_row
    [self.class.error("broker_unavailable", 503, "store_full"), self.class.error("overloaded", 503)].each do |error|
      failing(error) { WaitingJob.perform_later(error.code) }
    end
    failing(self.class.error("queue_full", 429)) { assert_raises(Fairlead::Error) { WaitingJob.perform_later("refused") } }
    lines = %w[broker_unavailable queue_full].map { |code| Fairlead::BatchResult.new(error: self.class.error(code)) }
    Fairlead.stub(:publish_batch, lines) do
      assert_match "1 of 2 jobs", assert_raises(Fairlead::Error) { ActiveJob.perform_all_later(WaitingJob.new(1), WaitingJob.new(2)) }.message
    end

    assert_equal ["broker_unavailable", "overloaded", 1], relayed.flat_map(&method(:arguments))
  end

  def test_an_unknown_outcome_gives_one_job
    jobs = failing(UNKNOWN) { [WaitingJob.perform_later, WaitingJob.set(wait: 1.hour).perform_later] }

    assert_equal jobs.map(&:job_id), relayed.map(&:id)
  end

  def test_an_unknown_outcome_gives_a_row_without_a_question_to_the_agent
    agent = MockAgent.new(MockAgent.refusal(504, "outcome_unknown"))
    Fairlead.configuration.socket = agent.path
    job = WaitingJob.perform_later
    Fairlead.configuration.socket = nil

    assert_equal [[job.job_id], ["POST"]], [relayed.map(&:id), agent.requests.map { |request| request[/\A\S+/] }]
  end

  def test_the_jobs_of_a_commit_become_rows_after_one_timeout
    tries = 0
    Fairlead::Duration.stub(:now, -> { tries * 5 }) do
      Fairlead.stub(:publish, ->(*, **) { (tries += 1) && raise(UNKNOWN) }) do
        OtherRecord.transaction { [1, 2].each { |number| WaitingJob.perform_later(number) } && ActiveJob.perform_all_later(WaitingJob.new(3)) }
      end
    end

    assert_equal [1, [1, 2, 3], []], [tries, relayed.flat_map(&method(:arguments)), Fairlead.logger.grep(/lost/)]
  end

  def test_a_deferred_bulk_loses_only_its_refused_job
    lost = WaitingJob.new("lost").tap { |job| job.queue_name = "unknown" }
    assert_raises(Fairlead::Error) do
      OtherRecord.transaction do
        ActiveJob.perform_all_later(WaitingJob.new(1), lost)
        WaitingJob.perform_later(2)
      end
    end

    assert_equal [1, 2], relayed.flat_map(&method(:arguments))
    assert_equal([lost.job_id], Fairlead.logger.grep(/is lost/).map { |line| line[/Job ID: (\S+)\)/, 1] })
  end

  def test_a_revoked_job_and_a_test_get_the_error
    without_agent do
      revoked = Fairlead::Outage::Run.new.tap { |run| run.ended = true }
      Fairlead::RunningDelivery.with("token", revoked) { assert_raises(Fairlead::Error) { WaitingJob.perform_later } }
      transaction(joinable: false) { assert_raises(Fairlead::Error) { WaitingJob.perform_later } }
    end

    assert_empty relayed
  end

  def test_a_retry_gets_the_error
    working(Fairlead::ActiveJob.worker(concurrency: 1, helper: false)) do
      RefusedRetryJob.perform_later

      assert_equal ["broker_unavailable", name], EchoJob::RAN.pop
    end
  end

  def test_the_agents_error_is_raised_if_the_database_fails_too
    Fairlead.configuration.outbox_schema = "missing"

    without_agent { assert_equal "no_agent", assert_raises(Fairlead::Error) { WaitingJob.perform_later }.code }
  end

  def test_a_job_that_is_enqueued_twice_runs_twice
    job = WaitingJob.new
    transaction { 2.times { job.enqueue } }

    assert_equal 2, relayed.size
  end
end

# Transactions of other databases, shards and roles.
class DatabasesTest < OutboxCase
  # Has two shards, and a replica of the first.
  class ShardedRecord < ActiveRecord::Base
    self.abstract_class = true
  end

  ActiveRecord::Base.connection.create_database("second")
  ActiveRecord::Base.legacy_connection_handling = false if ActiveRecord::VERSION::MAJOR < 7
  ActiveRecord::Base.configurations = {
    ActiveRecord::ConnectionHandling::DEFAULT_ENV.call => {
      "one" => { "adapter" => "postgresql", "prepared_statements" => false }, "replica" => { "adapter" => "postgresql", "replica" => true },
      "two" => { "adapter" => "postgresql", "database" => "second" }
    }
  }
  ShardedRecord.connects_to shards: { default: { writing: :one, reading: :replica }, two: { writing: :two } }

  def test_a_job_waits_for_the_transaction_of_another_database
    OtherRecord.transaction { transaction { WaitingJob.perform_later("rolled back") } && raise(ActiveRecord::Rollback) }
    OtherRecord.transaction do
      transaction { WaitingJob.perform_later("rolled back too") && raise(ActiveRecord::Rollback) }
      transaction { WaitingJob.perform_later("one") && (ActiveJob.perform_all_later([WaitingJob.new("many")]) || true) }

      assert_empty relayed
    end

    assert_equal [["one"], ["many"]], relayed.map(&method(:arguments))
  end

  def test_a_job_that_never_waits_is_a_row_beside_another_transaction
    OtherRecord.transaction { transaction { RetriedJob.set(queue: :unserved).perform_later && assert_equal(1, rows.size) } }
  end

  def test_a_row_joins_the_writing_transaction_while_the_app_reads
    Fairlead.configuration.outbox = ShardedRecord
    enqueue = ->(text) { ShardedRecord.connected_to(role: :reading) { RetriedJob.set(queue: :unserved).perform_later(text) } }
    ShardedRecord.transaction { enqueue.call("rolled back") && raise(ActiveRecord::Rollback) }
    ShardedRecord.transaction do
      enqueue.call("reading")
      ActiveRecord::Base.while_preventing_writes { WaitingJob.perform_later("no writes") }

      assert_equal [2, []], [ShardedRecord.connection.select_value("select count(*) from outbox"), stored]
    end

    assert_equal [["reading"], ["no writes"]], relayed.map(&method(:arguments))
  end

  def test_the_check_names_a_shard_without_a_table_or_a_relay
    Fairlead.configuration.outbox = ShardedRecord

    assert_match(/\Ain the database two, the table public.outbox is missing/, Outbox.warnings.join)
    ShardedRecord.connected_to(role: :writing, shard: :two) do
      Fairlead::ActiveJob::OutboxTable.new(ShardedRecord.connection).create
      ShardedRecord.transaction { WaitingJob.perform_later }
      ShardedRecord.connection.execute("update outbox set due = now() - interval '1 hour'")
    end

    assert_match(/\Ain the database two, a row of public.outbox has waited/, Outbox.warnings.join)
    relay = PG.connect(application_name: "fairlead")

    assert_equal ["two"], Outbox.relay_warnings.join.scan(/no relay is connected to the database (\w+)/).flatten
  ensure
    relay&.close
  end

  def test_the_arguments_of_a_job_are_not_in_the_text_of_a_statement
    statements = []
    ActiveSupport::Notifications.subscribed(->(*, payload) { statements << payload[:sql] }, "sql.active_record") do
      %w[first second].each { |secret| transaction { WaitingJob.perform_later(secret) } }
    end

    assert_equal 1, statements.grep(/insert/).uniq.size
    assert_equal [["first"], ["second"]], relayed.map(&method(:arguments))
  end
end

# The migration and the checks.
class TableTest < OutboxCase
  def undone
    transaction do
      yield
      raise ActiveRecord::Rollback
    end
  end

  def shape(table)
    [connection.columns(table).map { |c| [c.name, c.sql_type, c.null, c.default, c.default_function] }, connection.indexes(table).map(&:columns)]
  end

  def test_the_migration_makes_the_documented_table_and_accepts_it
    assert_equal shape("documented"), shape("outbox")
    undone do
      connection.execute("drop table outbox")

      assert_match "public.outbox is missing", Outbox.warnings.join
      connection.execute("alter table documented rename to outbox")
      CreateFairleadOutbox.migrate(:up)

      assert_empty Outbox.warnings
    end
  end

  def test_the_migration_names_another_table
    undone do
      connection.execute("drop table outbox; create table outbox (id uuid, queue text, subject text)")
      problem = "public.outbox is not Fairlead's, because it lacks the columns due timestamp with time zone, tenant text"

      assert_match problem, assert_raises(Fairlead::Error) { CreateFairleadOutbox.migrate(:up) }.message
      connection.execute('create schema "Fair lead"')
      Fairlead.configuration.outbox_schema = "Fair lead"
      CreateFairleadOutbox.migrate(:up)
      WaitingJob.perform_later

      assert_equal [[], 1], [Outbox.warnings, connection.select_value('select count(*) from "Fair lead".outbox')]
    end
  end

  def test_the_migration_names_a_table_that_a_relay_would_find_first
    undone do
      connection.execute("create schema app; create table app.outbox (like documented); set local search_path to acme")

      assert_match "would read app.outbox", assert_raises(Fairlead::Error) { CreateFairleadOutbox.migrate(:up) }.message
      assert_equal "acme", connection.select_value("show search_path")
    end
  end

  def test_a_row_that_waits_is_reported
    undone do
      connection.execute("insert into outbox (due, queue, tenant, payload) values (now() - interval '1 hour', 'mail', '', '{}')")

      assert_match(/has waited for 36\d\d seconds/, Outbox.warnings.join)
    end
  end

  def test_a_bad_setting_is_refused
    { OtherRecord => "needs PostgreSQL, but OtherRecord uses sqlite3", "Missing" => "Missing is not a class" }.each do |database, problem|
      Fairlead.configuration.outbox = database

      assert_match problem, assert_raises(Fairlead::Error) { WaitingJob.perform_later }.message
    end
    assert_raises(ArgumentError) { Fairlead.configuration.outbox = :primary }
    assert_raises(ArgumentError) { Fairlead.configuration.outbox_schema = "" }
  end
end
