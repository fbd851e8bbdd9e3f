# frozen_string_literal: true

# The client as clients/conformance tries it. Its doc.go says what each command does.

require "bigdecimal"
require "fiddle"
require_relative "../lib/fairlead"

$stdout.sync = true
PRINTING = Mutex.new
HANDLED = Queue.new

# Native code that keeps the interpreter lock.
POLL = Fiddle::Function.new(Fiddle::Handle::DEFAULT["poll"], [Fiddle::TYPE_VOIDP, Fiddle::TYPE_LONG, Fiddle::TYPE_INT], Fiddle::TYPE_INT,
                            need_gvl: true)

# An exception whose text cannot be read.
class Unprintable < StandardError
  def message = exit
end

ODDITIES = [
  -> { raise Exception }, # rubocop:disable Lint/RaiseException
  -> { raise Interrupt },
  -> { exit },
  -> { Thread.exit },
  -> { throw :nowhere },
  -> { raise Unprintable },
  -> { raise "\xff".b },
  -> { ODDITIES.last.call }
].freeze

def say(**line)
  PRINTING.synchronize { $stdout.write("#{JSON.generate(line)}\n") }
end

def order_of(message)
  order = message.json
  order.is_a?(Hash) ? order : {}
rescue JSON::ParserError, EncodingError
  {}
end

def around(name)
  lambda do |message, &job|
    loud = order_of(message)["around"]
    say(event: name) if loud
    job.call
  ensure
    say(event: "/#{name}") if loud
  end
end

def report(message, order)
  case order["reports"] || order["report"]
  when "ordinary" then assign(message, output: { at: Time.utc(2026, 1, 2, 3, 4, 5), big: BigDecimal("12345678901234567890") }, cost: 12.5)
  when "impossible" then assign(message, output: Mutex.new, progress: "x" * 2000, cost: -1)
  when "huge" then assign(message, output: "x" * (5 << 20))
  when true then assign(message, progress: "half", output: message.cost, cost: 1000)
  end
end

def assign(message, **reports)
  reports.each { |name, value| message.public_send("#{name}=", value) }
end

def block(milliseconds)
  finish = Fairlead::Duration.now + (milliseconds / 1000.0)
  POLL.call(nil, 0, ((finish - Fairlead::Duration.now) * 1000).ceil.clamp(0..)) while Fairlead::Duration.now < finish
end

def invoice_step
  Integer("the root cause")
rescue ArgumentError
  raise "no invoice #{"x" * 2000}"
end

def fail_as_ordered(message, order)
  case order["fail"]
  when "deep" then invoice_step
  when "reject" then raise Fairlead::Reject, "bad"
  when "later" then raise Fairlead::RetryAfter, order["after_ms"] / 1000.0
  when "snooze"
    first = message.attempt + message.snoozes == 1
    raise Fairlead::Snooze.new(order["after_ms"] / 1000.0, "throttled", scope: order.fetch("scope", :key)) if first
  when "once" then raise "as asked" if message.attempt == 1
  when "error" then raise "as asked"
  end
rescue Fairlead::Verdict
  order["wrap"] ? raise("a step failed") : raise
end

def announce(message)
  fields = %i[seq attempt key priority queue id kind lock lock_limit fence headers content_type]
  say(event: "start", data_base64: [message.data].pack("m0"), **fields.to_h { |name| [name, message.public_send(name)] })
end

def follow_up(queue, bytes)
  return unless bytes

  data = "x" * bytes
  Fairlead.publish(queue, data, delay: "1h")
  Fairlead.publish_batch(queue, [{ data:, delay: "1h" }])
  Fairlead.emit("followed", data)
end

CHILD = { quiet: true }.freeze
CALLS = {
  "publish" => ->(client, message) { client.publish(message.queue, CHILD, kind: "publish", delay: "1h") },
  "named" => ->(client, message) { client.publish(message.queue, CHILD, kind: "named", id: "named", delay: "1h") },
  "batch" => lambda do |client, message|
    client.publish_batch(message.queue, [{ data: CHILD, kind: "batch", delay: "1h" }] * 2).each { |result| raise result.error if result.error }
  end,
  "emit" => ->(client, _) { client.emit("followed", CHILD) },
  "signal" => ->(client, message) { client.signal(message.queue, "go", seq: message.seq) },
  "job" => ->(client, message) { client.job(message.queue, message.seq) },
  "jobs" => ->(client, message) { client.jobs(message.queue, kind: "ended").to_a },
  "wait" => ->(client, message) { client.wait(message.queue, id: "ended") },
  "cancel" => ->(client, message) { client.cancel(message.queue, id: "unwanted") },
  "schedule" => ->(client, message) { client.schedule(message.queue, "leap", cron: "0 0 29 2 *") }
}.freeze

