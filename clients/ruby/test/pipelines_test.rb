# frozen_string_literal: true

require_relative "support/agent"
require_relative "../lib/fairlead/testing"

# Costs of steps and signals, with the fake agent. clients/conformance checks them with a real one.
class PipelinesTest < Minitest::Test
  def setup
    Fairlead.configuration.logger = Log.new
  end

  def test_work_returns_while_jobs_wait
    agent = Fairlead::Testing::FakeAgent.new
    worker = Fairlead::Worker.new("docs") do |message|
      message.step("read", cost: 600, used: ->(page) { page[:tokens] }) { { tokens: 7 } }
      message.output = [message.wait_for("approval", timeout: 0.000001)]
    end
    %w[a b].each { |id| agent.publish("docs", id:, key: "acme") }
    agent.work(worker)
    agent.signal("docs", "approval", seq: 1)
    agent.time_out("docs", "approval", id: "b", key: "acme")
    agent.work(worker)

    assert_equal(["signal", "signal", [true], [nil]], agent.settled.map { |run| run.pause || run.output })
    assert_equal [[1, "acme", "read", 7], [2, "acme", "read", 7]], agent.charges.map(&:to_a)
  end

  def test_a_lookup_has_costs_and_waits
    at = "2030-01-02T00:00:00Z"
    job = Fairlead::Job.from(
      "steps" => [{ "name" => "read", "at" => at, "cost" => 7 }], "steps_cost" => 7, "waiting_for" => [{ "name" => "approval", "until" => at }]
    )

    assert_equal [7, 7, [["approval", Time.utc(2030, 1, 2)]]], [job.steps.first.cost, job.steps_cost, job.waiting_for.map(&:to_a)]
  end

  def test_a_test_message_times_out_at_once
    assert_nil Fairlead::Testing.message.wait_for("approval", timeout: "3d")
  end
end
