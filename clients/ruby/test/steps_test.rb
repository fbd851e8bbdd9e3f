# frozen_string_literal: true

require_relative "support/agent"
require_relative "support/mock_agent"
require_relative "../lib/fairlead/testing"

# rubocop:disable Lint/RescueException

# The rules of steps, on the fake agent.
class StepsTest < Minitest::Test
  def setup
    Fairlead.configuration.logger = @log = Log.new
    @agent = Fairlead::Testing::FakeAgent.new(max_attempts: 2)
    @ran = []
  end

  # Runs one job to its end, and returns its settlements.
  def settle(middleware: [], **options, &handler)
    before = @agent.settled.size
    @agent.publish("q", **options)
    @agent.work(@worker = Fairlead::Worker.new("q", middleware:, &handler))
    @agent.settled.drop(before)
  end

  def note(message, name, value = nil) = message.step(name) { (@ran << name) && value }

  def swallow
    yield
  rescue Exception => e
    e
  end

  def test_stored_steps_are_matched_by_name_and_an_error_is_not_stored
    settled = settle do |message|
      names = message.attempt == 1 ? %w[a b] : %w[new b a]
      message.output = names.map { |name| note(message, name, name * message.attempt) }
      message.step("flaky") { (@ran << "flaky") && message.attempt == 1 && raise("as asked") }
    end

    assert_equal [%w[nack ack], %w[a b flaky new flaky], %w[newnew b a]], [settled.map(&:result), @ran, settled.last.output]
  end

  def test_steps_beside_an_open_wait_do_not_each_read_the_list
    reads = 0
    asked = Queue.new
    settled = settle do |message|
      store = message.step_run.instance_variable_get(:@store)
      store.define_singleton_method(:read) { |*given| (reads += 1) && super(*given) }
      store.define_singleton_method(:wait) { |*given| super(*given).tap { asked << true } }
      cancelled = Thread.new { message.wait_for("cancel", timeout: 3600) }
      message.step("0") { asked.pop }
      (1..58).each { |page| note(message, page.to_s) }
      message.step("last") { @agent.signal("q", "cancel", "cancelled", seq: message.seq) && nil }
      message.output = [reads, cancelled.value]
    end

    # The run reads at its start, after each of the first ten steps, and once the signal has come.
    assert_equal([["ack", [12, "cancelled"]]], settled.map { |one| [one.result, one.output] })
  end

  def test_a_value_is_the_same_in_the_first_run_and_on_replay
    seen = []
    settle do |message|
      seen << [note(message, :date, { at: Time.utc(2026, 1, 2), kind: :pdf }), note(message, "nil"), note(message, "false", false)]
      raise "again"
    end

    assert_equal [[{ "at" => "2026-01-02T00:00:00.000000Z", "kind" => "pdf" }, nil, false]] * 2, seen
    assert_equal [:date, "nil", "false"], @ran
  end

  def test_a_reused_id_starts_without_steps
    2.times { settle(id: "same", dedup: :none) { |message| note(message, "a") } }

    assert_equal %w[a a], @ran
  end

  def test_misuse_fails_the_attempt_even_if_it_is_swallowed
    {
      /duplicate_step.*"a"/ => ->(message) { note(message, "a") || note(message, :a) },
      /nested_step.*"inner".*"outer"/ => ->(message) { message.step("outer") { note(message, "inner") } },
      /nested_step.*"nap"/ => ->(message) { message.step("outer") { Fiber.new { message.sleep("nap", 1) }.resume } },
      /"odd" cannot be written as JSON/ => ->(message) { note(message, "odd", BasicObject.new) },
      /"text".*not a waking time/ => ->(message) { message.sleep("text", 1) }
    }.each do |reason, misuse|
      message = Fairlead::Testing.message(steps: { text: "soon" })
      settlement = Fairlead::Worker.new("q") { swallow { misuse.call(message) } && swallow { note(message, "later") } }.attempt(message)

      assert_equal "nack", settlement[:result]
      assert_match reason, settlement[:reason]
    end
    refute_includes @ran, "later"
  end

  def test_a_limit_rejects_the_job_even_if_it_is_swallowed
    {
      "n" * 64 => ->(message) { note(message, "n" * 129) },
      '"big"' => ->(message) { note(message, "big", "x" * (256 << 10)) },
      '"1000"' => ->(message) { 1001.times { |n| note(message, n) } },
      '"4"' => ->(message) { 5.times { |n| note(message, n, "x" * ((256 << 10) - 2)) } }
    }.each do |name, excess|
      settled = settle { |message| swallow { excess.call(message) } }

      assert_equal ["reject"], settled.map(&:result)
      assert_includes settled.first.reason, name
    end
  end

  def test_bad_arguments_store_nothing
    store = Fairlead::Testing::FakeSteps.new
    message = Fairlead::Testing.deliver("", store)
    ["3655d", "soon", nil].each { |duration| assert_raises(ArgumentError) { message.sleep("nap", duration) } }
    ["2020-01-02T03:04:05", 5, nil].each { |time| assert_raises(ArgumentError) { message.sleep_until("nap", time) } }
    ["", nil, "\xff"].each { |name| assert_raises(ArgumentError) { message.step(name) { flunk } } }
    assert_raises(ArgumentError) { message.step("nap") }

    assert_empty store.read(nil)
    assert_nil message.sleep_until("nap", "2020-01-02T03:04:05Z")
  end

  def test_only_an_advised_snooze_of_zero_is_a_pause
    pauses = [[false, 0, :job], [true, 1, :job], [true, 0, :key], [true, 0, :job]].map do |asks, delay, scope|
      worker = Fairlead::Worker.new("q") { |message| (!asks || message.should_give_way?) && raise(Fairlead::Snooze.new(delay, scope:)) }
      worker.attempt(Fairlead::Testing.message(give_way: true))[:pause]
    end

    assert_equal [nil, nil, nil, "give_way"], pauses
  end

  def test_a_lookup_shows_a_pause
    settled = settle(id: "sleeper", priority: :low) do |message|
      next @ran.concat(@agent.jobs("q", state: "retrying").to_a) unless message.id

      @agent.publish("q", priority: :high)
      message.progress = 1
      message.sleep("nap", "1 hour 30 mins")
    end

    assert_equal ["sleep", 1, true], [@ran.first.paused, @ran.first.progress, settled.first.no_work]
    assert_in_delta Time.now + 5400, @ran.first.paused_until, PATIENCE
  end

  def test_a_sleep_uses_no_attempt_and_no_cost_and_is_no_failure
    settled = settle(cost: 7) do |message|
      note(message, "before")
      3.times { |n| message.sleep("nap #{n}", "365d") }
      note(message, "after")
    end

    assert_equal(([["snooze", nil, 1]] * 3) + [["ack", nil, 1]], settled.map { |one| [one.result, one.cost, one.message.attempt] })
    assert_in_delta 365 * 86_400, settled.first.delay, PATIENCE
    assert_equal ['sleeping in step "nap 0"', %w[before after], []], [settled.first.reason, @ran, @log]
  end

  def test_a_pause_cannot_be_swallowed_or_wrapped
    [-> {}, -> { raise "wrapped" }, -> { raise Fairlead::Reject }].each do |reaction|
      seen = []
      report = ->(_, &job) { seen << swallow(&job).class }
      message = Fairlead::Testing.message(steps: { stored: 1 })
      settlement = Fairlead::Worker.new("q", middleware: [report]) do
        message.cost = 3
        seen << swallow { message.sleep("nap", 60) }.class << swallow { note(message, "new") }.class << swallow { note(message, "stored") }.class
        reaction.call
      end.attempt(message)

      assert_equal [["snooze", 3], [Fairlead::Paused] * 4, [], []], [settlement.values_at(:result, :cost), seen, @ran, @log]
    end
    refute_operator Fairlead::Paused, :<, StandardError
  end

  def test_a_stopping_worker_pauses_only_before_a_new_step
    message = Fairlead::Testing.message(steps: { a: 1 })
    worker = Fairlead::Worker.new("q") { @ran << message.should_give_way? << note(message, "a") << note(message, "b") }
    worker.stop

    assert_equal ["snooze", "0.000000s", nil], worker.attempt(message).values_at(:result, :delay, :cost)
    assert_equal [true, 1], @ran
  end

  def test_a_job_gives_way_once_it_has_stored_a_step
    settled = settle(id: "long", priority: :low) do |message|
      next @ran << "urgent" unless message.id

      @agent.publish("q", priority: :high) && @agent.give_way("q", id: "long") if message.snoozes.zero?
      %w[a b c].each { |name| note(message, name) }
    end

    assert_equal [%w[snooze ack ack], %w[a urgent b c]], [settled.map(&:result), @ran]
  end

  def test_should_give_way_is_remembered_and_does_not_snooze
    worker = Fairlead::Worker.new("q") { |message| @ran << message.should_give_way? << message.should_give_way }
    results = [true, false].map { |give_way| worker.attempt(Fairlead::Testing.message(give_way:))[:result] }

    assert_equal [%w[ack ack], [true, true, false, false]], [results, @ran]
  end

  # Starts a step in another thread. Its block runs once the job has paused.
  def step_under_way(message)
    started = Queue.new
    thread = Thread.new { swallow { message.step("slow") { (started << true) && eventually("a pause") { message.step_run.paused? } && yield } } }
    eventually("the step starts") { !started.empty? || !thread.alive? }
  end

  def test_a_pause_waits_for_the_steps_under_way_and_prints_nothing
    assert_output("", "") do
      settled = settle do |message|
        step_under_way(message) { @ran << "slow" }
        @agent.give_way("q", message.seq)
        Thread.new { %w[a b].each { |name| message.step(name) { nil } } }.join
      end

      assert_equal [%w[snooze ack], ["slow"]], [settled.map(&:result), @ran]
    end
  end

  def test_the_error_of_a_step_under_way_wins_over_a_pause
    message = Fairlead::Testing.message(give_way: true)
    worker = Fairlead::Worker.new("q") { step_under_way(message) { raise "as asked" } && %w[a b].each { |name| note(message, name) } }
    settlement = worker.attempt(message)

    assert_equal "nack", settlement[:result]
    assert_match(/\ARuntimeError: as asked/, settlement[:reason])
  end

  def test_the_error_of_a_step_wins_over_a_later_pause_if_the_handler_raises_it
    settled = settle do |message|
      message.step("flaky") { raise "as asked" }
    ensure
      swallow { message.sleep("nap", 60) }
    end

    assert_equal %w[nack nack], settled.map(&:result)
  end

  def test_an_error_that_the_handler_has_rescued_does_not_win_over_a_pause
    settled = settle { |message| swallow { message.step("optional") { raise "as asked" } } && message.sleep("nap", 60) }

    assert_equal %w[snooze ack], settled.map(&:result)
  end

  def test_the_shortest_of_parallel_sleeps_counts
    store = Fairlead::Testing::FakeSteps.new
    writing = Queue.new
    store.define_singleton_method(:write) { |*call| (writing << true) && eventually("all write") { writing.size == 3 } && super(*call) }
    message = Fairlead::Testing.deliver("", store)
    worker = Fairlead::Worker.new("q") { %w[9h 1h 5h].map { |time| Thread.new { message.sleep(time, time) } }.each(&:join) }

    assert_in_delta 3600, worker.attempt(message)[:delay].to_f, PATIENCE
  end

  def test_a_revoked_job_starts_no_step_and_stores_no_late_one
    settle(id: "late") do |message|
      swallow { message.step("late") { @agent.cancel("q", id: "late") } }
      note(message, "next")
    end
    revoked = Fairlead::Testing.message.tap(&:revoke)

    assert_equal "revoked", assert_raises(Fairlead::Error) { note(revoked, "first") }.code
    assert_equal [[], []], [@ran, @agent.job("q", id: "late").steps]
  end

  def test_lookups_show_steps_and_places
    settle { |message| note(message, "a", [1]) && raise("as asked") }
    %i[low high low].each { |priority| @agent.publish("q", priority:) }

    assert_equal([nil, 1, 0, 2], (1..4).map { |seq| @agent.job("q", seq).place })
    assert_equal([["a", nil], ["a", [1]]], [false, true].map { |payload| @agent.job("q", 1, payload:).steps.first.to_h.values_at(:name, :value) })
    assert_equal [[nil, []]], @agent.jobs("q").map { |job| [job.place, job.steps] }.uniq
  end
