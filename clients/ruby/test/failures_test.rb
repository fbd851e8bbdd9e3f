# frozen_string_literal: true

require_relative "support/agent"
require_relative "../lib/fairlead/testing"

# What a failed attempt stores and logs. clients/conformance checks the line for each way to fail.
class FailuresTest < Minitest::Test
  def setup
    Fairlead.configuration.logger = @log = Log.new
  end

  def settlement(&) = Fairlead::Worker.new("q", &).attempt(Fairlead::Testing.message)

  def caused(verdict)
    Integer("the root cause")
  rescue ArgumentError
    raise verdict
  end

  def test_a_verdict_keeps_its_first_line_and_gains_its_causes
    [Fairlead::Reject.new("not sent"), Fairlead::RetryAfter.new(1, "not sent")].each do |verdict|
      assert_match(/\Anot sent\n  .*failures_test.rb.*^Caused by ArgumentError: .*the root cause/m, settlement { caused(verdict) }[:reason])
    end
    assert_equal "not sent", settlement { raise Fairlead::Reject, "not sent" }[:reason]
    assert_equal "x" * 4096, settlement { caused(Fairlead::Reject.new("x" * 5000)) }[:reason]
  end

  def test_the_fake_gives_the_bare_text_of_a_verdict_and_stores_its_causes
    Fairlead::Testing.fake(max_attempts: 1) do |agent|
      [Fairlead::Reject.new("code\n  detail"), Fairlead::RetryAfter.new(1, "code\n  detail")].each do |verdict|
        seq = Fairlead.publish("q", "").seq
        agent.work(Fairlead::Worker.new("q") { caused(verdict) })

        assert_match(/^Caused by ArgumentError/, Fairlead.job("q", seq).attempts.last.error)
        assert_equal "code\n  detail", agent.settled.last.reason
      end
    end
  end

  def test_a_payload_that_is_not_json_is_not_quoted
    ["secret", %({"token": secret}), %(["\xFF", 'secret'])].each do |payload|
      reason = Fairlead::Worker.new("q", &:json).attempt(Fairlead::Testing.message(payload))[:reason]

      assert_match(/\AJSON::ParserError: the payload is not JSON at (byte|line) \d/, reason)
      refute_match(/secret/, reason + @log.join)
    end
  end

  def test_a_broken_logger_changes_no_settlement
    @log.freeze

    assert_equal "reject", settlement { raise Fairlead::Reject }[:result]
  end

  def test_only_the_jobs_that_are_put_off_are_summarized
    agent = Agent.new(patient: { unknown_kind_grace: "1h30m" }, strict: { retry: { max_attempts: 1 } })
    %w[patient strict].each { |queue| agent.client.publish_batch(queue, [{ kind: "gone" }] * 5) }
    runs = Queue.new
    count = ->(message, &job) { (runs << message.queue) && job.call }
    working(Fairlead::Worker.new("queues:patient,strict", { known: proc {} }, socket: agent.socket, helper: false, middleware: [count])) do
      eventually("all jobs have run") { runs.size >= 10 && agent.dead("strict").size == 5 }
    end

    assert_equal([1, 5], %w[patient strict].map { |queue| @log.grep(/of #{queue} .*no handler/).size })
    assert_equal(runs.size - 6, @log.grep(/more runs of the unknown kind gone in patient/).sum(&:to_i))
  ensure
    agent&.kill
  end
end
