# frozen_string_literal: true

require "monitor"
require_relative "draft"
require_relative "errors"
require_relative "report"

module Fairlead
  # The steps of one run of a job. It is safe in threads and in fibers.
  #
  # A pause or a fault interrupts the run: every later step raises it again, and #enforce raises it whatever the handler does. A fault
  # is an error that fails the attempt or rejects the job. It wins over a pause.
  class Steps
    MAX_NAME = 128 # bytes
    MAX_VALUE = 256 << 10 # bytes of JSON
    POLL = 0.1 # seconds between checks for a revocation, while other steps are awaited
    ENCLOSING = :fairlead_step

    # A step that has begun and not ended. A blocking step runs outside a fiber scheduler, so it has its thread to itself.
    Running = Struct.new(:name, :thread, :blocking)

    # The Worker that runs the job.
    attr_writer :worker

    # +store+ is a StepStore, or a Testing::FakeSteps.
    def initialize(message, store)
      @message = message
      @store = store
      @reading = Mutex.new
      @lock = Monitor.new # guards what follows
      @changed = @lock.new_cond
      @names = {}
      @errors = [] # what the blocks of steps have raised
      @running = {}.compare_by_identity
      @worker = @earlier = @fault = @pause = nil
      @advanced = @give_way = false
    end

    # Returns the value of the step with this name. It yields unless that value is stored.
    def run(name, &)
      step = start(name)
      return stored[step.name] if stored.key?(step.name)

      check_new(step.name)
      save(step.name, inside(step, &))
    rescue Paused
      finish(step)
      prepare_to_unwind
      raise
    ensure
      finish(step)
    end

    # Returns once the waking time of the step with this name has passed. Until then, it pauses the job.
    def sleep(name, duration)
      seconds = Duration.seconds("the duration of a sleep", duration)
      unless seconds.between?(0, Postponement::LONGEST)
        raise ArgumentError, "the sleep #{name.inspect} lasts #{duration.inspect}: use 0 seconds to 365 days"
      end

      wake_at = waking_time(name, run(name) { (@store.now + seconds).getutc.iso8601(6) })
      return if wake_at <= @store.now

      pause(wake_at, "sleeping in step #{name.to_s.inspect}")
      prepare_to_unwind
      raise interruption
    end

    def stopping? = @worker&.stopping? || false

    # Whether the leader has asked for the job's slot in this run.
    def give_way?
      @give_way = true if !@give_way && @store.give_way?
      @give_way
    end

    def interrupted? = !(@fault || @pause).nil?
    def paused? = @fault.nil? && !@pause.nil?

    # Returns the values that were stored before this run, by name. The first call reads them, and raises Error if it cannot.
    def earlier = @reading.synchronize { @earlier ||= @store.read(@message) }

    # Stores a framework's own checkpoint as a step, and has the job snoozed when its handler ends. If it raises Error, the run goes on.
    def give_way_with(name, json)
      @store.write(@message, name, json)
      pause(@store.now, "giving way to another job")
    end

    # Takes what a handler has raised after a pause. If that is the error of a step, it wins over the pause.
    def note_escaped(error)
      @lock.synchronize { @fault ||= error if @errors.any? { |known| known.equal?(error) } }
    end

    # Runs the handler or a middleware. If the run is interrupted, it waits for the steps under way, and raises the interruption.
    def enforce
      pid = Process.pid
      begin
        result = yield
      rescue Exception => e # rubocop:disable Lint/RescueException -- an interruption replaces whatever the handler has made of it
        raise unless interrupted? && Process.pid == pid

        note_escaped(e)
      end
      return result unless interrupted?

      await_others
      raise interruption
    end

    private

    def start(given)
      step = Running.new(Draft.text("a step's name", given), Thread.current, Fiber.current_scheduler.nil?)
      raise ArgumentError, "a step's name is empty: give each step a name of its own" if step.name.empty?

      @lock.synchronize do
        raise interruption if interrupted?

        check_use(step.name)
        @names[step.name] = @running[step] = true
      end
      step
    end

    def finish(step)
      @lock.synchronize { @changed.broadcast if @running.delete(step) }
    end

    def check_use(name)
      outer = @running.each_key.find { |step| step.thread == Thread.current && (step.blocking || step.equal?(fiber_locals[ENCLOSING])) }
      fault(Error.new("nested_step", "step #{name.inspect} is inside step #{outer.name.inspect}: call one after the other")) if outer
      fault(Error.new("duplicate_step", "step #{name.inspect} is used twice in one run: give each step a name of its own")) if @names.key?(name)
      return if name.bytesize <= MAX_NAME

      fault(Reject.new("the name of step #{name[0, 64].inspect} has #{name.bytesize} bytes, but the limit is #{MAX_NAME}"))
    end

    # From Ruby 3.2 on, a new fiber inherits these from the fiber that has created it.
    def fiber_locals = Fiber.respond_to?(:[]) ? Fiber : Thread.current

    def stored
      earlier
    rescue Error => e
      fault(Error.new(e.code, "the job's steps cannot be read: #{e.detail}", status: e.status))
    end

    # A job gives way only once it has stored a step in this run. Otherwise it could lose its slot again and again without progress.
    def check_new(name)
      raise Error.new("revoked", "step #{name.inspect} does not start, because the job is revoked: #{@message.revoked_reason}") if @message.revoked?

      cause = stopping? ? "its worker is stopping" : ("it gives way to another job" if @advanced && give_way?)
      return unless cause

      pause(@store.now, "paused before step #{name.inspect}, because #{cause}")
      raise interruption
    end

    # Runs a step's block. The handler may rescue its error, unless another branch has paused the job meanwhile, which would hide it.
    def inside(step)
      fiber_locals[ENCLOSING] = step
      yield
    rescue StandardError, ScriptError => e
      @lock.synchronize { @errors << e }
      @pause ? fault(e) : raise
    ensure
      fiber_locals[ENCLOSING] = nil
    end

    def save(name, value)
      json = Report.encode("the value of step #{name.inspect}", value, Float::INFINITY)
      size = json.bytesize
      fault(Reject.new("the value of step #{name.inspect} has #{size} bytes as JSON, but the limit is #{MAX_VALUE}")) if size > MAX_VALUE
      @store.write(@message, name, json).tap { @advanced = true }
    rescue ArgumentError => e
      fault(e)
    rescue Error => e
      detail = "step #{name.inspect} was not stored: #{e.detail}"
      fault(e.status == 413 ? Reject.new(detail) : Error.new(e.code, detail, status: e.status, reason: e.reason))
    end

    def waking_time(name, value)
      Time.iso8601(value.to_s)
    rescue ArgumentError
      fault(Error.new("bad_step", "step #{name.to_s.inspect} has a stored value that is not a waking time: give the sleep another name"))
    end

    # Records an error and raises it. The first fault counts, but a rejection replaces a mere failure.
    def fault(error)
      @lock.synchronize { @fault = error if @fault.nil? || (error.is_a?(Reject) && !@fault.is_a?(Reject)) }
      raise error
    end

    def pause(wake_at, reason)
      @lock.synchronize { @pause = [wake_at, reason] if @pause.nil? || wake_at < @pause.first }
    end

    def interruption
      @lock.synchronize { @fault || Paused.new((@pause.first - @store.now).clamp(0, Postponement::LONGEST), @pause.last) }
    end

    # Ruby prints the exception that ends a thread, but a pause is no failure. Async cancels all tasks when one raises an exception
    # that is not a StandardError, so under a fiber scheduler the other steps must be stored first.
    def prepare_to_unwind
      Thread.current.report_on_exception = false unless Thread.current == Thread.main
      await_others if Fiber.current_scheduler
    end

    def await_others
      @lock.synchronize { @changed.wait(POLL) while !@message.revoked? && @running.each_key.any? { |step| awaitable?(step) } }
    end

    # Whether a step can end while the caller waits. Other fibers of this thread can only do so under a scheduler.
    def awaitable?(step)
      return step.thread.alive? unless step.thread == Thread.current

      !step.blocking && !Fiber.current_scheduler.nil? && !step.equal?(fiber_locals[ENCLOSING])
    end
  end
end
