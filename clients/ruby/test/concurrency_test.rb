# frozen_string_literal: true

# limits_concurrency. SOLID_QUEUE=before or SOLID_QUEUE=after loads Solid Queue's version of it before or after the adapter.

require_relative "support/agent"
require "logger"
require "active_job"
require "active_record"

SOLID_QUEUE = ENV.fetch("SOLID_QUEUE", nil)
require_relative "support/solid_queue" if SOLID_QUEUE == "before"
require_relative "../lib/fairlead/active_job"
require_relative "support/solid_queue" if SOLID_QUEUE == "after"

ActiveJob::Base.queue_adapter = :fairlead
ActiveJob::Base.logger = Logger.new(nil)
GlobalID.app = "test"
ActiveRecord::Base.establish_connection(adapter: "sqlite3", database: "#{new_folder}/db.sqlite3")
ActiveRecord::Base.connection.create_table(:documents) { |table| table.string :title }
RUNS = Queue.new
RELEASE = Queue.new

class Document < ActiveRecord::Base
  include GlobalID::Identification
end

class ExportJob < ActiveJob::Base
  limits_concurrency key: ->(document, *) { document }, to: 2, duration: 0.001

  def perform(_document, label = nil)
    RUNS << label
    RELEASE.pop if label == "holds"
  end
end

class PrintJob < ExportJob
  limits_concurrency key: ->(document, *) { document }, group: "ExportJob"
end

# Its first run changes its key, and its second deletes its argument.
class RenameJob < ActiveJob::Base
  limits_concurrency key: ->(document) { document.title }, to: 3
  retry_on IOError, wait: 0
  retry_on(ActiveJob::DeserializationError, wait: 0, attempts: 2) { nil }

  def perform(document)
    ExportJob.perform_later("child") if executions == 1
    executions == 1 ? document.update!(title: "new") : document.destroy!
    raise IOError
  end
end

class SyncJob < ActiveJob::Base
  limits_concurrency key: ->(account, *) { account }, on_conflict: :discard
  retry_on IOError, wait: 3600

  def perform(account, how = nil)
    RUNS << job_id
    raise IOError if how == "fail"

    self.class.set(wait: 3600).perform_later(account) if how == "again"
  end
end

# These two follow the recipe for Rails in docs/workflows.md. The test decides whether page 1 fails.
class PageJob < ActiveJob::Base
  limits_concurrency key: ->(book, *) { book }, group: "book", to: 1_000_000

  def perform(_book, page)
    raise IOError if page == 1 && RELEASE.pop == :fail

    RUNS << page
  end
end

class BindJob < ActiveJob::Base
  limits_concurrency key: ->(book) { book }, group: "book", to: 1

  def perform(_book) = RUNS << :bound
end

