# frozen_string_literal: true

require_relative "support/agent"
require "logger"
require_relative "../lib/fairlead/active_job"
require_relative "../lib/fairlead/testing"

ActiveJob::Base.queue_adapter = :fairlead
ActiveJob::Base.logger = Logger.new(nil)

class FamilyJob < ActiveJob::Base
  retry_on IOError, wait: 0

  def perform(_tenant, children = {})
    raise IOError if children.any? && executions == 1

    children.each { |tenant, queue| FamilyJob.set(queue:).perform_later(tenant.presence) }
  end
end

# set_plan, and the adapter's callable for the plan.
class PlansTest < Minitest::Test
  QUEUE = { fair_share: true, history: "1h", plans: { premium: { in_flight: 5 } } }.freeze
  AGENT = Agent.new(default: QUEUE, mail: QUEUE, plain: { fair_share: true, history: "1h" })

  def setup
    ENV["FAIRLEAD_ADMIN_SOCKET"] = "unix://#{AGENT.admin_socket}"
    Fairlead.configure do |c|
      c.socket = AGENT.socket
      c.fair_share = ->(job) { job.arguments.first }
      c.plan = nil
    end
  end

  def plans(key) = %w[default mail].map { |queue| AGENT.plan(queue, key).to_s }

  def test_a_plan_for_one_queue
    assert_equal [["mail"], ["", "premium"]], [Fairlead.set_plan("a/é %", :premium, queue: :mail), plans("a/é %")]
    assert_equal [["mail"], ["", ""]], [Fairlead.set_plan("a/é %", nil, queue: "mail"), plans("a/é %")]
  end

  def test_a_plan_for_all_queues
    assert_equal [%w[default mail], %w[premium premium]], [Fairlead.set_plan(42, "premium"), plans("42")]
    assert_equal [%w[default mail], ["", ""]], [Fairlead.set_plan(42, nil), plans("42")]
    assert_equal 400, assert_raises(Fairlead::Error) { Fairlead.set_plan(42, "gold") }.status
  end

  def test_errors_name_the_cure
    [nil, "", "#{new_folder}/none.sock"].each do |address|
      ENV["FAIRLEAD_ADMIN_SOCKET"] = address

      assert_includes assert_raises(Fairlead::Error) { Fairlead.set_plan("acme", "premium") }.message, "FAIRLEAD_ADMIN_SOCKET"
    end
    [[nil, "premium"], ["", "premium"], ["acme", ""], ["acme", false]].each { |given| assert_raises(ArgumentError) { Fairlead.set_plan(*given) } }
    assert_raises(ArgumentError) { Fairlead.set_plan("acme", "premium", queue: "") }
  end

  def test_the_fake_records_assignments
    Fairlead::Testing.fake do |agent|
      Fairlead.set_plan("acme", "free", queue: "q")
      Fairlead.set_plan("acme", "premium")
      ["free", nil].each { |plan| Fairlead.set_plan("globex", plan, queue: "q") }

      assert_equal({ ["acme", nil] => "premium" }, agent.plans)
    end
  end

  def test_retries_and_children_of_the_same_tenant_keep_the_plan
    Fairlead::Testing.fake do |agent|
      Fairlead.configuration.plan = ->(_) { :premium }
      FamilyJob.perform_later("acme", { "" => "default", "acme" => "default", "globex" => "default" })
      Fairlead.configuration.plan = ->(_) {}
      agent.work(Fairlead::ActiveJob.worker)

      assert_equal(([%w[acme premium]] * 4) + [["globex", nil]], agent.published.map { |options| options.values_at(:key, :plan) })
    end
  end

  def test_a_queue_that_lacks_the_plan_refuses_it_unless_it_is_inherited
    Fairlead.configuration.plan = ->(job) { "premium" if job.arguments.first }
    error = assert_raises(Fairlead::Error) { FamilyJob.set(queue: "plain").perform_later("initech") }
    FamilyJob.perform_later("initech", { "" => "plain" })
    working(Fairlead::ActiveJob.worker(helper: false)) { eventually("a child") { Fairlead.jobs("plain").any? } }

    assert_includes error.message, "plain has no plans"
    assert_equal ["initech"], Fairlead.jobs("plain").map(&:key)
  end

  def test_a_bad_callable_names_itself_and_the_job
    Fairlead.configuration.plan = ->(_) { { name: "premium" } }

    assert_match(/\Aplan must return .* for FamilyJob /, assert_raises(ArgumentError) { FamilyJob.perform_later("acme") }.message)
    assert_match(/plan is "premium"/, assert_raises(ArgumentError) { Fairlead.configuration.plan = "premium" }.message)
  end
end
