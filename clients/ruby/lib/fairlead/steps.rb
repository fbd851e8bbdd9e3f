# frozen_string_literal: true

require "monitor"
require_relative "draft"
require_relative "errors"
require_relative "report"
require_relative "step_blocking"
require_relative "turns"
require_relative "waking"

module Fairlead
  # The steps of one run of a job. It is safe in threads and in fibers.
  #
  # A pause or a fault interrupts the run: every later step raises it again, and #enforce raises it whatever the handler does. A fault
  # is an error that fails the attempt or rejects the job. It wins over a pause.
  class Steps
    include Blocking

    MAX_NAME = 128 # bytes
    MAX_VALUE = 256 << 10 # bytes of JSON
    POLL = 0.1 # seconds between checks, while other steps are awaited
    ENCLOSING = :fairlead_step

    # A step that has begun and not ended. A blocking step runs outside a fiber scheduler, so it has its thread to itself.
    # +pause+ is set for a sleep or a wait that is blocked on other branches.
    Running = Struct.new(:kind, :name, :thread, :blocking, :pause) do
      def call = [kind, name]
      def new_turn = Turns::Turn.new(call, Fiber.current, Duration.now)
    end

    # +kind+ is "sleep", "signal", "budget", "give_way" or "stopping". Only the first two have another +wake_at+ than AT_ONCE.
    Pause = Struct.new(:wake_at, :kind, :reason)
    AT_ONCE = Time.at(0).freeze

    # The Worker that runs the job.
    attr_writer :worker

    # +store+ is a StepStore, or a Testing::FakeSteps.
    def initialize(message, store)
      @message = message
      @store = store
      @reading = Mutex.new
      @read_at = AT_ONCE # when the latest read of the steps began
      @lock = Monitor.new # guards what follows
      @changed = @lock.new_cond
      @names = {}
      @questions = {} # what asks for the state of each wait
      @turns = Turns.new
      @errors = [] # what the blocks of steps have raised
      @running = {}.compare_by_identity
      @worker = @earlier = @fault = @pause = nil
      @advanced = @give_way = false
      @worked = false # this run has called the block of a step
      @advice = nil # why #should_give_way? has returned true
      @unanswered = nil # a step's error beside a waiting sleep, until a further step shows that the handler has gone on
      @handler_fiber = nil
      @ended = false # the handler has ended
      @branched = false # the latest step overlapped another, or ran outside the handler's fiber
      @changed_at = 0.0 # when a step last ended or began to wait
    end

    # Returns the value of the step with this name. It yields unless that value is stored.
    def run(name, cost, &block)
      raise ArgumentError, "step #{name.inspect} needs a block" unless block

      track(name, timer: false) do |step|
        turn = step.new_turn
        stored.fetch(step.name) { compute(step, cost, &block) }.tap { await_rivals(turn) }
      end
    end

    # Returns once the waking time of the step with this name has passed. Until then, it pauses the job. For a new sleep, the block gets
    # the present time, and returns the waking time.
    def sleep(name, &choose)
      track(name) do |step|
        turn = step.new_turn
        wake_at = waking_time(step.name, stored.fetch(step.name) { save(step.name, new_waking_time(step.name, choose)) })
        @lock.synchronize { @turns.expect(step.call, wake_at) }
        wait_for_branches(step, Pause.new(wake_at, "sleep", "sleeping in step #{step.name.inspect}")) if wake_at > @store.now
        await_turn(turn, wake_at)
      end
      nil
    end

    # Returns the value of the signal with this name, or nil after the timeout. Until then, it pauses the job.
    def wait_for(name, timeout)
      track(name, "signal") do |step|
        turn = step.new_turn
        stored # the store reads the decided waits with the steps
        reason = "waiting for the signal #{step.name.inspect}"
        ask = @lock.synchronize { @questions[step.call] = -> { @store.wait(@message, step.name, Waking.timeout(timeout)) } }
        while (outcome = or_fault("#{reason} failed", &ask)).is_a?(Time)
          wait_for_branches(step, Pause.new(outcome, "signal", reason))
        end
        await_turn(turn, @store.now)
        outcome
      end
    end

    def stopping? = @worker&.stopping? || false

    # Whether the leader has asked for the job's slot in this run.
    def give_way?
      @give_way = true if !@give_way && @store.give_way?
      @give_way
    end

    # Whether the handler should free its slot. The reason is remembered for the pause that follows.
    def should_give_way?
      @advice = stopping? ? "stopping" : ("give_way" if give_way?)
      !@advice.nil?
    end

    # Returns what marks a snooze as a pause, or nil. The handler's own snooze is one if #should_give_way? has advised it.
    def pause_fields(own_snooze:)
      return @advice && { pause: @advice } if own_snooze

      @pause && { pause: @pause.kind, no_work: (true if @pause.wake_at != AT_ONCE && !@worked) }.compact
    end

    # Returns the names of the stored steps that this run has not called, the oldest first.
    def uncalled = @lock.synchronize { @turns.uncalled }

    def interrupted? = !(@fault || @pause).nil?
    def paused? = @fault.nil? && !@pause.nil?

    # Returns the values that were stored before this run, by name. The first call reads them, and raises Error if it cannot.
    def earlier = @reading.synchronize { @earlier ||= read_steps.reject(&:signal).to_h { |step| [step.name, step.value] } }

    # Stores a framework's own checkpoint as a step, and has the job snoozed when its handler ends. If it raises Error, the run goes on.
    def give_way_with(name, json)
      @store.write(@message, name, json)
      pause(stopping? ? Pause.new(AT_ONCE, "stopping", "its worker is stopping") : Pause.new(AT_ONCE, "give_way", "giving way to another job"))
    end

    # Takes what a handler has raised after a pause. If that is the error of a step, it wins over the pause.
    def note_escaped(error)
      @lock.synchronize { @fault ||= error if @errors.any? { |known| known.equal?(error) } }
    end

    # Runs the handler or a middleware, and waits for the steps under way. If the run is interrupted, it raises the interruption.
    def enforce
      pid = Process.pid
      @handler_fiber = Fiber.current
      @ended = false
      begin
        result = yield
      rescue Exception => e # rubocop:disable Lint/RescueException -- an interruption replaces whatever the handler has made of it
        raise unless Process.pid == pid

        end_branches
        raise unless interrupted?

        note_escaped(e)
      end
      end_branches
      interrupted? ? raise(interruption) : result
    end

    private

    def end_branches
      @lock.synchronize { @ended = true }
      await_others
    end

    # Whether the caller is a branch that has outlived the handler. A middleware may still run steps.
    def left_behind? = @ended && Fiber.current != @handler_fiber

    # Counts a step, a sleep or a wait as under way while the block runs. A signal may have the same name as a step.
    def track(name, kind = "step", timer: true)
      step = start(name, kind, timer)
      yield step
    rescue Paused
      finish(step)
      prepare_to_unwind
      raise
    ensure
      finish(step)
    end

    def start(given, kind, timer)
      step = Running.new(kind, valid_name(given, kind), Thread.current, Fiber.current_scheduler.nil?)
      @lock.synchronize do
        raise interruption if interrupted?
        raise Error.new("handler_ended", "#{kind} #{step.name.inspect} cannot begin, because the job's handler has ended") if left_behind?

        check_use(step.name, kind)
        @branched = @running.any? || (!@handler_fiber.nil? && Fiber.current != @handler_fiber)
        @unanswered = nil
        @names[[kind, step.name]] = @running[step] = true
        @turns.enter(step.call, timer:)
      end
      step
    end

    def finish(step)
      @lock.synchronize do
        @changed_at = Duration.now
        next unless @running.delete(step)

        @turns.leave(step.call, free: !@names[step.call])
        @changed.broadcast
      end
    end

    def valid_name(given, kind)
      name = Draft.text("a #{kind}'s name", given)
      name.empty? ? raise(ArgumentError, "a #{kind}'s name is empty: give each #{kind} a name of its own") : name
    end

    def check_use(name, kind)
      outer = @running.each_key.find { |step| step.thread == Thread.current && (step.blocking || step.equal?(fiber_locals[ENCLOSING])) }
      fault(Error.new("nested_step", "#{kind} #{name.inspect} is inside step #{outer.name.inspect}: call one after the other")) if outer
      fault(Error.new("duplicate_step", "#{kind} #{name.inspect} is used twice in one run: give each a name of its own")) if @names[[kind, name]]
      return if name.bytesize <= MAX_NAME

      fault(Reject.new("the name of #{kind} #{name[0, 64].inspect} has #{name.bytesize} bytes, but the limit is #{MAX_NAME}"))
    end

    # From Ruby 3.2 on, a new fiber inherits these from the fiber that has created it.
    def fiber_locals = Fiber.respond_to?(:[]) ? Fiber : Thread.current

    def stored = or_fault("the job's steps cannot be read") { earlier }

    # Runs the block of a new step, and returns its stored value.
    def compute(step, cost, &)
      check_new(step.name)
      charge(step.name, cost)
      value = inside(step, &)
      amount, error = cost.actual(step.name, value)
      save(step.name, value, amount).tap { fault(error) if error }
    end

    # A job gives way only once it has stored a step in this run. Otherwise it could lose its slot again and again without progress.
    def check_new(name)
      raise Error.new("revoked", "step #{name.inspect} does not start, because the job is revoked: #{@message.revoked_reason}") if @message.revoked?

      kind = stopping? ? "stopping" : ("give_way" if @advanced && give_way?)
      return unless kind

      cause = kind == "stopping" ? "its worker is stopping" : "it gives way to another job"
      pause(Pause.new(AT_ONCE, kind, "paused before step #{name.inspect}, because #{cause}"))
      raise interruption
    end

    def charge(name, cost)
      return if or_fault("step #{name.inspect} was not charged") { cost.declared.nil? || @store.charge(@message, name, cost.declared) }

      pause(Pause.new(AT_ONCE, "budget", "paused before step #{name.inspect}, until the budget allows its cost"))
      raise interruption
    end

    # Runs a step's block. The handler may rescue its error, unless another branch has paused the job meanwhile, which would hide it.
    def inside(step)
      @worked = true
      fiber_locals[ENCLOSING] = step
      yield
    rescue StandardError, ScriptError => e
      @lock.synchronize do
        @errors << e
        @unanswered = e if @running.each_key.any?(&:pause)
      end
      @pause ? fault(e) : raise
    ensure
      fiber_locals[ENCLOSING] = nil
    end

    def save(name, value, cost = nil)
      json = Report.encode("the value of step #{name.inspect}", value, Float::INFINITY)
      size = json.bytesize
      fault(Reject.new("the value of step #{name.inspect} has #{size} bytes as JSON, but the limit is #{MAX_VALUE}")) if size > MAX_VALUE
      @lock.synchronize { @turns.add_step(["step", name], @store.now) }
      or_fault("step #{name.inspect} was not stored") { @store.write(@message, name, json, cost) }.tap { @advanced = true }
    rescue ArgumentError => e
      fault(e)
    end

    # Turns a bad argument or the agent's refusal into a fault, whose text begins with +context+.
    def or_fault(context)
      yield
    rescue ArgumentError => e
      fault(ArgumentError.new("#{context}: #{e.message}"))
    rescue Error => e
      detail = "#{context}: #{e.detail}"
      fault(e.status == 413 ? Reject.new(detail) : Error.new(e.code, detail, status: e.status, reason: e.reason))
    end

    def new_waking_time(name, choose)
      now = @store.now
      Waking.text(choose.call(now), now)
    rescue ArgumentError => e
      @lock.synchronize { @names.delete(["step", name]) } # the handler may rescue the error and try again
      raise ArgumentError, "the sleep #{name.inspect} is not valid: #{e.message}", cause: nil
    end

    def waking_time(name, value)
      Waking.time(value)
    rescue ArgumentError
      fault(Error.new("bad_step", "step #{name.inspect} has a stored value that is not a waking time: give the sleep another name"))
    end

    # Returns the job's steps, and records their outcomes. The caller holds @reading.
    def read_steps
      @read_at = @store.now
      @store.read(@message).tap { |steps| @lock.synchronize { @turns.learn(steps) } }
    end

    # Records an error and raises it. The first fault counts, but a rejection replaces a mere failure.
    def fault(error)
      @lock.synchronize { @fault = error if @fault.nil? || (error.is_a?(Reject) && !@fault.is_a?(Reject)) }
      raise error
    end

    # Of several pauses, the shortest counts. A pause must not hide an error that the handler may never have seen.
    # A sleep beside a wait counts as a wait, so that the signal still wakes the job.
    def pause(*pauses)
      @lock.synchronize do
        @fault ||= @unanswered
        all = [@pause, *pauses].compact
        @pause = all.min_by(&:wake_at).dup
        @pause.kind = "signal" if @pause.kind == "sleep" && all.map(&:kind).include?("signal")
      end
    end

    def interruption = @lock.synchronize { @fault || signal(@pause) }

    def signal(pause) = Paused.new((pause.wake_at - @store.now).clamp(0, Postponement::LONGEST), pause.reason)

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
