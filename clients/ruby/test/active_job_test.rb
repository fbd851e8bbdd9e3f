# frozen_string_literal: true

require_relative "support/agent"
require "digest"
require "logger"
require_relative "../lib/fairlead/active_job"
require_relative "../lib/fairlead/testing"

ActiveJob::Base.queue_adapter = :fairlead
ActiveJob::Base.logger = Logger.new(nil)
GlobalID.app = "test"
RUNS = Queue.new
RELEASE = Queue.new
LATER = Time.now + 3600

Account = Struct.new(:id) do
  include GlobalID::Identification
  def self.find(id) = id == "gone" ? raise(KeyError, "no such account") : new(id)
  # Active Job finds records this way after 8.1.
  def self.where(ids) = ids.values.flatten.map { |id| find(id) }
end

# Notes each run with its delivery.
class NoteJob < ActiveJob::Base
  def perform(*arguments)
    RUNS << { job: self, arguments:, message: Fairlead.current_message, at: Time.now }
  end
end

class FlakyJob < NoteJob
  retry_on IOError, wait: 0, attempts: 5
  retry_on(EOFError, wait: 0, attempts: 2) { nil }
  retry_on ActiveJob::DeserializationError, wait: 0, attempts: 2
  discard_on KeyError

  def perform(error, *)
    super
    raise error.constantize, "as asked"
  end
end

class CatchAllJob < NoteJob
  retry_on StandardError, wait: 0, attempts: 2

  def perform(verdict)
    super
    raise Fairlead::Reject, "no use" if verdict == "reject"
    raise Fairlead::Snooze, 0 if Fairlead.current_message.snoozes.zero?
  rescue Fairlead::Snooze
    verdict == "wrapped" ? raise(IOError) : raise
  end
end

class AccountJob < NoteJob
  retry_on ActiveJob::DeserializationError, wait: 0, attempts: 2
end

class ParentJob < NoteJob
  def perform(*children)
    children.each { |name| NoteJob.perform_later(name) }
  end
end

class HopelessJob < NoteJob
  retry_on IOError, attempts: 1
  def perform = raise(IOError)
end

class NestingJob < NoteJob
  def perform
    super
    HopelessJob.perform_now
  end
end

class BlockingJob < NoteJob
  retry_on IOError, wait: 0

  def perform(wait_for)
    super
    wait_for == "release" ? RELEASE.pop : eventually("stopping?") { queue_adapter.stopping? }
    raise IOError if wait_for == "revocation" && Fairlead.current_message.wait_for_revocation(PATIENCE)
  end
end

class ElsewhereJob < NoteJob
  self.queue_adapter = :test
end

class UrgentJob < NoteJob
  queue_with_priority(-5)
end

# What the adapter relies on in job-iteration, unless the real gem is on the load path.
begin
  require "job-iteration"
rescue LoadError
  require_relative "support/job_iteration"
end

class RowsJob < ActiveJob::Base
  include JobIteration::Iteration

  def build_enumerator(cursor:) = enumerator_builder.array([*0...100], cursor:)

  def each_iteration(row)
    RUNS << row
    eventually("stopping?") { queue_adapter.stopping? } if row == 45
  end
end

if defined?(ActiveJob::Continuable)
  class StepsJob < NoteJob
    include ActiveJob::Continuable
    self.resume_options = { wait: 0 }

    def perform
      step(:first) { (RUNS << :first) && eventually("stopping?") { queue_adapter.stopping? } }
      step(:second) { RUNS << :second }
    end
  end
end

