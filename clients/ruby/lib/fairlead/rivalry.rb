# frozen_string_literal: true

module Fairlead
  class Turns
    # The part of Turns that orders steps against timers, which are the sleeps and waits. Steps have no order among themselves.
    module Rivalry
      # The bounds of the seconds after which a call looks for its rivals again.
      SHORTEST_POLL = 0.001
      LONGEST_POLL = 0.05
      STEPS_PER_QUESTION = 10 # the length of a list of steps that costs about as much as a question about one wait

      # Records that a call has begun.
      def enter(call, timer:)
        @under_way[call] = timer
        (timer ? @steps : @pending).delete(call)
      end

      # Records when a step was stored, or is about to be.
      def add_step(call, time, index = Float::INFINITY)
        @steps[call] = [time, index] unless @ended[call] || @under_way[call]
      end

      # Returns the timers under way that may have ended before a step, if that is newer than the list of steps.
      def undecided(call, now)
        return [] unless @steps.dig(call, 1) == Float::INFINITY

        @under_way.select { |other, timer| timer && (!knows?(other) || @pending[other].first <= now) }.keys
      end

      # Whether questions about this many waits cost less than the list of steps.
      def cheaper_to_ask?(waits) = waits * STEPS_PER_QUESTION <= @ended.size

      # Returns the names of the stored steps that have not been called, the oldest first.
      def uncalled = @steps.keys.reject { |call| @under_way.key?(call) }.map(&:last)

      # Gives a stored step its turn and returns 0, or else returns the seconds after which it should ask again.
      def take_step(turn, now, branched:, limit:)
        wait_for_rivals(turn, now, branched, limit).tap { |wait| note_winner(turn, now, branched) if wait.zero? }
      end

      private

      # Returns the seconds after which a step or a timer should ask again, or 0 once the earlier calls of the other sort have returned.
      def wait_for_rivals(turn, now, branched, limit)
        held = now - turn.arrived
        grace = grace_for_rivals(turn.call, branched)
        wait = [grace - held, limit].min
        return [wait, (held / 4).clamp(SHORTEST_POLL, LONGEST_POLL)].min if grace > @missed_rival && wait.positive?

        @missed_rival = [@missed_rival, grace].max if grace.finite?
        branch, won_at = @winners[!@under_way[turn.call]]
        return 0.0 if !branched || won_at.nil? || branch == turn.branch

        [won_at + ((turn.began < won_at ? HEAD_START : LONE_GRACE) / [@alternations, 1].max) - now, 0.0].max
      end

      # Returns how long a call waits for the earlier calls of the other sort. It has no bound if one is under way.
      def grace_for_rivals(call, branched)
        timer = @under_way[call]
        own, rivals = timer ? [@pending[call], @steps] : [@steps[call], @pending]
        earlier = own ? rivals.select { |_, place| (place <=> own).negative? } : {}
        return Float::INFINITY if earlier.any? { |other, _| @under_way.key?(other) }

        # The step has ended during the sleep, or after it.
        likely = earlier.any? { |other, place| timer ? place.last > own.last : @steps.fetch(other, place) != place }
        return branched ? BRANCH_GRACE : LONE_GRACE if likely

        branched && earlier.any? ? LONE_GRACE : 0.0
      end

      def note_winner(turn, now, branched)
        timer = @under_way[turn.call]
        @alternations += 1 if @winners.any? && @winners.keys.last != timer
        @winners.delete(timer)
        @winners[timer] = [turn.branch, now]
        return if branched

        @winners.clear
        @alternations = 0
      end
    end
  end
end
