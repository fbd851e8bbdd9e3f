# frozen_string_literal: true

require_relative "support/program"
require_relative "../lib/fairlead"

# Stops both clocks for a thread that has set its own time.
module FakeClock
  def clock_gettime(...) = Thread.current[:fake_time] || super
end
Process.singleton_class.prepend(FakeClock)

# The rules of prefetching, without an agent or threads. The worker has four handlers, and may hold two jobs for each.
class BufferTest < Minitest::Test
  Engine = Fairlead::Engine

  def setup
    Thread.current[:fake_time] = 1000.0
    @events = []
    @settled = []
    @state = Engine::State.new(Engine::Settings.new(concurrency: 4, prefetch: 2, slots: true), @events, @settled.method(:push))
    @buffer = @state.buffer
    @state.session = "s1"
    @quick = 100
    invite("all")
  end

  def teardown = Thread.current[:fake_time] = nil
  def invite(invitation, session = @state.session) = @buffer.note_invitation(invitation, session)
  def time_in(seconds) = Time.at(Fairlead::Duration.now + seconds).utc.iso8601(6)
  def started = @events.select { |name,| name == :deliver }.flat_map { |_, frames| frames.map { |meta,| meta["seq"] } }.select { |seq| seq < 100 }
  def given_back = @settled.map { |settlement| settlement[:token].to_i }
  def held = @state.held.keys.map(&:to_i)

  def pass(seconds)
    Thread.current[:fake_time] += seconds
    @state.change { @buffer.give_back_overdue }
  end

  # +jobs+ has the sequences, or a hash with the further fields of each.
  def deliver(jobs, extra: 8, session: @state.session, revoked: {})
    frames = jobs.map do |seq, fields|
      meta = { token: seq.to_s, seq:, queue: "q", key: "a", priority: 1, deadline: time_in(30), **fields.to_h }
      [meta.transform_keys(&:to_s), ""]
    end
    @state.take(Engine::Pulls::Pull.new(jobs: frames, session:, extra:, revoked:))
  end

  def finish(*seqs, result: "ack")
    seqs.each { |seq| @state.change { @buffer.ended(@state.held.delete(seq.to_s), { result: }) } }
  end

  def run_quick_jobs(count)
    count.times do
      deliver([@quick += 1], extra: 0)
      finish(@quick)
    end
  end

  def lose_session
    @state.change do
      @state.session = nil
      @buffer.session_ended
      @state.session = "s2"
    end
  end

  def test_the_allowance_is_the_number_of_recent_ends_from_the_concurrency_up_to_the_option
    assert_equal [0, 0, 0, 4, 5, 6, 7, 8, 8, 8], (Array.new(10) { run_quick_jobs(1) && @state.allowance })
  end

  def test_while_short_jobs_wait_a_pull_asks_for_several
    deliver([*1..6])

    assert_equal [2, 0], ([12, 11].map { |allowance| @buffer.least(allowance) })
    assert_equal [nil, 2], ([1, 2].map { |free| @state.pulls.wanted("s1", free, 2) })
  end

  def test_an_overdue_job_does_not_start_even_if_the_alarm_is_late
    deliver([*1..5])
    Thread.current[:fake_time] += 0.3
    finish(1)

    assert_equal [[1, 2, 3, 4], [5]], [started, given_back]
  end

  def test_an_end_counts_for_100_ms
    run_quick_jobs(2)
    pass(0.05)
    run_quick_jobs(4)

    assert_equal [6, 4, 0], ([0.049, 0.002, 0.05].map { |seconds| pass(seconds).then { @state.allowance } })
  end

  def test_only_the_latest_response_of_the_open_session_invites
    run_quick_jobs(4)
    responses = [[nil, "s1"], %w[all s0], %w[keep_one s1], [nil, "s0"], %w[later s1]]

    assert_equal [0, 0, 4, 4, 0], (responses.map { |response| invite(*response).then { @state.allowance } })
    invite("all")
    lose_session

    assert_equal 0, @state.allowance
  end

  def test_the_extra_slots_cover_the_waiting_jobs
    deliver(1..9)

    assert_equal [5, 5, 8], ([0, 4, 8].map { |allowance| @buffer.extra_slots(allowance) })
  end

  def assert_paused_for_a_second
    assert_equal [0, 4], ([0.89, 0.12].map { |seconds| pass(seconds).then { run_quick_jobs(4) && @state.allowance } })
  end

  def test_a_job_with_a_lock_ends_the_allowance_for_a_second
    deliver({ 1 => { lock: "account" } })

    assert_equal [1], started
    assert_paused_for_a_second
  end

  def test_a_job_goes_back_after_200_ms_and_ends_the_allowance_for_a_second
    deliver(1..5)
    pass(0.199)

    assert_empty @settled
    pass(0.002)

    assert_equal [{ token: "5", result: "unstarted" }], @settled
    finish(1)

    assert_equal [1, 2, 3, 4], started
    assert_paused_for_a_second
  end

  def test_a_job_goes_back_after_a_twentieth_of_its_time_limit
    deliver(1..4)
    deliver({ 5 => { timeout_at: time_in(60) }, 6 => { timeout_at: time_in(1) } })

    assert_equal [[], [6], [6], [6, 5]], ([0.049, 0.002, 0.148, 0.002].map { |seconds| pass(seconds).then { given_back } })
  end

  def test_a_time_limit_counts_from_the_delivery
    deliver(1..4)
    deliver({ 5 => { timeout_at: time_in(10) } })
    pass(0.15)
    finish(1)

    assert_equal [1, 2, 3, 4, 5], started
    assert_in_delta 1010.0, @state.held["5"].limit
    assert_in_delta 1000.0, @events.last.last
  end

  def test_jobs_start_within_the_oldest_ones_queue_by_level_then_tenant_then_age
    deliver(1..4)
    deliver({ 5 => {}, 6 => { queue: "other", priority: 0, key: "c" }, 7 => { key: "b" }, 8 => { priority: 0 }, 9 => { key: "b" }, 10 => {} })
    finish(1, 2, 8, 7, 5, 6)

    assert_equal [8, 7, 5, 6, 9, 10], started.drop(4)
  end

  def test_the_search_for_the_next_job_never_ends_too_early
    random = Random.new(1)
    deliver(1..4)
    running = (1..4).to_h { |seq| [seq, "a"] }
    waiting = (5..99).to_h { |seq| [seq, { queue: %w[q r].sample(random:), key: [*"a".."f"].sample(random:), priority: random.rand(3) }] }
    deliver(waiting)
    expected = Array.new(waiting.size) do
      finish(running.keys.sample(random:).tap { |seq| running.delete(seq) })
      plain_choice(waiting, running.values).tap { |seq| running[seq] = waiting.delete(seq)[:key] }
    end

    assert_equal expected, started.drop(4)
  end

  def plain_choice(waiting, running_keys)
    queue = waiting.values.first[:queue]
    waiting.select { |_, job| job[:queue] == queue }.min_by { |seq, job| [job[:priority], running_keys.include?(job[:key]) ? 1 : 0, seq] }.first
  end

  def test_the_last_handler_is_kept_from_prefetched_jobs_even_after_the_invitation_has_ended
    invite("keep_one")
    invite(nil)
    deliver(1..5)

    assert_equal [1, 2, 3], started
    deliver([6], extra: 0)

    assert_equal [1, 2, 3, 6], started
  end

  def test_a_revoked_job_goes_back_once_and_never_starts
    deliver(1..6)
    2.times { @state.revoke("5", "cancelled") }
    finish(1, 2)

    assert_equal [[1, 2, 3, 4, 6], [5]], [started, given_back]
    assert_equal [:deliver], @events.map(&:first).uniq
  end

  def test_a_revocation_that_overtakes_its_job_gives_it_back
    deliver(1..2, revoked: { "1" => "cancelled" })

    assert_equal [[2], [1]], [started, given_back]
  end

  def test_a_running_job_is_revoked_as_usual
    deliver(1..5)
    @state.revoke("1", "cancelled")

    assert_equal [[:revoke, "1", "cancelled"], []], [@events.last, given_back]
  end

  def test_a_stop_gives_back_the_waiting_jobs_and_starts_no_prefetched_one
    deliver(1..5)
    @state.stop

    assert_equal [5], given_back
    finish(1, 2)
    deliver([6])
    deliver([7], extra: 0)

    assert_equal [[1, 2, 3, 4, 7], [5, 6]], [started, given_back]
  end

  def test_the_crew_learns_which_jobs_are_prefetched
    deliver([1])
    deliver([2], extra: 0)

    assert_equal [true, nil], (@events.map { |_, frames| frames.dig(0, 0, "prefetched") })
  end

  def test_a_job_that_the_crew_gives_back_is_not_a_finished_one
    deliver(1..4)
    finish(1, 2, 3)
    finish(4, result: "unstarted")

    assert_equal 0, @state.allowance
  end

  def test_the_end_of_a_session_forgets_waiting_jobs_unsent_results_and_late_jobs
    deliver(1..6)
    @state.revoke("5", "cancelled")
    ack = { token: "1", result: "ack" }

    assert_equal [*@settled, ack], @state.sendable([*@settled, ack])
    lose_session
    deliver([7], session: "s1", extra: 0)
    finish(4)
    deliver([8], session: "s1")

    assert_equal [ack], @state.sendable([*@settled, ack])
    assert_equal [[1, 2, 3, 4], [5], [1, 2, 3]], [started, given_back, held]
    assert_empty @state.confirm(@settled, ["ok"])
  end

  def test_a_session_without_an_invitation_gets_no_job_back
    lose_session
    @state.stop
    deliver(1..2, extra: 0, revoked: { "1" => "cancelled" })

    assert_equal [[1, 2], [], [:revoke, "1", "cancelled"]], [started, given_back, @events.last]
  end

  def test_a_result_is_repeated_only_for_an_unavailable_agent
    deliver(1..8)
    pass(0.3)

    assert_equal [{ token: "6", result: "unstarted" }], @state.confirm(@settled, %w[ok unavailable invalid bad_request])
    assert_equal [[1, 2, 3, 4, 6], [:deliver]], [held, @events.map(&:first).uniq]
  end
end
