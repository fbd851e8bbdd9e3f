# frozen_string_literal: true

require "monitor"
require_relative "duration"
require_relative "failure"
require_relative "report"
require_relative "step_cost"
require_relative "steps"

module Fairlead
  # A job in the hands of a handler.
  class Message
    # The payload, byte for byte: UTF-8 if it is valid as that, else binary.
    attr_reader :data

    # The job's result. It is stored when the handler returns, if the queue has a history.
    attr_accessor :output

    # What the publisher declared that the job would use, or what the handler has corrected it to.
    attr_reader :cost

    attr_reader :progress

    # The latest progress as JSON, for the worker.
    attr_reader :progress_json

    # "timeout", "cancelled", "expired" or "lease_lost"; nil until the job is revoked.
    attr_reader :revoked_reason

    # The Steps of this run, for the worker and the adapters, or nil if the message has no store for them.
    attr_reader :step_run

    # For the adapters: the description of an error that a framework has handled. The job's ack then counts as a failure.
    attr_accessor :handled_failure

    # For the fake agent: the text of the Reject or the RetryAfter that has ended this run, without the causes that are stored below it.
    attr_accessor :verdict_text

    # +store+ keeps the job's steps. The block gets each progress as JSON. Without one, as in a test, a report that cannot be sent raises
    # ArgumentError.
    def initialize(data, delivery, store = nil, &on_progress)
      @data = data.dup.force_encoding(Encoding::UTF_8)
      @data.force_encoding(Encoding::BINARY) unless @data.valid_encoding?
      @delivery = delivery
      @on_progress = on_progress
      @cost = delivery.fetch("cost", 1)
      @cost_corrected = false
      @warned = []
      @lock = Monitor.new
      @revocation = @lock.new_cond
      @step_run = store && Steps.new(self, store)
    end

    def queue = @delivery["queue"]
    def seq = @delivery["seq"]
    def key = @delivery["key"]
    def priority = @delivery["priority"]
    def id = @delivery["id"]
    def kind = @delivery["kind"]
    def lock = @delivery["lock"]
    def lock_limit = lock && (@delivery["lock_limit"] || 1)
    def headers = @delivery["headers"]
    def content_type = @delivery["content_type"]
    def attempt = @delivery["attempt"]
    def max_attempts = @delivery.fetch("max_attempts", 0)
    def snoozes = @delivery.fetch("snoozes", 0)
    def dead_retry? = @delivery.fetch("dead_retry", false)
    def token = @delivery["token"]
    def fence = @delivery["fence"]
    def enqueued_at = Time.iso8601(@delivery["enqueued_at"])
    def timeout_at = @delivery["timeout_at"] && Time.iso8601(@delivery["timeout_at"])
    def give_way_at = @delivery["give_way_at"] && Time.iso8601(@delivery["give_way_at"])
    def cost_corrected? = @cost_corrected

    # Returns the payload, parsed. The options are those of JSON.parse. Its error never quotes the payload, which may be a secret.
    def json(**options)
      JSON.parse(data, **options)
    rescue JSON::NestingError
      raise
    rescue JSON::ParserError => e
      raise JSON::ParserError, "the payload is not JSON#{Failure.position_in(data, e)}", cause: nil
    end

    # Sets what this attempt has really used. A fraction is rounded up.
    def cost=(used)
      @cost = Report.cost(used)
      @cost_corrected = true
    rescue ArgumentError => e
      ignore(:cost, e)
    end

    # Takes any value of up to 1 KiB as JSON. Readers of the job see it within two seconds.
    def progress=(value)
      text = Report.encode("progress", value, Report::MAX_PROGRESS)
      @progress = value
      @progress_json = text
      @on_progress&.call(text)
    rescue ArgumentError => e
      ignore(:progress, e)
    end

    # Runs the block, unless an earlier run of the job has stored a step with this name. It returns the stored value, parsed from JSON.
    # Before it runs the block, it raises Paused if the worker is stopping or the job gives way. The queue needs the setting +steps+.
    #
    # An error is not stored. So rescue an expected error inside the block, and return the outcome. If the handler rescues it and falls
    # back to another step, the next run calls the block again, and both may take effect.
    #
    #   paid = message.step("card") do
    #     charge_card
    #     true
    #   rescue CardDeclined
    #     false
    #   end
    #   message.step("invoice") { send_invoice } unless paid
    #
    # A new step first pays +cost+, and the job pauses until its budgets allow that. +used+ is called with the block's result, and returns
    # the real cost. If it fails, the step is stored with its declared cost, and the attempt fails. +used+ without +cost+ declares 0.
    def step(name, cost: nil, used: nil, &block)
      steps.run(name, StepCost.new(cost, used), &block)
    end

    # Returns the value of the job's signal with this name, or nil once +timeout+, which is at most ten years, has passed without it.
    # Until then the job pauses as in #sleep. The outcome is stored, and an earlier signal counts.
    def wait_for(name, timeout:)
      steps.wait_for(name, timeout)
    end

    # Waits for up to ten years without holding a slot. It stores its waking time as a step, and raises Paused until then.
    # A stored sleep ignores +duration+, and a negative one means no wait. While other threads or fibers run steps, it waits for them first.
    def sleep(name, duration)
      steps.sleep(name) { |now| now + Duration.seconds("its duration", duration) }
    end

    # Like #sleep, until a Time or RFC 3339 text. A time in the past means no wait.
    def sleep_until(name, time)
      steps.sleep(name) { Waking.time(time) }
    end

    # Whether a handler with checkpoints of its own should save its place and raise Snooze: its worker is stopping, or the queue's leader
    # wants its slot for another job. It asks the agent at most once a second, and raises nothing.
    def should_give_way?
      !step_run.nil? && step_run.should_give_way?
    end
    alias should_give_way should_give_way?

    # Whether the job is no longer this worker's, so that its handler should stop.
    def revoked?
      !revoked_reason.nil?
    end

    # Sleeps until the job is revoked, or at most this long, and returns whether it is revoked.
    def wait_for_revocation(timeout = nil)
      deadline = timeout && (Duration.now + Duration.seconds("timeout", timeout))
      @lock.synchronize do
        @revocation.wait(deadline && (deadline - Duration.now).clamp(0..)) until revoked? || (deadline && Duration.now >= deadline)
      end
      revoked?
    end

    # Tells the handler to stop. The worker calls it, and so can a test.
    def revoke(reason = "cancelled")
      @lock.synchronize do
        @revoked_reason = reason
        @revocation.broadcast
      end
    end

    def to_s
      "job #{seq} of #{queue} (#{"#{kind}, " if kind}key #{key.inspect}, attempt #{attempt}#{", id #{id.inspect}" if id})"
    end

    def inspect
      "#<#{self.class} #{self}>"
    end

    private

    def steps
      step_run || raise(ArgumentError, "this message cannot store steps: in a test, build it with Fairlead::Testing.message")
    end

    # No report may fail a job, so each kind gets one warning.
    def ignore(name, error)
      raise error unless @on_progress

      Fairlead.logger.warn("#{self}: #{error.message}; it is ignored") unless @warned.include?(name)
      @warned |= [name]
    end
  end
end