end

# Steps while the agent has trouble.
class StepFaultsTest < Minitest::Test
  NONE = MockAgent.answer(200, "")
  STORED = %({"name":"a","at":"2026-01-02T03:04:05Z","value":"stored"}\n)

  def setup
    Fairlead.configuration.logger = Log.new
  end

  def message_of(*answers, give_way_at: nil)
    @mock = MockAgent.new(*answers)
    delivery = { "token" => "t", "attempt" => 1, "give_way_at" => give_way_at&.iso8601 }
    Fairlead::Message.new("", delivery, Fairlead::StepStore.new(@mock.path, delivery))
  end

  def attempt(message) = Fairlead::Worker.new("q") { message.output = message.step("a") { "new" } }.attempt(message)

  def test_an_unavailable_agent_is_asked_again_and_the_first_value_wins
    trouble = [MockAgent.refusal(503, "broker_unavailable"), MockAgent.refusal(504, "outcome_unknown"), ""]

    assert_equal '"first"', attempt(message_of(*trouble, NONE, *trouble, MockAgent.answer(200, '"first"')))[:output]
    assert_equal (["GET /v1/messages/t/steps"] * 4) + (['PUT /v1/messages/t/steps/a "new"'] * 4), @mock.requests
  end

  def test_it_is_asked_only_while_the_job_is_held
    message = message_of(NONE, MockAgent.refusal(503, "broker_unavailable"))
    Thread.new { eventually("two writes") { @mock.requests.size > 2 } && message.revoke("expired") }

    assert_equal "nack", attempt(message)[:result]
  end

  def test_a_read_that_is_cut_off_is_repeated
    whole = MockAgent.answer(200, STORED)

    assert_equal '"stored"', attempt(message_of(whole.delete_suffix(STORED), whole.chop, whole))[:output]
  end

  def test_a_failed_read_fails_the_attempt_without_running_the_step
    {
      MockAgent.refusal(409, "needs_steps") => "needs_steps",
      MockAgent.refusal(500, "internal") => "internal", MockAgent.answer(200, STORED[0, 20]) => "bad_answer",
      MockAgent.answer(200, "{}\n") => "bad_answer", "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n" => "bad_answer"
    }.each do |answer, reason|
      settlement = attempt(message_of(answer))

      assert_equal ["nack", 1], [settlement[:result], @mock.requests.size]
      assert_includes settlement[:reason], reason
    end
  end

  def test_a_refused_write_names_the_step
    {
      [413, "payload_too_large"] => ["reject", nil], [429, "queue_full"] => ["nack", nil], [409, "cancelled"] => %w[nack cancelled]
    }.each do |refusal, want|
      message = message_of(NONE, MockAgent.refusal(*refusal))
      settlement = attempt(message)

      assert_equal want, [settlement[:result], message.revoked_reason]
      assert_includes settlement[:reason], 'step "a"'
    end
  end

  def test_a_job_without_steps_makes_no_request
    [nil, Time.now + 3600].each do |give_way_at|
      message = message_of(NONE, give_way_at:)
      Fairlead::Worker.new("q") { refute_predicate message, :should_give_way? }.call(message)

      assert_empty @mock.requests
    end
  end

  def test_the_leader_is_asked_once_a_second_and_no_answer_means_no
    [MockAgent.answer(200, '{"give_way":false}'), MockAgent.refusal(503, "broker_unavailable"), MockAgent.answer(200, "?"), nil].each do |answer|
      message = message_of(answer, MockAgent.answer(200, '{"give_way":true}'), give_way_at: Time.now - 1)
      answers = [100, 100.9, 101, 200].map { |now| Fairlead::Duration.stub(:now, now) { message.should_give_way? } }

      assert_equal [[false, false, true, true], 2], [answers, @mock.requests.size]
    end
  end

  def test_a_lookup_has_the_estimates
    mock = MockAgent.new(MockAgent.answer(200, '{"state":"waiting","place":0,"expected_at":"2026-01-02T03:04:05Z","at_least":true}'))
    job = Fairlead::Client.new(socket: mock.path).job("q", 1)

    assert_equal [0, Time.utc(2026, 1, 2, 3, 4, 5), true, []], [job.place, job.expected_at, job.at_least, job.steps]
  end
end
# rubocop:enable Lint/RescueException
