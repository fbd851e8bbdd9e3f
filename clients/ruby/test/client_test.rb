# frozen_string_literal: true

require "timeout"
require_relative "support/agent"
require_relative "../lib/fairlead/testing"

Fairlead.configuration.logger = Log.new
QUEUE = {
  priority_levels: %w[high medium low], fair_share: true, history: "1h", app_cancel: true, retry: { max_attempts: 2, backoff: ["1ms"] },
  limits: { max_schedules_per_key: 5 }
}.freeze
AGENT = Agent.new(**%i[options ids forms payloads verdicts refusals limit batch waits forks].to_h { |name| [name, QUEUE] })

# What holds for the real agent must hold for the fake.
module Promises
  def test_options_reach_the_handler
    options = { key: 42.0, priority: :low, id: "é 1", kind: "Mail", cost: 7, headers: { "X-Region" => "eu", gone: nil }, plan: nil, ttl: 3600 }
    published = client.publish("options", { "order" => 17 }, **options)
    seen = nil
    work("options", published.seq) { |message| (seen = message).output = { at: Time.utc(2026, 1, 2), tags: %i[a], ratio: Float::NAN } }

    assert_equal [{ "order" => 17 }, "42", 2, "é 1", "Mail", 7], [seen.json, seen.key, seen.priority, seen.id, seen.kind, seen.cost]
    assert_equal [{ "x-region" => "eu" }, "application/json"], [seen.headers, seen.content_type]
    assert_equal({ "at" => "2026-01-02T00:00:00.000000Z", "tags" => ["a"], "ratio" => nil }, client.job("options", id: "é 1", key: 42).output)
  end

  def test_schedules
    client.schedule("ids", "a/b", "old", key: 42, every: 3600)
    client.schedule("ids", "a/b", { n: 1 }, key: 42, cron: "0 8 1 1 *", timezone: "Europe/Berlin", kind: "report", dedup: :unfinished)
    listed = client.schedules("ids", key: 42).map { |one| one.to_h.values_at(:name, :key, :cron, :timezone, :every, :kind, :dedup, :last_error) }

    assert_equal [["a/b", "42", "0 8 1 1 *", "Europe/Berlin", nil, "report", "unfinished", nil]], listed
    assert_empty client.schedules("ids", key: nil).to_a
    assert_equal "bad_request", assert_raises(Fairlead::Error) { client.schedule("ids", "s", every: "1h", id: "x") }.code
    assert_equal([false, true, false], [nil, 42, 42].map { |key| client.unschedule("ids", "a/b", key:) })
    assert_empty client.schedules("ids").to_a
  end

  def test_emit
    emitted = client.emit("orders.created", { order: 17 }, key: "acme", id: 17)

    assert_predicate emitted.seq, :positive?
    refute emitted.duplicate
    assert_equal "invalid_header", assert_raises(Fairlead::Error) { client.emit("orders.created", delay: 1) }.code
  end

  def test_ids
    duplicates = [{}, {}, { key: "other" }, { dedup: :none }].map { |options| client.publish("ids", id: "a", **options).duplicate }

    assert_equal [false, true, false, false], duplicates
    assert client.cancel("ids", id: "a", key: "other")
    refute client.cancel("ids", id: "a", key: "other")
    assert_equal ["other"], client.jobs("ids", state: "cancelled").map(&:key)
  end

  def test_a_delayed_job_shares_its_id_unless_dedup_is_given
    duplicate = ->(id) { ->(options) { client.publish("forms", id:, **options).duplicate } }

    assert_equal [false, false, true], [{}, { delay: "1h" }, { at: Time.now + 3600 }].map(&duplicate["a"])
    assert_equal [false, true], [{}, { delay: "1h", dedup: :window }].map(&duplicate["b"])
  end

  def test_payloads_and_purge
    seq = client.publish("payloads", "\xff".b, headers: { a: 1 }).seq
    client.publish("payloads", "text")

    assert_nil client.job("payloads", seq).data
    assert_equal ["\xff".b, { "a" => "1" }], client.job("payloads", seq, payload: true).to_h.values_at(:data, :headers)
    assert_equal ["text", "\xff".b], client.jobs("payloads", payload: true).map(&:data).sort
    assert_equal 2, client.purge("payloads")
  end

  def test_verdicts
    seqs = %w[fail reject snooze].map { |order| client.publish("verdicts", order).seq }
    work("verdicts", *seqs) do |message|
      raise Fairlead::Reject, "bad" if message.data == "reject"
      raise "boom" if message.data == "fail"
      raise Fairlead::Snooze, 0.001 if message.snoozes < 3
    end
    jobs = seqs.map { |seq| client.job("verdicts", seq) }

    assert_equal([["dead", 2], ["dead", 1], ["done", 1]], jobs.map { |job| [job.state, job.attempt] })
    assert_match(/\ARuntimeError: boom\n  .*client_test.rb/, jobs.first.attempts.last.error)
  end

  def test_a_time_limit_revokes_and_fails
    skip "takes long; set LONG_TESTS=1 to run it" unless ENV["LONG_TESTS"]

    seq = client.publish("limit", timeout: 3).seq
    reasons = []
    work("limit", seq) { |message| reasons << (message.wait_for_revocation(PATIENCE) && message.revoked_reason) }

    assert_equal [%w[timeout timeout], "dead"], [reasons, client.job("limit", seq).state]
  end

  def test_refusals
    assert_equal "priority_out_of_range", assert_raises(Fairlead::Error) { client.publish("refusals", priority: 3) }.code
    assert_equal "bad_request", assert_raises(Fairlead::Error) { client.publish("refusals", id: 1, dedup: :never) }.code
    assert_equal "unknown_job", assert_raises(Fairlead::Error) { client.job("refusals", id: "nobody") }.code
    { { key: {} } => "key", { prio: 1 } => "no option prio", { delay: [] } => "delay", { headers: { "a b" => 1 } } => "header",
      { id: "\xff" } => "UTF-8", { at: :noon } => "at" }.each do |options, cause|
      assert_includes assert_raises(ArgumentError) { client.publish("refusals", **options) }.message, cause
    end
    assert_includes assert_raises(ArgumentError) { client.publish_batch("refusals", [{}, "text"]) }.message, "messages[1]"
    assert_empty client.jobs("refusals").to_a
  end