# Calls the agent as clients/conformance/outages_test.go describes.
def make_calls(message, order)
  client = Fairlead::Client.new(socket: order["socket"])
  call = CALLS.fetch(order["call"])
  order.fetch("before", 0).times { call.call(client, message) }
  say(event: "ready", seq: message.seq)
  sleep(0.01) while order["gate"] && !File.exist?(order["gate"])
  say(event: "calling", seq: message.seq)
  order.fetch("times", 1).times { call.call(client, message) }
end

# Prints the failures in the client's log.
module Hook
  def self.info(_text) = nil
  def self.error(text) = warn(text)

  def self.warn(text)
    seq, key = text.match(/\Ajob (\d+) of .*?key "(.*?)"/)&.captures
    say(event: "failed", seq: seq.to_i, key:, error: text) if seq
  end
end

def work_as_ordered(message, order)
  make_calls(message, order) if order["call"]
  follow_up(message.queue, order["follow_up"])
  block(order["busy_ms"]) if order["busy_ms"]
  ODDITIES[order["odd"] % ODDITIES.size].call if order["odd"]
  report(message, order)
  sleep while order["hang"]
  return unless message.wait_for_revocation(order.fetch("ms", 0) / 1000.0)

  say(event: "revoked", seq: message.seq)
  sleep(order.fetch("cleanup_ms", 0) / 1000.0)
end

def wait_to_give_way(message)
  sleep(0.01) until message.should_give_way?
end

def step_value(message, entry)
  say(event: "step", seq: message.seq, id: entry["name"])
  sleep(entry.fetch("ms", 0) / 1000.0)
  wait_to_give_way(message) if entry["wait"] && message.attempt + message.snoozes == 1
  raise "as asked" if entry["fail"] && message.attempt == 1

  message.step("inner") { nil } if entry["nested"]
  return "x" * entry["bytes"] if entry["bytes"]

  entry["time"] ? Time.now : entry["value"]
end

def run_branches(message, entry)
  ended = Queue.new
  threads = (entry["all"] || entry["race"]).map do |entries|
    Thread.new do
      entries.each { |one| run_step(message, one) }
    ensure
      ended << Thread.current
    end
  end
  threads.index((entry["race"] ? [ended.pop] : threads).each(&:join).first)
end

def run_unnamed(message, entry)
  sleep(entry.fetch("plain_ms", 0) / 1000.0)
  message.progress = entry["progress"] if entry["progress"]
  first = run_branches(message, entry) if entry["all"] || entry["race"]
  return (first if entry["winner"]) unless entry["checkpoint"]

  wait_to_give_way(message)
  raise Fairlead::Snooze, 0
end

def sleep_as_ordered(message, entry)
  return message.sleep_until(entry["name"], Time.iso8601(entry["until"])) if entry["until"]

  message.sleep(entry["name"], ((message.snoozes.positive? && entry["then_ms"]) || entry["sleep_ms"]) / 1000.0)
end

def signal_as_ordered(message, entry)
  return message.wait_for(entry["name"], timeout: entry["timeout_ms"] / 1000.0) if entry["timeout_ms"]

  Fairlead.signal(message.queue, entry["name"], entry["value"], id: entry["to"], key: message.key).duplicate
end

def run_step(message, entry)
  return run_unnamed(message, entry) unless entry["name"]
  return sleep_as_ordered(message, entry) if entry["sleep_ms"] || entry["until"]
  return signal_as_ordered(message, entry) if entry["timeout_ms"] || entry["to"]

  result = message.step(entry["name"], cost: entry["cost"], used: entry["used"] && :to_f.to_proc) { step_value(message, entry) }
  entry["time"] ? result.is_a?(String) : result
rescue Exception # rubocop:disable Lint/RescueException
  raise unless entry["swallow"]
end

def handle(message)
  order = order_of(message)
  inherited = Thread.current.thread_variable_get(:tenant) || Thread.current[:tenant]
  Thread.current[:tenant] = Thread.current.thread_variable_set(:tenant, message.key) if order["remember"]
  announce(message) unless order["quiet"]
  message.output = order["steps"].map { |entry| run_step(message, entry) } if order["steps"]
  work_as_ordered(message, order)
  Process.kill("KILL", Process.pid) if order["crash"]
  fail_as_ordered(message, order)
  HANDLED << true
  return if order["quiet"]

  say(event: "end", seq: message.seq, revoked: message.revoked?, key: message.key, inherited:, remembered: Thread.current[:tenant])
