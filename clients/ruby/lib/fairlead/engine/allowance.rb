# frozen_string_literal: true

module Fairlead
  class Engine
    # How many jobs may wait for a handler: as many as the worker has just finished, so that long jobs are never prefetched.
    # Use it under the State's lock. Times are of the monotonic clock.
    class Allowance
      MAX_PREFETCH = 100_000 # the largest value of the option
      WINDOW = 0.1 # seconds within which the worker must have finished as many jobs as it holds
      PAUSE = 1.0 # seconds without an allowance after a job has waited in vain, or has come with a lock

      # Whether the latest response of the open session has invited the worker to prefetch.
      attr_writer :invited

      def initialize(concurrency, per_handler)
        @least = concurrency
        @most = concurrency * per_handler
        @ends = [] # of the latest handlers
        @invited = false
        @paused_until = -Float::INFINITY
      end

      def note_end(now)
        @ends.shift if @ends.push(now).size > @most
      end

      def pause(now)
        @paused_until = now + PAUSE
      end

      def at(now)
        return 0 if !@invited || now < @paused_until

        @ends.shift while !@ends.empty? && now - @ends.first > WINDOW
        @ends.size < @least ? 0 : @ends.size
      end
    end
  end
end