class ActiveJobTest < Minitest::Test
  QUEUE = { priority_levels: %w[high medium low], fair_share: true, app_cancel: true, retry: { backoff: ["1ms"] }, history: "1h" }.freeze
  AGENT = Agent.new(default: QUEUE, "edx-mail": QUEUE, small: { limits: { max_messages: 2 } }, ledger: { single_active_consumer: true })

  def setup
    Fairlead.configure do |c|
      c.socket = AGENT.socket
      c.logger = Log.new
      c.fair_share = c.priority = c.queue_names = nil
    end
    RUNS.clear
  end

  def worker(queues = ["default"], concurrency: 1) = Fairlead::ActiveJob.worker(queues, concurrency:, helper: false)
  def dead(job) = AGENT.dead("default").select { |letter| letter["id"] == job.job_id }

  def tenant=(callable)
    Fairlead.configuration.fair_share = callable
  end

  # Works until there were so many runs and nothing is left, and returns all runs.
  def runs(count, worker = self.worker)
    working(worker) do
      eventually("#{count} runs") { RUNS.size >= count }
      AGENT.await_empty("default")
    end
    Array.new(RUNS.size) { RUNS.pop }.tap { |all| assert_equal count, all.size }
  end

  def test_a_job_arrives_with_its_id_kind_and_arguments
    job = NoteJob.perform_later("é", { a: [1, :b] }, Account.new("7"))
    run = runs(1).first

    assert_equal ["é", { a: [1, :b] }, Account.new("7")], run[:arguments]
    assert_equal [job.job_id, "NoteJob", "", 1], [run[:message].id, run[:message].kind, run[:message].key, run[:message].priority]
    assert_equal [job.job_id] * 2, [job.provider_job_id, run[:job].provider_job_id]
  end

  def test_a_job_reads_a_fence_that_rises_with_the_next_worker
    first, second = Array.new(2) do
      NoteJob.set(queue: "ledger").perform_later
      runs(1, worker(["ledger"])).first[:message].fence
    end

    assert_predicate first, :positive?
    assert_operator second, :>, first
  end

  def test_retries_are_not_duplicates_and_do_not_add_up
    job = FlakyJob.perform_later("IOError")

    assert_equal([1, 2, 3, 4, 5], runs(5).map { |run| run[:job].executions })
    assert_equal([%w[rejected FlakyJob]], dead(job).map { |letter| letter.values_at("reason", "kind") })
    assert_match(/\AIOError: as asked\n.*active_job_test.rb/, dead(job).first["last_error"])
  end

  def test_a_retried_dead_letter_has_all_its_attempts_again
    job = FlakyJob.perform_later("IOError")
    runs(5)
    2.times do
      AGENT.retry_dead("default", job.job_id)
      seen = []
      working(worker) { eventually("a dead letter") { dead(job).any? } }
      seen << RUNS.pop[:job].executions until RUNS.empty?

      assert_equal [1, 2, 3, 4, 5], seen
    end
  end

  # A schedule in the agent's file publishes such a payload.
  def test_a_payload_without_queue_and_id_takes_them_from_its_delivery
    Fairlead.configuration.queue_names = ->(name) { name.delete_prefix("app-") if name.start_with?("app-") || flunk("#{name} is mapped") }
    [nil, "nightly"].each do |id|
      seq = Fairlead.publish("default", { job_class: "FlakyJob", arguments: ["IOError"] }, id:, key: "acme", priority: :low).seq
      seen = runs(5, worker(["app-default"])).map { |run| [run[:job].job_id, run[:job].queue_name, run[:message].key, run[:message].priority] }

      assert_equal [[id || "default-#{seq}", "default", "acme", 2]] * 5, seen
    end
  end

  LONGEST_NAMES = ["a" * 128, "株" * 14, "#{"a" * 125}."].freeze
  # Names that are too long for a key, and the part of each that is kept.
  LONG_NAMES = {
    "a" * 129 => "a" * 64, "株" * 20 => "株" * 7, "#{"株" * 19}式" => "株" * 7, "#{"a" * 126}." => "a" * 64, "#{"a" * 62}.#{"b" * 64}" => "a" * 62
  }.freeze

  def test_a_long_name_gets_a_stable_key_of_its_own
    self.tenant = ->(job) { job.arguments.first }
    (LONGEST_NAMES + LONG_NAMES.keys).each { |name| NoteJob.perform_later(name) }
    keys = runs(8).to_h { |run| [run[:arguments].first, run[:message].key] }

    assert_equal LONGEST_NAMES, keys.values_at(*LONGEST_NAMES)
    assert_equal(LONG_NAMES.map { |name, prefix| "#{prefix}-#{Digest::SHA256.hexdigest(name)[0, 32]}" }, keys.values_at(*LONG_NAMES.keys))
  end

  def test_an_unhandled_error_gets_the_queues_retries
    job = FlakyJob.perform_later("RuntimeError")

    assert_equal((1..5).zip(1..5), runs(5).map { |run| [run[:message].attempt, run[:job].executions] })
    assert_equal(["max_attempts"], dead(job).map { |letter| letter["reason"] })
  end

  def test_verdicts_pass_retry_on
    job = CatchAllJob.perform_later("reject")
    %w[snooze wrapped].each { |verdict| CatchAllJob.perform_later(verdict) }
    seen = runs(5).map { |run| "#{run[:arguments].first} #{run[:message].snoozes}" }

    assert_equal ["reject 0", "snooze 0", "snooze 1", "wrapped 0", "wrapped 1"], seen.sort
    assert_equal(["no use"], dead(job).map { |letter| letter["last_error"] })
  end

  def test_outside_a_worker_a_verdict_is_an_error_like_any_other
    Fairlead::Testing.fake do |agent|
      CatchAllJob.perform_now("reject")

      assert_equal ["CatchAllJob"], agent.waiting.map(&:kind)
    end
  end

  def test_an_inner_job_that_gives_up_does_not_speak_for_the_outer_one
    NestingJob.perform_later

    assert_equal 5, runs(5).last[:message].attempt
  end

  def test_discard_on_and_a_block_of_retry_on_leave_no_dead_letter
    jobs = %w[KeyError EOFError].map { |error| FlakyJob.perform_later(error) }

    assert_equal({ "KeyError" => 1, "EOFError" => 2 }, runs(3).map { |run| run[:arguments].first }.tally)
    assert_empty(jobs.flat_map { |job| dead(job) })
  end

  def test_retries_and_children_keep_the_tenant
    request = ["acme", 3]
    self.tenant = ->(job) { job.arguments.first == "globex" ? "globex" : request }
    FlakyJob.perform_later("EOFError")
    ParentJob.perform_later("child", "globex")
    request = nil
    tenants = runs(4).map { |run| [run[:arguments].first, run[:message].key, run[:message].json["fairlead_weight"]].join(" ").strip }

    assert_equal ["EOFError acme 3.0", "EOFError acme 3.0", "child acme 3.0", "globex globex"], tenants.sort
  end

  def test_a_retry_whose_arguments_are_gone_keeps_its_tenant
    self.tenant = ->(job) { Account.new(job.arguments.first.id) }
    job = AccountJob.perform_later(Account.new("gone"))
    working(worker) { eventually("a dead letter") { dead(job).any? } }

    assert_equal([%w[rejected Account/gone]], dead(job).map { |letter| letter.values_at("reason", "key") })
  end

  def test_tenants_share_by_weight
    self.tenant = ->(job) { job.arguments }
    20.times { NoteJob.perform_later("free", 1) }
    20.times { NoteJob.perform_later("premium", 3) }
    eventually("all wait") { AGENT.queue("default")["waiting"] == 40 }

    assert_in_delta 15, runs(40).first(20).count { |run| run[:message].key == "premium" }, 1
  end

  def test_a_bad_fair_share_names_itself_and_the_job
    [{ account: 1 }, ["acme", 0], %w[acme 3], [1, 2, 3], true].each do |answer|
      self.tenant = ->(_) { answer }

      assert_match(/\Afair_share must return .* for NoteJob /, assert_raises(ArgumentError) { NoteJob.perform_later }.message)
    end
    assert_match(/fair_share is "acme"/, assert_raises(ArgumentError) { self.tenant = "acme" }.message)
  end

  def test_priorities_are_clamped_and_the_smallest_runs_first
    [10**12, nil, 2, 1].each { |priority| NoteJob.set(priority:).perform_later(priority) }
    UrgentJob.perform_later(-5)
    eventually("all wait") { AGENT.queue("default")["waiting"] == 5 }

    assert_equal([[-5, 0], [nil, 1], [1, 1], [10**12, 2], [2, 2]], runs(5).map { |run| [run[:arguments].first, run[:message].priority] })
  end

  def test_priorities_that_merge_get_one_warning
    Fairlead::ActiveJob::Entry::MERGING.clear
    warnings = [1, 2, 3, 4].map { |priority| NoteJob.set(priority:).perform_later && Fairlead.logger.grep(/priority 3 of NoteJob.*level 2/).size }
    runs(4)

    assert_equal [[0, 0, 1, 1], 1], [warnings, Fairlead.logger.grep(/no level for/).size]
  end

  def test_the_priority_setting_turns_the_direction
    Fairlead.configuration.priority = ->(priority) { priority > 50 ? :high : 2 - (priority / 10) }
    [0, 10, 99].each { |priority| NoteJob.set(priority:).perform_later(priority) }

    assert_equal({ 0 => 2, 10 => 1, 99 => 0 }, runs(3).to_h { |run| [run[:arguments].first, run[:message].priority] })
  end

  def test_a_delayed_job_waits_in_the_agent
    due = Time.now + 1
    later = NoteJob.set(wait: 3600).perform_later
    NoteJob.set(wait_until: due).perform_later

    assert_in_delta Time.now + 3600, Fairlead.job("default", id: later.job_id).next_at, PATIENCE
    assert Fairlead.cancel("default", id: later.job_id)
    assert_operator runs(1).first[:at], :>=, due - 0.001
  end

  def job_in(queue, *arguments) = NoteJob.new(*arguments).tap { |job| job.queue_name = queue }

  def test_many_jobs_at_once_in_mapped_queues_that_take_turns
    Fairlead.configuration.queue_names = { reports: "default" }
    ActiveJob.perform_all_later(Array.new(30) { |n| job_in("reports", n) } + [job_in("edx.mail", "mail"), UrgentJob.new("urgent")])
    eventually("all wait") { AGENT.queue("default")["waiting"] == 31 }
    order = runs(32, worker(%w[default reports edx.mail])).map { |run| run[:arguments].first }

    assert_equal [*0...30], order.grep(Integer)
    assert_equal %w[mail urgent], order.first(2).map(&:to_s).sort
  end

  def test_a_bulk_enqueue_stores_what_it_can_and_raises
    jobs = [job_in("small"), job_in("small"), job_in("small"), job_in("nowhere"), job_in("default")]
    error = assert_raises(Fairlead::Error) { ActiveJob.perform_all_later(jobs) }

    assert_match(/\Aqueue_full: 2 of 5 jobs were not enqueued/, error.message)
    assert_equal [true, true, false, false, true], jobs.map(&:successfully_enqueued?) if jobs.first.respond_to?(:enqueue_error)
    runs(1)
  end

  def test_a_bulk_enqueue_gives_each_job_to_its_own_adapter
    ActiveJob.perform_all_later(NoteJob.new("here"), ElsewhereJob.new("now"), ElsewhereJob.new("later").tap { |job| job.scheduled_at = LATER })

    assert_equal([[["now"], false], [["later"], true]], ElsewhereJob.queue_adapter.enqueued_jobs.map { |job| [job[:args], job.key?(:at)] })
    assert_equal ["here"], runs(1).first[:arguments]
  end

  def test_errors_name_the_cure
    unknown = assert_raises(Fairlead::Error) { NoteJob.set(queue: "no.where", priority: 9).perform_later }

    assert_match(/\Aunknown_queue: .*no-where.*NoteJob uses the queue "no.where".*queue_names/, unknown.message)
    assert_match(/48 characters.*queue_names/, assert_raises(Fairlead::Error) { NoteJob.set(queue: "x" * 49).perform_later }.message)
    Fairlead.configuration.socket = "#{new_folder}/none.sock"

    assert_equal "no_agent", assert_raises(Fairlead::Error) { NoteJob.perform_later }.code
  end

  def test_what_cannot_run_is_kept_as_a_dead_letter
    seqs = ["\xff".b, "[1]", { job_class: "GoneJob" }].map { |data| Fairlead.publish("default", data).seq }
    jobs = working(worker) { seqs.map { |seq| Fairlead.wait("default", seq, timeout: PATIENCE) } }

    assert_equal([["dead", 1], ["dead", 1], ["dead", 5]], jobs.map { |job| [job.state, job.attempt] })
    assert_match(/not enqueued by Active Job/, jobs.first.attempts.last.error)
    assert_match(/GoneJob/, jobs.last.attempts.last.error)
  end

  def test_concurrency_needs_no_capsule
    32.times { BlockingJob.perform_later("release") }
    working(worker(concurrency: 32)) do
      assert_equal(32, eventually("32 run at once") { RUNS.size == 32 && RUNS.size })
    ensure
      32.times { RELEASE << true }
    end
  end

  def test_a_stop_reaches_the_running_job
    job = BlockingJob.perform_later("stop")
    working(worker) { RUNS.pop }

    assert_equal "done", Fairlead.wait("default", id: job.job_id, timeout: PATIENCE).state
    refute_predicate ActiveJob::Base.queue_adapter, :stopping?
  end

  def test_stopping_takes_a_job_or_none
    adapter = ActiveJob::Base.queue_adapter

    assert_equal [false, false], [adapter.stopping?, adapter.stopping?(NoteJob.new)]
  end

  def test_job_iteration_is_interrupted_and_resumes_on_the_next_worker
    RowsJob.perform_later
    working(worker) { eventually("46 rows") { RUNS.size == 46 } }

    assert_equal [*0..45], Array.new(RUNS.size) { RUNS.pop }
    assert_equal [*46...100], runs(54)
  end

  def test_a_continuation_resumes_on_the_next_worker
    skip "continuations need Active Job 8.1" unless defined?(StepsJob)
    StepsJob.perform_later

    assert_equal :first, working(worker) { RUNS.pop }
    assert_empty RUNS
    assert_equal [:second], runs(1)
  end

  def test_a_cancelled_job_does_not_retry_itself
    job = BlockingJob.perform_later("revocation")
    working(worker) { RUNS.pop && Fairlead.cancel("default", id: job.job_id) && AGENT.await_empty("default") }

    assert_equal ["cancelled"], Fairlead.jobs("default", id: job.job_id).map(&:state)
  end

  def test_the_fake_runs_jobs
    self.tenant = ->(job) { job.arguments.last }
    Fairlead::Testing.fake do |agent|
      FlakyJob.perform_later("IOError", "acme")
      agent.work(Fairlead::ActiveJob.worker)

      assert_equal %w[ack ack ack ack reject], agent.settled.map(&:result)
      assert_equal ["acme"], agent.dead.map(&:key)
    end
  end
end
