# frozen_string_literal: true

require_relative "support/agent"
require_relative "../lib/fairlead/testing"

# Handlers that rescue the error of a step. An error is not stored, so its step runs again in the next run.
class CaughtErrorsTest < Minitest::Test
  class CardError < StandardError
    def code = "declined"
    def response = Struct.new(:status).new(402)
  end

  DECLINE_TESTS = [
    ->(error) { error.is_a?(CardError) }, ->(error) { error.instance_of?(CardError) },
    ->(error) { error.code == "declined" }, ->(error) { error.response.status == 402 }
  ].freeze
  ALWAYS = 1000 # failures of a step that never succeeds

  def setup
    Fairlead.configuration.logger = @log = Log.new
    @agent = Fairlead::Testing::FakeAgent.new(max_attempts: 5)
  end

  def warnings = @log.grep(/without calling/)

  # Runs a job until it is done, and returns its effects. Its wait for a transfer times out. With +inside+, #charge rescues inside its step.
  def effects(failures, inside: false, &program)
    @left = failures.transform_keys(&:to_s)
    @inside = inside
    @effects = []
    @log.clear
    @seq = @agent.publish("q").seq
    worker = Fairlead::Worker.new("q") { |message| (@message = message) && program.call }
    @agent.work(worker)
    @agent.time_out("q", "transfer", seq: @seq) || @agent.work(worker) unless @agent.settled.last.result == "ack"
    assert_equal "ack", @agent.settled.last.result
    @effects.join(" ")
  end

  def act(effect)
    raise CardError if (@left[effect] = @left.fetch(effect, 0) - 1) >= 0

    (@effects << effect).any?
  end

  def step(name) = @message.step(name) { act(name) }
  def nap(name = "nap") = @message.sleep(name, "1h").nil?

  def error_of
    yield
    nil
  rescue StandardError => e
    e
  end

  def paid?(caught, &) = (error = error_of(&)) ? !(caught.call(error) || raise(error)) : true

  def charge(name = "card", caught: proc { true })
    @inside ? @message.step(name) { paid?(caught) { act("card") } } : paid?(caught) { @message.step(name) { act("card") } }
  end

  def charge_or_invoice(**options) = charge(**options) || step("invoice")

  def test_an_error_must_be_rescued_inside_its_step
    twice = ["invoice ship", "invoice card ship", "invoice"]
    [
      [-> { charge_or_invoice && nap && step("ship") }, { card: 1 }, *twice],
      [-> { [charge || @message.wait_for("transfer", timeout: "1h"), step("ship")] }, { card: 1 }, "ship", "card ship", nil],
      [-> { charge_or_invoice && step("ship") }, { card: 1, ship: 2 }, *twice],
      [-> { charge_or_invoice && (@message.attempt > 1 || raise("the run is cut off")) && step("ship") }, { card: 1 }, *twice],
      [-> { (0..).find { |n| charge("try-#{n}") || !nap("backoff-#{n}") } && nap }, { card: 2 }, "card", "card card", "backoff-0"],
      [-> { charge_or_invoice(caught: DECLINE_TESTS.first) && nap && step("ship") }, { card: 1 }, *twice]
    ].each do |program, failures, inside, outside, skipped|
      assert_equal [inside, []], [effects(failures, inside: true, &program), warnings]
      assert_equal outside, effects(failures, &program)
      assert_equal(skipped ? [true] : [], warnings.map { |text| text.include?("job #{@seq} ") && text.include?(skipped.inspect) })
    end
  end

  def index
    %w[page-0 page-1].each { |page| error_of { step(page) } }
    error_of { @message.step("index") { @effects.include?("page-0") ? act("index") : raise("a page is missing") } }
  end

  def test_a_step_that_has_failed_runs_again
    assert_equal "card", effects({ card: 2, invoice: ALWAYS }) { charge_or_invoice }
    assert_equal "report card", effects({ card: 1 }) { error_of { step("card") }&.then { |error| step("report") && raise(error) } }
    assert_equal "page-1 page-0 index", effects({ "page-0" => 2 }) { index&.then { |error| raise error } }
    assert_equal "page-1 page-0 index", effects({ "page-0" => 2 }) { index && raise(Fairlead::Snooze, 1) }
  end

  def test_every_run_gets_the_error_as_it_is
    DECLINE_TESTS.each do |decline|
      {
        "invoice mail-0 mail-1 mail-2 mail-3 mail-4 mail-5 ship" => lambda {
          charge_or_invoice(caught: decline) && 6.times { |n| nap("nap-#{n}") && step("mail-#{n}") } && step("ship")
        },
        "invoice ship" => lambda {
          act("mark") && step("refund") && raise(Fairlead::Reject) unless decline.call(error_of { step("card") })
          step("invoice") && nap && step("ship")
        },
        "log invoice" => -> { error_of { step("card") }.then { |error| step("log") && nap && step(decline.call(error) ? "invoice" : "refund") } }
      }.each { |want, program| assert_equal [want, []], [effects({ card: ALWAYS }, &program), warnings] }
    end
  end

  def test_the_warnings_are_limited
    { ["acme"] * 15 => 1, (1..15).to_a => 10 }.each do |keys, want|
      @log.clear
      keys.each { |key| @agent.publish("q", key:) }
      @agent.work(Fairlead::Worker.new("q") do |message|
        message.step(message.snoozes.zero? ? "invoice-#{message.key}" : "card") { nil }
        raise Fairlead::Snooze, 0 if message.snoozes.zero?
      end)

      assert_equal want, warnings.size
    end
  end
end
