# frozen_string_literal: true

require_relative "support/agent"
require "logger"
require_relative "../lib/fairlead/active_job"

ActiveJob::Base.queue_adapter = :fairlead
ActiveJob::Base.logger = Logger.new(nil)

class TypoJob < ActiveJob::Base
  def perform = Misspelled
end

class GraceTest < Minitest::Test
  AGENT = Agent.new(default: { retry: { max_attempts: 1 }, unknown_kind_grace: "15m" })

  def setup
    Fairlead.configure do |c|
      c.socket = AGENT.socket
      c.logger = @log = Log.new
    end
  end

  def deploy = Object.const_set(:AddedJob, Class.new(ActiveJob::Base) { define_method(:perform) { nil } })

  def test_a_new_class_waits_for_its_deploy_and_a_typo_does_not
    deploy.perform_later
    Object.send(:remove_const, :AddedJob)
    TypoJob.perform_later
    working(Fairlead::ActiveJob.worker(["default"], concurrency: 1, helper: false)) do
      eventually("the worker logs the class") { @log.grep(/AddedJob/).any? }
      eventually("a dead letter") { AGENT.dead("default").any? }
      deploy
      AGENT.await_empty("default")
    end
    assert_equal(["TypoJob"], AGENT.dead("default").map { |letter| letter["kind"] })
  end
end