class ConcurrencyTest < Minitest::Test
  def setup
    @agent = Agent.new(default: { fair_share: true, history: "1h", retry: { backoff: ["100ms"] } }, other: {})
    Fairlead.configure do |c|
      c.socket = @agent.socket
      c.logger = Log.new
    end
    @defined = []
    RUNS.clear
  end

  def teardown
    @agent.kill
    @defined.each do |name|
      Object.const_get(name).queue_adapter = :test
      Object.send(:remove_const, name)
    end
  end

  def worker = Fairlead::ActiveJob.worker(concurrency: 4, helper: false)
  def runs = Array.new(RUNS.size) { RUNS.pop }
  def stored(job, queue = "default") = Fairlead.jobs(queue, id: job.provider_job_id).to_a
  def locks(job) = stored(job).map { |one| [one.lock, one.lock_limit] }

  def define(name, &)
    @defined << name
    Object.const_set(name, Class.new(ActiveJob::Base) { def perform(*) = nil }).tap { |job_class| job_class.class_eval(&) }
  end

  def test_a_group_shares_its_limit_and_other_keys_go_ahead
    document = Document.create!
    2.times { ExportJob.perform_later(document, "holds") }
    blocked = [ExportJob.new(document, "third"), PrintJob.new(document, "print")].tap { |jobs| ActiveJob.perform_all_later(jobs) }
    ExportJob.perform_later(Document.create!, "other")
    working(worker) do
      eventually("three runs") { RUNS.size == 3 }
      held_back = blocked.map { |job| stored(job).first.held_back.to_h["because"] }
      2.times { RELEASE << true }
      @agent.await_empty("default")

      assert_equal %w[lock lock], held_back
    end
    labels = runs

    assert_equal [%w[holds holds other], %w[third print]], [labels.first(3).sort, labels.drop(3)]
    assert_equal([2, 1].map { |limit| ["ExportJob/Document/#{document.id}", limit] }, blocked.flat_map { |job| locks(job) })
  end

  def test_a_retry_keeps_its_lock_and_a_child_has_its_own
    job = RenameJob.perform_later(Document.create!(title: "old"))
    working(worker) { eventually("four runs") { stored(job).count(&:ended?) == 4 } }

    assert_equal [["RenameJob/old", 3]] * 4, locks(job)
    assert_equal ["ExportJob/child"], Fairlead.jobs("default", kind: "ExportJob").map(&:lock)
  end

  def test_a_completion_job_waits_for_a_child_that_the_queue_retries
    first, = (1..3).map { |page| PageJob.perform_later("atlas", page) }
    BindJob.perform_later("atlas")
    working(worker) do
      eventually("the other pages have ended") { Fairlead.jobs("default", state: "done").count == 2 }
      RELEASE << :fail << :succeed
      @agent.await_empty("default")
    end

    assert_equal [1, :bound], runs.drop(2)
    assert_equal 2, stored(first).first.attempts.size
  end

  def test_discard_drops_jobs_until_the_first_has_ended
    first = SyncJob.perform_later("acme")
    SyncJob.perform_later("acme")
    others = [SyncJob.new("acme"), SyncJob.new("Müller & Söhne\n"), SyncJob.new("Müller & Söhne\n")]

    assert_equal 1, SyncJob.queue_adapter.enqueue_all(others)
    assert_equal [false, true, false], others.map(&:successfully_enqueued?) if first.respond_to?(:successfully_enqueued?)
    working(worker) { @agent.await_empty("default") }

    assert_equal [first.job_id, others[1].job_id].sort, runs.sort
    assert_equal %w[done waiting], stored(SyncJob.perform_later("acme")).map(&:state).sort
  end

  def test_discard_lets_a_job_for_later_and_one_for_now_both_run
    SyncJob.set(wait: 86_400).perform_later("acme")
    today = SyncJob.perform_later("acme")
    SyncJob.set(wait: 86_400).perform_later("acme")
    working(worker) { eventually("today's job runs") { RUNS.size == 1 } }

    assert_equal [today.job_id], runs
    assert_equal %w[SyncJob/acme] * 2, Fairlead.jobs("default", state: "delayed").map(&:lock)
  end

  def test_discard_keeps_a_retry_and_a_later_successor_and_neither_drops_a_job
    jobs = %w[fail again].map { |how| SyncJob.perform_later(how, how) }
    working(worker) { eventually("both have run") { jobs.all? { |job| stored(job).any?(&:ended?) } } }
    %w[fail again].each { |how| SyncJob.perform_later(how) }
    locks = %w[delayed waiting].map { |state| Fairlead.jobs("default", state:).map(&:lock).sort }

    assert_equal [%w[SyncJob/again SyncJob/fail]] * 2, locks
  end

  def test_a_dropped_job_is_logged
    SyncJob.logger = Logger.new(log = StringIO.new)
    dropped = Array.new(2) { SyncJob.perform_later("acme") }.last

    assert_equal [dropped.job_id], log.string.scan(/Discarded SyncJob \(Job ID: (\S+)\)/).flatten
  ensure
    SyncJob.logger = Logger.new(nil)
  end

  def test_a_key_can_take_an_argument_that_serialize_adds
    job = define(:AccountJob) do
      limits_concurrency key: ->(_document, account) { account }, on_conflict: :discard
      define_method(:serialize) { (arguments << "acme") && super() }
    end.perform_later(17)
    found = Fairlead.job("default", id: job.provider_job_id, payload: true)

    assert_equal ["AccountJob/acme", [17, "acme"], found.id], [found.lock, *JSON.parse(found.data).values_at("arguments", "provider_job_id")]
  end

  def test_names
    fixed = define(:FixedJob) { limits_concurrency key: :all, group: nil }
    long = "ExportJob/#{"é" * 200}"

    assert_equal [["all", 1]], locks(fixed.perform_later)
    assert_equal [["ExportJob", 2]], locks(ExportJob.perform_later(nil))
    assert_equal [["ExportJob/a/1", 2]], locks(ExportJob.perform_later(["a", 1]))
    assert_equal [["ExportJob/a", 2]], locks(ActiveJob::Base.deserialize(ExportJob.new("a").serialize).enqueue)
    assert_equal [["#{long[0, 116]}-#{Digest::SHA256.hexdigest(long)[0, 32]}", 2]], locks(ExportJob.perform_later("é" * 200))
    unstable = define(:UnstableJob) { limits_concurrency key: -> { Object.new } }

    assert_match(/differs for each object/, assert_raises(ArgumentError) { unstable.perform_later }.message)
  end

  def test_a_method_named_concurrency_key_is_a_limit_only_with_solid_queue
    own = define(:OwnJob) { define_method(:concurrency_key) { "mine" } }

    assert_equal [SOLID_QUEUE ? ["mine", 1] : [nil, nil]], locks(own.perform_later)
  end

  def test_another_queue_gets_one_warning
    2.times { assert_equal "ExportJob/a", stored(ExportJob.set(queue: :other).perform_later("a"), "other").first.lock }

    assert_equal 1, Fairlead.logger.grep(/ExportJob goes to the queue other instead of default/).size
  end

  REFUSED = {
    /:discard works only with to: 1/ => proc { limits_concurrency key: :a, to: 2, on_conflict: :discard },
    /to: is 0/ => proc { limits_concurrency key: :a, to: 0 },
    /to: is #<Proc/ => proc { limits_concurrency key: :a, to: -> { 1 } },
    /key: must be/ => proc { limits_concurrency key: 17 },
    /mixes on_conflict/ => proc { limits_concurrency key: :a, group: :SyncJob },
    /ExportJob, PrintJob: their group spans the queues default, other/ => proc do
      limits_concurrency key: :a, group: -> { "ExportJob" }
      queue_as :other
    end,
    /queue_as must not need arguments/ => proc do
      limits_concurrency key: :a
      queue_as { arguments.fetch(0) }
    end
  }.freeze

  def test_what_cannot_be_enforced_stops_a_worker_and_a_publisher
    REFUSED.each_with_index do |(refusal, body), index|
      name = :"Bad#{index}Job"

      assert_match refusal, assert_raises(Fairlead::Error) { define(name, &body) && worker }.message
      assert_match refusal, assert_raises(Fairlead::Error) { Object.const_get(name).perform_later("default") }.message
      Object.const_get(name).queue_adapter = :test
    end
    assert_empty Fairlead.jobs("default").to_a
  end
end
