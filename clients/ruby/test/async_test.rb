# frozen_string_literal: true

require "async"
require "timeout"
require_relative "support/agent"
require_relative "../lib/fairlead/testing"

# Calls under a fiber scheduler, and under the caller's own time limit.
class AsyncTest < Minitest::Test
  AGENT = Agent.new(jobs: { history: "1h" }, steps: { history: "1h", steps: true })
  Late = Class.new(Async::TimeoutError)

  # A client of a socket that accepts connections, and neither reads nor answers.
  def silent
    @server = UNIXServer.new("#{new_folder}/silent.sock")
    Fairlead::Client.new(socket: @server.path)
  end

  def teardown = @server&.close

  # Returns the class of the exception that ends the block.
  def interrupted(limit, exception, &)
    Async do |task|
      task.with_timeout(limit, exception, &)
    rescue StandardError => e
      e.class
    end.wait
  end

  def test_the_callers_exception_ends_a_call_that_reads_or_writes
    client = silent
    [Async::TimeoutError, Late, IOError, Errno::EPIPE].product(["small", "x" * (8 << 20)]) do |exception, data|
      assert_equal(exception, interrupted(0.02, exception) { client.publish("jobs", data) })
    end
  end

  def test_the_exception_of_a_plain_timeout_passes_too
    client = silent
    [IOError, Errno::ETIMEDOUT].each do |exception|
      assert_raises(exception) { Timeout.timeout(0.02, exception) { client.publish("jobs") } }
    end
  end

  def test_a_timeout_arrives_in_a_series_of_publishes
    20.times do
      assert_equal(Late, interrupted(0.01, Late) { 5000.times { AGENT.client.publish("jobs") } })
    end
  end

  def test_a_timeout_ends_a_wait
    seq = AGENT.client.publish("jobs").seq

    assert_equal(Late, interrupted(0.2, Late) { AGENT.client.wait("jobs", seq, timeout: 5) })
  end

  def test_steps_run_side_by_side_in_fibers_and_are_stored_before_a_pause_cancels_them
    ran = []
    seq = AGENT.client.publish("steps").seq
    worker = Fairlead::Worker.new("steps", socket: AGENT.socket, helper: false) { |message| sleep_beside_steps(message, ran) }
    working(worker) { eventually("it sleeps") { AGENT.client.job("steps", seq).next_at } }
    job = AGENT.client.job("steps", seq, payload: true)

    assert_equal ['sleeping in step "nap"', %w[a b], %w[a b]], [job.snooze_reason, ran.sort, job.steps.drop(1).map(&:value).sort]
    assert_kind_of Time, job.steps.first.at
  end

  def sleep_beside_steps(message, ran)
    Async do |task|
      steps = %w[a b].map { |name| task.async { message.step(name) { (ran << name) && once_asleep(message) && name } } }
      task.sleep(0.01) until ran.size == 2
      task.async { message.sleep("nap", "1h") }.wait
      steps.each(&:wait)
    end.wait
  end

  def once_asleep(message)
    Async::Task.current.sleep(0.01) until AGENT.client.job("steps", message.seq).steps.any?
    true
  end

  def test_a_stopped_sleep_does_not_pause
    worker = Fairlead::Worker.new("q") do |message|
      Async do |task|
        limit = task.async { message.sleep("limit", "1d") }
        message.step("call") { task.sleep(0.05) }
        limit.stop
        limit.wait
      end.wait
    end

    assert_equal "ack", worker.attempt(Fairlead::Testing.message)[:result]
  end

  def test_fibers_get_their_own_answers
    keys = Array.new(100) { |n| "tenant-#{n}" }
    answers = Async { |task| keys.map { |key| task.async { AGENT.client.publish("jobs", key:).key } }.map(&:wait) }.wait

    assert_equal keys, answers
  end
end
