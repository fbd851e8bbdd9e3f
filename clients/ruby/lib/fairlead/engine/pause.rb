# frozen_string_literal: true

module Fairlead
  class Engine
    # The growing pause between attempts to reach the agent.
    class Pause
      SHORTEST = 0.05
      LONGEST = 1.0

      def initialize
        reset
      end

      def take
        sleep(@seconds)
        @seconds = [@seconds * 2, LONGEST].min
      end

      def reset
        @seconds = SHORTEST
      end
    end
  end
end