end

def publish(queue)
  $stdin.each_line do |line|
    order = JSON.parse(line, symbolize_names: true)
    data = order[:data_base64].to_s.unpack1("m")
    done = Fairlead.publish(queue, data, delay: order[:delay_ms]&.fdiv(1000), **order.except(:data_base64, :delay_ms))
    say(seq: done.seq, duplicate: done.duplicate)
  rescue Fairlead::Error => e
    say(error: e.code)
  end
end

def follow(queue)
  first = { data: { report: true, ms: 300 }, key: "a&b", id: "first", cost: 7, timeout: "1m" }
  Fairlead.publish_batch(queue, [first, { key: "a&b", id: "second", delay: 3600 }])
  Fairlead.cancel(queue, id: "second", key: "a&b")
  job = Fairlead.wait(queue, id: "first", key: "a&b")
  puts [job.state, Fairlead.wait(queue, id: "second", key: "a&b").state, job.output].join(" ")
end

def crowd(where, callers)
  queue, first = where.split(":")
  waits = Array.new(callers) { |n| Thread.new((first.to_i + n).to_s) { |id| Fairlead.wait(queue, id:).output == id } }
  Fairlead.wait(queue, id: first, timeout: 2)
  say(event: "waiting")
  say(event: "stopped", handled: waits.count(&:value))
end

def add_locked(queue, lock)
  Fairlead.publish_batch(queue, [{ lock:, lock_limit: 2 }])
  Fairlead.schedule(queue, "tick", every: 1, dedup: :unfinished, lock:, lock_limit: 3)
end

def withdraw(queue, id)
  Fairlead.publish(queue, id:)
  Fairlead.cancel(queue, id:)
  puts Fairlead.job(queue, id:).state
end

def keys_found
  yield.map { |job| job.key.to_s.empty? ? "-" : job.key }.sort.join(",").sub(/\A\z/, "none")
rescue Fairlead::Error => e
  e.code == "unknown_job" && e.message.scan("without a tenant").one? ? "unknown" : e.message
end

def find(queue, id)
  %i[job wait jobs].each do |call|
    found = [{}, { key: nil }, { key: Fairlead::ANY_TENANT }].map do |key|
      keys_found { Fairlead.public_send(call, queue, id:, **key).then { |result| call == :jobs ? result.to_a : [result] } }
    end
    puts [call, *found].join(" ")
  end
end

def list(queue) = Fairlead.jobs(queue).each { |job| puts job.state }

def list_locks(queue)
  Fairlead.jobs(queue).each { |job| puts "#{job.lock} #{job.lock_limit} #{job.held_back.to_h.fetch("holder", 0)}" }
end

def run_workers(workers, _concurrency) = Fairlead.run(*workers)

def work(name, concurrency)
  Fairlead.configuration.logger = Hook if ENV.key?("FAIRLEAD_TEST_HOOK")
  options = { concurrency:, abandon_after: 1, middleware: [around("outer"), around("inner")] }
  options[:prefetch] = Integer(ENV.fetch("FAIRLEAD_TEST_PREFETCH", "0"))
  kinds = ENV.fetch("FAIRLEAD_TEST_KINDS", nil)&.dup&.force_encoding(Encoding::UTF_8)&.split(",")
  handlers = kinds&.to_h { |kind| [kind, ->(message) { message.output = kind }] }
  block = method(:handle) unless handlers
  run_workers(name.split("+").map { |capsule| Fairlead::Worker.new(capsule, handlers, **options, &block) }, concurrency)
  say(event: "stopped", handled: HANDLED.size)
end

def main(command, name, *rest)
  case command
  when "publish" then publish(name)
  when "list" then list(name)
  when "kind" then Fairlead.jobs(name, kind: rest.first).each { |job| puts job.kind }
  when "lock" then add_locked(name, rest.first)
  when "locks" then list_locks(name)
  when "find" then find(name, rest.first)
  when "withdraw" then rest.each { |id| withdraw(name, id) }
  when "crowd" then crowd(name, rest.first.to_i)
  when "follow" then follow(name)
  else work(name, rest.first.to_i)
  end
end

$stdin.set_encoding(Encoding::UTF_8)
main(*ARGV.map { |argument| argument.dup.force_encoding(Encoding::UTF_8) }) if $PROGRAM_NAME == __FILE__
