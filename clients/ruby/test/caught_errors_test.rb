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

  def sleeps(**options) = charge_or_invoice(**options) && nap && step("ship")
  def waits = [charge || @message.wait_for("transfer", timeout: "1h"), step("ship")]
  def ships = charge_or_invoice && step("ship")
  def crashes = charge_or_invoice && (@message.attempt > 1 || raise("the run is cut off")) && step("ship")
  def retries = (0..).find { |n| charge("try-#{n}") || !nap("backoff-#{n}") } && nap

  def test_an_error_must_be_rescued_inside_its_step
    twice = ["invoice ship", "invoice card ship", "invoice"]
    [
      [-> { sleeps }, { card: 1 }, *twice],
      [-> { waits }, { card: 1 }, "ship", "card ship", nil],
      [-> { ships }, { card: 1, ship: 2 }, *twice],
      [-> { crashes }, { card: 1 }, *twice],
      [-> { retries }, { card: 2 }, "card", "card card", "backoff-0"],
      [-> { sleeps(caught: DECLINE_TESTS.first) }, { card: 1 }, *twice]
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

  def mails(decline) = charge_or_invoice(caught: decline) && 6.times { |n| nap("nap-#{n}") && step("mail-#{n}") } && step("ship")
  def decides_later(decline) = error_of { step("card") }.then { |error| step("log") && nap && step(decline.call(error) ? "invoice" : "refund") }

  def rejects(decline)
    act("mark") && step("refund") && raise(Fairlead::Reject) unless decline.call(error_of { step("card") })

    step("invoice") && nap && step("ship")
  end

  def test_every_run_gets_the_error_as_it_is
    programs = { mails: "invoice mail-0 mail-1 mail-2 mail-3 mail-4 mail-5 ship", rejects: "invoice ship", decides_later: "log invoice" }
    DECLINE_TESTS.product(programs.to_a) do |decline, (program, want)|
      assert_equal [want, []], [effects({ card: ALWAYS }) { send(program, decline) }, warnings]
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
