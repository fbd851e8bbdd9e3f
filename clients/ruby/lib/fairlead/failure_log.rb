# frozen_string_literal: true

require_relative "pool"

module Fairlead
  # Logs one line for each failed attempt of a worker. Of the jobs that the agent puts off during a queue's unknown_kind_grace, it logs
  # the first of each kind, and counts the rest. It is safe in threads.
  class FailureLog
    INTERVAL = 60.0 # the least seconds between two lines about one such kind, and between two questions about a queue's grace
    ASK_TIMEOUT = 2.0 # seconds after which no answer counts as no grace

    Summary = Struct.new(:repeats, :due)

    def initialize
      @lock = Mutex.new
      @summaries = {} # by queue and kind
      @graces = {} # by queue: a thread that reads the grace, and until when its value counts
    end

    # Logs a settlement if it reports a failure. A revoked job has its line already. +run+ is nil if no agent has delivered the job.
    # It never raises.
    def add(message, settlement, run)
      level, what = wording(message, settlement)
      return if level.nil? || message.revoked? || (run && put_off?(message, settlement, run.path) && counted?(message))

      Fairlead.logger.public_send(level, "#{message} #{what}: #{settlement[:reason]}")
    rescue StandardError
      nil # a broken logger must not keep a job from being settled
    end

    # Logs the counts that are due, or with +all+ every count.
    def flush(all: false)
      now = Duration.now
      counts = @lock.synchronize do
        due = @summaries.select { |_, summary| all || summary.due <= now }
        due.each { |key, summary| summary.repeats.zero? ? @summaries.delete(key) : @summaries[key] = Summary.new(0, now + INTERVAL) }
      end
      counts.each do |(queue, kind), summary|
        Fairlead.logger.warn("#{summary.repeats} more runs of the unknown kind #{kind} in #{queue} were put off") if summary.repeats.positive?
      end
    end

    private

    # Returns the level and the verb of a settlement's line, or nil if it has none.
    def wording(message, settlement)
      case settlement
      in { result: "reject" } then [:error, "becomes a dead letter"]
      in { result: "ack", cause: "error" } then [:warn, "failed, and its job class has handled the error"]
      in { result: "nack", delay: } if message.attempt != message.max_attempts then [:warn, "failed, and is retried after #{delay.to_f} s"]
      in { result: "nack", delay: _ } then [:warn, "has used its last attempt on RetryAfter; use Snooze to wait without using an attempt"]
      in { result: "nack" } then [:error, "failed"]
      else nil
      end
    end

    # Counts a job, unless it is the first of its kind.
    def counted?(message)
      flush
      @lock.synchronize do
        summary = @summaries[[message.queue, message.kind]]
        summary ? summary.repeats += 1 : @summaries[[message.queue, message.kind]] = Summary.new(0, Duration.now + INTERVAL)
        !summary.nil?
      end
    end

    # Whether the failure uses no attempt. The agent does not say so.
    def put_off?(message, settlement, path)
      return false unless settlement[:cause] == "unknown_kind" && !message.kind.to_s.empty?

      queue = message.queue
      reading, = @lock.synchronize do
        known = @graces[queue]
        known && Duration.now < known.last ? known : @graces[queue] = [Thread.new { read_grace(path, queue) }, Duration.now + INTERVAL]
      end
      grace = reading.join(ASK_TIMEOUT)&.value || 0
      grace.positive? && Time.now - message.enqueued_at < grace
    end

    # Returns a queue's grace in seconds, or 0 after an error.
    def read_grace(path, queue)
      text = Pool.for(path).call_once("GET", "#{Address.queue(queue)}?keys=1").json.dig("definition", "unknown_kind_grace")
      Duration.seconds("unknown_kind_grace", text || 0)
    rescue StandardError
      0
    end
  end
end
