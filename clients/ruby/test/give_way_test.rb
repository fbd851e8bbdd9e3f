# frozen_string_literal: true

require_relative "support/agent"
require "logger"
require "stringio"
require_relative "../lib/fairlead/active_job"
require_relative "../lib/fairlead/testing"

begin
  require "job-iteration"
rescue LoadError
  require_relative "support/job_iteration"
end

JOB_LOG = StringIO.new
ActiveJob::Base.queue_adapter = :fairlead
ActiveJob::Base.logger = Logger.new(JOB_LOG)
EVENTS = [] # rubocop:disable Style/MutableConstant

# What Rails' executor sees, and would pass to Rails.error.
ActiveJob::Callbacks.singleton_class.set_callback(:execute, :around) do |_, execute|
  execute.call
rescue Exception => e # rubocop:disable Lint/RescueException
  EVENTS << "reported #{e.class}"
  raise
end

class EventJob < ActiveJob::Base
  def perform(name) = EVENTS << name

  private

  def message = Fairlead.current_message

  # Enqueues an urgent job, and waits until this one is asked to make room for it.
  def make_room
    EventJob.set(priority: 0).perform_later("urgent")
    Fairlead.client.give_way(message.queue, message.seq) if Fairlead.client.respond_to?(:give_way)
    eventually("it is asked to give way") { message.should_give_way? }
  end
end

class RowsJob < EventJob
  include JobIteration::Iteration
  limits_concurrency key: "rows"

  def build_enumerator(*, cursor:) = enumerator_builder.array([0, 1, 2, 3], cursor:)

  def each_iteration(row, *)
    EVENTS << row
    make_room if row < 2
    raise "as asked" if row == 2 && arguments.first == "fail" && message.attempt == 1
  end
end

class DeployedJob < RowsJob
  cattr_accessor :worker

  def make_room = worker.stop
end

class OuterJob < EventJob
  def perform
    RowsJob.perform_now
    EVENTS << queue_adapter.stopping?
    EVENTS << Thread.new { queue_adapter.stopping? }.value
  end
end

class NapJob < EventJob
  retry_on Exception, wait: 0
  after_perform { EVENTS << "performed" }
  after_discard { EVENTS << "discarded" } if respond_to?(:after_discard)

  def perform(reaction)
    message.step("a") { EVENTS << "a" }
    reaction == "duplicate" ? message.step("a") { nil } : message.sleep("nap", "1h")
  rescue Fairlead::Paused
    retry_job if reaction == "retry"
    reaction == "wrap" ? raise(IOError) : raise
  end
end

class ApprovalJob < EventJob
  retry_on Exception, wait: 0

  def perform
    message.step("ask", cost: 5) { ApproverJob.perform_later(message.queue, message.seq).job_id }
    EVENTS << message.wait_for(:approval, timeout: 3.days)
  end
end

class ApproverJob < EventJob
  def perform(queue, seq) = Fairlead.signal(queue, :approval, { ok: true }, seq:)
end

if defined?(ActiveJob::Continuable)
  class ImportJob < EventJob
    include ActiveJob::Continuable
    self.max_resumptions = 1

    def perform
      step(:first) { (EVENTS << "first") && make_room }
      step(:rows, start: 0) do |step|
        (step.cursor..2).each do |row|
          EVENTS << [row, resumptions, executions]
          make_room if row < 2
          step.advance!
        end
      end
    end
  end

  class SpentJob < ImportJob
    self.max_resumptions = 0
  end
end