end

class FakeTest < Minitest::Test
  include Promises

  def client = @client ||= Fairlead::Testing::FakeAgent.new(max_attempts: 2)
  def work(queue, *, &) = client.work(Fairlead::Worker.new(queue, &))

  def test_it_stands_in_for_the_client
    real = Fairlead.client
    Fairlead::Testing.fake do |agent|
      %w[low high].each { |level| Fairlead.publish("q", level, priority: level, delay: "1m") }
      agent.work(Fairlead::Worker.new("q") { |message| raise Fairlead::RetryAfter, 5 if message.data == "low" && message.attempt == 1 })

      assert_equal([["high", "ack", nil], ["low", "nack", 5.0], ["low", "ack", nil]], agent.settled.map { |s| [s.message.data, s.result, s.delay] })
      assert_equal({ priority: "low", delay: "1m" }, agent.published.first)
    end
    assert_same real, Fairlead.client
  end

  def test_a_message_for_a_handler_refuses_bad_reports
    message = Fairlead::Testing.message({ "a" => 1 }, key: "acme")

    assert_equal [{ "a" => 1 }, "acme"], [message.json, message.key]
    assert_raises(ArgumentError) { message.progress = "x" * 2000 }
    assert_raises(ArgumentError) { message.cost = -1 }
  end
end

class ClientTest < Minitest::Test
  include Promises

  def client = AGENT.client

  def work(queue, *seqs, &)
    working(Fairlead::Worker.new(queue, socket: AGENT.socket, helper: false, &)) do
      seqs.each { |seq| assert_predicate client.wait(queue, seq, timeout: PATIENCE), :ended? }
    end
  end

  # The long refusals fill the socket's buffer while the request is still being written.
  def test_a_batch_keeps_its_order_and_fails_line_by_line
    results = client.publish_batch("batch", Array.new(2100) { |n| { data: "x" * 1000, priority: n % 10 == 9 ? 0 : "l" * 300 } })
    stored = results.each_index.reject { |index| results[index].error }

    assert_equal 9.step(2099, 10).to_a, stored
    assert_equal results.filter_map(&:seq).sort, client.jobs("batch").map(&:seq).sort
  end

  def test_an_interrupted_call_leaves_its_answer_to_nobody
    first, second = Array.new(2) { client.publish("waits").seq }
    assert_raises(Timeout::Error) { Timeout.timeout(0.3) { client.wait("waits", first) } }
    client.cancel("waits", first)

    assert_equal [second, "waiting"], client.job("waits", second).to_h.values_at(:seq, :state)
  end

  def test_forks_and_threads_get_their_own_answers
    client.publish("forks")
    check = ->(name) { 50.times.all? { client.publish("forks", key: name).key == name } }
    children = %w[a b].map { |name| fork { exit!(check.call(name)) } }
    threads = %w[c d].map { |name| Thread.new { check.call(name) } }

    assert_equal [true] * 4, threads.map(&:value) + children.map { |pid| Process.wait2(pid).last.success? }
  end

  def test_errors_name_the_cure
    absent = assert_raises(Fairlead::Error) { Fairlead::Client.new(socket: "#{new_folder}/none.sock").publish("q") }

    assert_match(/\Ano_agent: .*none.sock.*fairlead run --dev.*FAIRLEAD_SOCKET/, absent.message)
    assert_equal "unknown_queue", assert_raises(Fairlead::Error) { client.publish_batch("a/b", [{}]) }.code
    assert_equal "payload_too_large", assert_raises(Fairlead::Error) { client.publish("batch", "x" * (8 << 20)) }.code
    assert_includes assert_raises(ArgumentError) { client.publish("batch", id: "a\r\nb") }.message, "line break"
    assert_includes assert_raises(ArgumentError) { Fairlead::Client.new(socket: "unix://tmp/a.sock") }.message, "three slashes"
    assert_equal "unknown_capsule", assert_raises(Fairlead::Error) { Fairlead.work("none", socket: AGENT.socket) { flunk } }.code
  end
end

class FailureTest < Minitest::Test
  def test_a_reason_keeps_the_apps_frames_and_the_root_cause
    error = (1..9).reduce(nil) do |cause, n|
      raise RuntimeError, "level #{n} #{"é" * 900}", [*["/gems/rack/lib/rack.rb:1"] * 300, "app/step#{n}.rb:1"], cause:
    rescue RuntimeError => e
      e
    end
    reason = Fairlead::Failure.describe(error)

    assert_operator reason.bytesize, :<=, 4096
    assert_predicate reason, :valid_encoding?
    assert_equal %w[step9 step8 step7 step6 step1], reason.scan(/step\d/)
  end
end
