# frozen_string_literal: true

require_relative "duration"
require_relative "turns"

module Fairlead
  class Steps
    # The part of Steps that blocks a sleep or a wait: until it is over or pauses the job, and then until its turn. A stored
    # step waits for its turn too.
    module Blocking
      private

      # Blocks a sleep or a wait while other branches can go on, and then pauses the job. It returns if its time comes while a step is under way.
      # A sleep that the handler has left behind ends its branch, but does not pause the job.
      #
      # It polls, because Ruby 3.1 raises ThreadError if Async stops a task that waits for a condition variable.
      def wait_for_branches(step, own)
        @lock.synchronize do
          step.pause = own
          @changed_at = Duration.now
        end
        while (wait = @lock.synchronize { time_to_wait(step, step.pause) }).positive?
          Kernel.sleep([wait, POLL].min)
        end
        @lock.synchronize { step.pause = nil }
      end

      # Returns how long a sleep may still wait in place, or raises its pause. The caller holds the lock.
      def time_to_wait(step, own)
        unless interrupted?
          raise signal(own) if left_behind?
          return 0.0 if step.kind == "signal" && @turns.knows?(step.call)

          left = own.wake_at - @store.now
          return left if @running.each_key.any? { |other| !other.pause && awaitable?(other) }

          wait = [left, grace_left].min
          return wait if wait.positive?
        end
        pause(*@running.each_key.filter_map(&:pause))
        raise interruption
      end

      # How much longer an idle run waits for another step. The wait ends well before the job's timeout.
      def grace_left
        [@changed_at + (@branched ? Turns::BRANCH_GRACE : Turns::LONE_GRACE) - Duration.now, time_to_spare].min
      end

      # How long the run can wait for another branch without risking its timeout.
      def time_to_spare = @message.timeout_at ? @message.timeout_at - Time.now - Turns::BRANCH_GRACE : Float::INFINITY

      # Blocks a sleep or a wait that is over until those with earlier outcomes have returned. It polls, as wait_for_branches does.
      def await_turn(turn, over_at)
        or_fault("the job's steps cannot be read") { @reading.synchronize { read_steps if stale?(turn.call, over_at) } }
        @lock.synchronize do
          @turns.expect(turn.call, over_at)
          @turns.hold(turn, Duration.now)
        end
        while (wait = @lock.synchronize { time_to_turn(turn) }).positive?
          Kernel.sleep([wait, POLL].min)
        end
      end

      # Blocks a stored step until the sleeps and waits with earlier outcomes have returned.
      def await_rivals(turn)
        undecided = -> { @lock.synchronize { @turns.undecided(turn.call, @store.now) } }
        or_fault("the job's steps cannot be read") { @reading.synchronize { read_steps unless open_waits?(undecided.call) } } if undecided.call.any?
        turn.arrived = Duration.now
        while (wait = @lock.synchronize { time_to_turn(turn, :take_step) }).positive?
          Kernel.sleep(wait)
        end
      end

      # Asks whether these timers are all waits that are still open. In a long run, a list for each step would be quadratic.
      def open_waits?(timers)
        questions = @lock.synchronize { @questions.values_at(*timers) if @turns.cheaper_to_ask?(timers.size) }
        !questions.nil? && questions.all? { |ask| ask&.call.is_a?(Time) }
      end

      # Returns how long a held call should wait before it asks again, or 0 if it may return. The caller holds the lock.
      def time_to_turn(turn, take = :take)
        wait = left_behind? ? 0.0 : @turns.public_send(take, turn, Duration.now, branched: branches?, limit: time_to_spare)
        wait.positive? && interrupted? ? raise(interruption) : wait # the earlier call can then no longer begin
      end

      def branches? = @branched || @running.size > 1

      # Whether a call's outcome is newer than the list of steps, and a rival's signal may have come before it.
      def stale?(call, over_at)
        @lock.synchronize do
          next branches? && !@turns.knows?(call) if call.first == "signal"

          over_at > @read_at && @running.each_key.any? { |other| other.kind == "signal" }
        end
      end
    end
  end
end