# Active Job's jobs pause at their steps and checkpoints.
class GiveWayTest < Minitest::Test
  QUEUE = { priority_levels: %w[high medium low], fair_share: true, retry: { backoff: ["1ms"] }, history: "1h" }.freeze
  AGENT = Agent.new(default: { **QUEUE, steps: { give_way: "1ms" } }, stepwise: { **QUEUE, steps: true }, plain: QUEUE)

  def setup
    Fairlead.configure do |c|
      c.socket = AGENT.socket
      c.logger = Log.new
    end
    EVENTS.clear
    JOB_LOG.reopen(+"")
  end

  def work(count, queue = "default")
    working(Fairlead::ActiveJob.worker([queue], concurrency: 1, helper: false)) do
      eventually("#{count} events") { EVENTS.size >= count }
      AGENT.await_empty(queue)
    end
    EVENTS
  end

  # Runs the block's jobs on a fake agent, and returns that.
  def fake(**options)
    EVENTS.clear
    Fairlead::Testing.fake(**options) { |agent| yield && agent.tap { agent.work(Fairlead::ActiveJob.worker) } }
  end

  def test_an_iteration_gives_way_and_stays_the_same_job_first_in_its_line
    job = RowsJob.perform_later
    EventJob.perform_later("next in line")

    assert_equal [0, "urgent", 1, "urgent", 2, 3, "next in line"], work(7)
    assert_equal([["done", 1, "RowsJob/rows"]], Fairlead.jobs("default", id: job.job_id).map { |one| [one.state, one.attempt, one.lock] })
  end

  def test_a_stop_pauses_an_iteration_if_its_queue_has_steps
    { "stepwise" => %w[stopping], "plain" => %w[waiting done] }.each do |queue, states|
      EVENTS.clear
      job = DeployedJob.set(queue:).perform_later
      (DeployedJob.worker = Fairlead::ActiveJob.worker([queue], concurrency: 1, helper: false)).run
      eventually("the jobs are #{states}") { Fairlead.jobs(queue, id: job.job_id).map { |one| one.paused || one.state } == states }

      assert_equal [0, 1, 2, 3], work(4, queue)
    end
    assert_empty Fairlead.logger.grep(/checkpoint/)
  end

  def test_a_failed_attempt_resumes_at_the_newest_checkpoint
    agent = fake { RowsJob.perform_later("fail") }

    assert_equal [0, "urgent", 1, "urgent", 2, "reported RuntimeError", 2, 3], EVENTS
    assert_equal([["snooze", 0.0, nil, "give_way"]] * 2, agent.settled.values_at(0, 2).map { |one| [one.result, one.delay, one.cost, one.pause] })
  end

  def test_a_job_whose_checkpoint_is_refused_is_enqueued_again
    agent = fake(max_step_bytes: 1) { RowsJob.perform_later }

    assert_equal [[0, "urgent", 1, "urgent", 2, 3], ["ack"]], [EVENTS, agent.settled.map(&:result).uniq]
    assert_match(/checkpoint was not stored.*max_bytes/, Fairlead.logger.first)
  end

  def test_a_queue_without_steps_still_retries_an_iteration
    job = Class.new(RowsJob) { def make_room = nil }
    Object.const_set(:PlainRowsJob, job).set(queue: "plain").perform_later("fail")

    assert_equal [0, 1, 2, 3], work(6, "plain").grep(Integer).uniq
  end

  def test_only_the_delivered_job_is_told_to_give_way
    fake { OuterJob.perform_later }

    assert_equal [0, 1, 2, 3, true, false, "urgent", "urgent"], EVENTS
  end

  def test_a_continuation_gives_way_without_counting_a_resumption
    skip "continuations need Active Job 8.1" unless defined?(ImportJob)
    job = ImportJob.perform_later
    EventJob.perform_later("next in line")

    assert_equal ["first", "urgent", [0, 0, 1], "urgent", [1, 0, 1], "urgent", [2, 0, 1], "next in line"], work(8)
    assert_equal ["done"], Fairlead.jobs("default", id: job.job_id).map(&:state)
  end

  def test_a_continuation_at_its_limit_keeps_its_slot
    skip "continuations need Active Job 8.1" unless defined?(ImportJob)

    assert_equal ["ack"], fake { SpentJob.perform_later }.settled.map(&:result).uniq
  end

  def test_a_pause_is_not_retried_reported_or_logged
    %w[raise wrap retry].each do |reaction|
      agent = fake { NapJob.perform_later(reaction) }

      assert_equal [%w[a performed], %w[snooze ack], 1], [EVENTS, agent.settled.map(&:result), agent.published.size]
    end
    refute_match(/Error performing|Retrying.*due to/, JOB_LOG.string)
    assert_empty Fairlead.logger
  end

  def test_a_job_pays_for_a_step_and_waits_for_a_signal
    agent = fake { ApprovalJob.perform_later }

    assert_equal [[{ "ok" => true }], %w[snooze ack ack], [5]], [EVENTS, agent.settled.map(&:result), agent.charges.map(&:cost)]
  end

  def test_misused_steps_fail_the_attempt_and_do_not_double_the_job
    agent = fake(max_attempts: 2) { NapJob.perform_later("duplicate") }

    assert_equal [%w[nack nack], 1], [agent.settled.map(&:result), agent.published.size]
  end
end
