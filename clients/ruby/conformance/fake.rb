# frozen_string_literal: true

# Runs a FakeAgent for clients/conformance until it is killed. The argument is the limit of attempts.
#
# Ruby's fake has no socket, so this program gives it one. The cases publish and look up jobs over HTTP, and relay.rb sends the
# commands of worker.rb.

require "stringio"
require "uri"
require_relative "worker"
require_relative "../lib/fairlead/testing"

# One command of worker.rb. It overrides the functions with which that program prints and runs its workers.
class RelayedCommand
  def initialize(relay)
    @relay = relay
  end

  def run(input, *arguments)
    $stdin = StringIO.new(input)
    main(*arguments)
    tell("done")
  end

  %i[info warn error].each { |level| define_method(level) { |text| tell("stderr", text.scrub) } }

  private

  def puts(text) = tell("stdout", text)
  def say(**line) = puts(JSON.generate(line))
  def tell(*event) = PRINTING.synchronize { @relay.puts(JSON.generate(event)) }

  # Works until the relay gets SIGTERM or ends.
  def run_workers(workers, concurrency)
    HANDLED.clear
    Fairlead.configuration.logger = self
    threads = Array.new(concurrency) { Thread.new { poll(workers) } }
    @relay.wait_readable
    workers.each(&:stop)
    threads.each(&:join)
  end

  def poll(workers)
    until workers.any?(&:stopping?)
      Fairlead.client.work(*workers)
      sleep(0.01)
    end
  end
end

# Translates one HTTP request to a call of the fake.
class Exchange
  def initialize(socket)
    @socket = socket
  end

  def serve(target)
    lines = @socket.gets("\r\n\r\n").split("\r\n")
    headers = lines.to_h { |line| line.split(": ", 2) }.transform_keys(&:downcase)
    respond(200, call(URI(target), headers, @socket.read(headers["content-length"].to_i)))
  rescue Fairlead::Error => e
    respond(e.status, { error: { code: e.code, message: e.message } })
  end

  private

  def call(url, headers, body)
    case url.path.split("/").drop(3)
    in [queue, "messages"] then Fairlead.publish(queue, body, **options(headers))
    in [queue, "jobs", seq] then Fairlead.job(queue, seq)
    in [queue, "jobs"] then { jobs: Fairlead.jobs(queue, **URI.decode_www_form(url.query.to_s).to_h.transform_keys(&:to_sym)).to_a }
    end
  end

  def options(headers)
    Fairlead::Draft::OPTIONS.keys.to_h { |name| [name, headers["fairlead-#{name}"]] }
  end

  def respond(status, value)
    body = JSON.generate(plain(value))
    @socket.write("HTTP/1.1 #{status} \r\nConnection: close\r\nContent-Length: #{body.bytesize}\r\n\r\n#{body}")
  end

  def plain(value)
    case value
    when Struct then plain(value.to_h.compact)
    when Hash then value.transform_values { |member| plain(member) }
    when Array then value.map { |member| plain(member) }
    when Time then value.iso8601(9)
    else value
    end
  end
end

Fairlead::Testing.fake(levels: %w[high low], max_attempts: ARGV.first.to_i) do
  server = UNIXServer.new(File.join(ENV.fetch("TMPDIR"), "agent.sock"))
  puts server.path
  loop do
    Thread.new(server.accept) do |socket|
      verb, rest = socket.gets.split(" ", 2)
      verb == "RUN" ? RelayedCommand.new(socket).run(*JSON.parse(rest)) : Exchange.new(socket).serve(rest.split.first)
    ensure
      socket.close
    end
  end
end
