# frozen_string_literal: true

require "timeout"
require_relative "support/agent"

# Which calls of a running job are repeated. clients/conformance checks them across the restart of a real agent.
class OutageTest < Minitest::Test
  STORED = "HTTP/1.1 201 X\r\nConnection: close\r\nContent-Length: 10\r\n\r\n{\"seq\":1}\n"
  CALLS = {
    publish: ->(client) { client.publish("q") }, named: ->(client) { client.publish("q", id: "a") },
    active_job: ->(client) { client.publish("q", id: "a", dedup: :none) }, signal: ->(client) { client.signal("q", "go", seq: 1) },
    batch: ->(client) { client.publish_batch("q", [{}]).each { |result| raise result.error if result.error } }
  }.freeze

  def read_head(socket) = socket.gets("\r\n\r\n")

  def read_request(socket)
    head = read_head(socket)
    socket.write("HTTP/1.1 100 Continue\r\n\r\n") if head.include?("Expect:")
    socket.read(head[/Content-Length: (\d+)/, 1].to_i)
  end

  def refuse(socket, status, **error)
    read_head(socket)
    body = JSON.generate(error: { code: "broker_unavailable", message: "as asked", **error })
    socket.write("HTTP/1.1 #{status} X\r\nConnection: close\r\nContent-Length: #{body.bytesize}\r\n\r\n#{body}")
  end

  # The connections to the returned socket meet each of +earlier+, and then the block. The last one gets a stored job.
  def unlucky_agent(*earlier, &mishap)
    server = UNIXServer.new("#{new_folder}/mock.sock")
    Thread.new do
      [*earlier, mishap].each { |serve| server.accept.tap(&serve).close }
      server.accept.tap { |socket| socket.write(STORED) if read_request(socket) }.close
    end
    server.path
  end

  def in_job(path, message = Fairlead::Message.new("", {}), &)
    Fairlead::RunningDelivery.with("token", Fairlead::Outage::Run.new(message, path, Time.now.to_f, Time.now.iso8601), &)
  end

  def repeated(&)
    CALLS.keys.select do |name|
      path = unlucky_agent(&)
      in_job(path) { CALLS[name].call(Fairlead::Client.new(socket: path)) }
    rescue Fairlead::Error
      false
    end
  end

  def test_a_call_without_effect_is_repeated
    assert_equal(CALLS.keys, repeated { |socket| refuse(socket, 503) })
    assert_equal(CALLS.keys, repeated { |socket| socket.sysread(1) })
  end

  def test_only_a_safe_call_is_repeated_after_an_unknown_outcome
    assert_equal(%i[named signal], repeated { |socket| read_request(socket) })
    assert_equal(%i[named signal], repeated { |socket| refuse(socket, 504, code: "outcome_unknown") })
    assert_equal(%i[named signal batch], repeated { |socket| read_head(socket) })
  end

  def test_a_publish_is_only_offered_to_a_draining_agent
    draining = ->(socket) { socket.write(STORED.sub("X\r\n", "X\r\nFairlead-State: draining\r\n")) if read_request(socket) }
    path = unlucky_agent(draining) { |socket| socket.readpartial(4096) }

    assert_equal([1, 1], in_job(path) { Array.new(2) { Fairlead::Client.new(socket: path).publish("q", "row").seq } })
  end

  def test_a_full_store_is_no_outage
    assert_empty(repeated { |socket| refuse(socket, 503, reason: "store_full") })
  end

  def test_nothing_is_repeated_outside_a_job_or_after_its_revocation
    assert_raises(Fairlead::Error) { Fairlead::Client.new(socket: unlucky_agent { |socket| refuse(socket, 503) }).publish("q") }
    message = Fairlead::Message.new("", {})
    path = unlucky_agent do |socket|
      message.revoke
      refuse(socket, 503)
    end
    assert_raises(Fairlead::Error) { in_job(path, message) { Fairlead::Client.new(socket: path).publish("q") } }
  end

  def test_an_unknown_outcome_stays_unknown_while_a_call_waits
    message = Fairlead::Message.new("", {})
    path = unlucky_agent(method(:read_request)) do |socket|
      message.revoke
      refuse(socket, 503)
    end
    error = assert_raises(Fairlead::Error) { in_job(path, message) { Fairlead::Client.new(socket: path).publish("q", id: "a") } }

    assert_equal "outcome_unknown", error.code
  end

  def test_a_timeout_around_a_call_ends_its_wait
    path = "#{new_folder}/absent.sock"

    assert_raises(Timeout::Error) { in_job(path) { Timeout.timeout(0.1) { Fairlead::Client.new(socket: path).publish("q") } } }
  end

  def test_a_wait_in_a_job_keeps_its_timeout
    path = "#{new_folder}/absent.sock"
    waiting = Thread.new { in_job(path) { assert_raises(Fairlead::Error) { Fairlead::Client.new(socket: path).wait("q", 1, timeout: 0) } } }

    assert_equal "no_agent", waiting.join(Fairlead::Outage::MIN_PATIENCE - 1)&.value&.code
  end
end
