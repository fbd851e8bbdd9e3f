# frozen_string_literal: true

require_relative "rivalry"
require_relative "waking"

module Fairlead
  # Lets the sleeps and waits of a run end in the order of their outcomes, so that a race has the same winner in every run. The design
  # notes of the clients have the rules. The lock of its Steps guards it.
  #
  # A call is named by its kind and its name. Outcomes have a Time, and all other times are monotonic.
  class Turns
    include Rivalry

    # The client cannot see what a thread or fiber does between its steps. It assumes that no branch of the handler can go on once no
    # step has been under way for a grace period.
    BRANCH_GRACE = 1.0 # seconds, if the handler is known to have several branches
    LONE_GRACE = 0.02 # otherwise; it lets a branch that has just been started reach its first step
    HEAD_START = 0.1 # seconds in which the winner of a race can report its result, before the next sleep or wait ends
    POLL = 0.002 # seconds between the checks of a held call, for each call ahead of it

    # A call that wants to return. +began+ is when it was called, and +arrived+ when it had its outcome.
    Turn = Struct.new(:call, :branch, :began, :arrived)

    def initialize
      @pending = {} # the time and the stored position of the known outcomes whose calls have not ended
      @ended = {}
      @held = [] # the pending calls that wait for their turn, the earliest first
      @missed = 0.0 # the longest grace in which an earlier call did not come
      @last_branch = nil # of the latest turn
      @last_at = -Float::INFINITY
      @streak = 0 # how many turns in a row have gone to calls that were already under way
      @steps = {} # like @pending, for the stored steps that are not known to be sleeps
      @under_way = {} # whether each call is a timer
      @missed_rival = 0.0 # like @missed, between a step and a timer
      @winners = {} # the branch and time of the latest turn of a timer (true) and of a step, the later one last
      @alternations = 0 # how often the sort of the latest has changed
    end

    # Records the outcomes among a job's steps. Any step whose value is a time may be a sleep.
    def learn(steps)
      stored_at = Time.at(0)
      steps.each_with_index do |step, index|
        stored_at = [stored_at, step.at].compact.max # the order of the list counts, even if a clock went back
        over_at = step.signal ? stored_at : waking_time(step.value)
        call = [step.signal ? "signal" : "step", step.name]
        add_step(call, stored_at, index) unless step.signal
        expect(call, [stored_at, over_at].max, index) if over_at && @under_way[call] != false
      end
    end

    # Records an outcome, unless it is known.
    def expect(call, time, index = Float::INFINITY)
      @pending[call] ||= [time, index] unless @ended[call]
    end

    def knows?(call) = @pending.key?(call)

    # Makes a call whose outcome is known wait for its turn.
    def hold(turn, now)
      turn.arrived = now
      @held.insert(@held.index { |other| before?(turn.call, other) } || @held.size, turn.call)
    end

    # Records that a step, a sleep or a wait has ended. The name of a sleep that was not valid is +free+ to be used again.
    def leave(call, free: false)
      @ended[call] = !free
      [@pending, @held, @steps, @under_way].each { |calls| calls.delete(call) }
    end

    # Gives a held call its turn and returns 0, or else returns the seconds after which it should ask again. It waits at most +limit+
    # seconds for an earlier outcome whose call is not held.
    def take(turn, now, branched:, limit:)
      return POLL * @held.index(turn.call) unless @held.first == turn.call

      grace = grace_for(turn.call, branched)
      wait = wait_for_rivals(turn, now, branched, limit)
      wait = [[time_for_earlier(turn, grace) - now, limit].min, end_of_head_start(turn) - now].max if wait.zero?
      return [wait, POLL].min if wait.positive?

      @missed = [@missed, grace].max
      @streak = turn.began < @last_at ? @streak + 1 : 1
      @last_branch = turn.branch
      @last_at = now
      note_winner(turn, now, branched)
      leave(turn.call)
      0.0
    end

    private

    def before?(call, other) = (@pending[call] <=> @pending[other]).negative?

    def waking_time(value)
      Waking.time(value) if value.is_a?(String) && value.match?(Waking::RFC3339)
    rescue ArgumentError
      nil
    end

    # Returns the grace that a call gives to those with earlier outcomes, or 0 if there are none.
    def grace_for(call, branched)
      return 0.0 if @pending.each_value.min == @pending[call]

      branched ? BRANCH_GRACE : LONE_GRACE
    end

    # Returns until when a call waits for those with earlier outcomes.
    def time_for_earlier(turn, grace)
      return [turn.arrived, @last_at].max + grace if grace > @missed

      turn.arrived + (grace > LONE_GRACE && turn.branch != @last_branch ? HEAD_START : 0)
    end

    def end_of_head_start(turn)
      return @last_at if turn.branch == @last_branch

      @last_at + (turn.began < @last_at ? HEAD_START / @streak : LONE_GRACE)
    end
  end
end
