# frozen_string_literal: true

require_relative "stored_job"

module Fairlead
  module ActiveJob
    # Counts the jobs of a move between backends. Each job is stored in its new place before it is removed from the old one. So an
    # interruption can make a job run twice, but loses none.
    class Move
      def initialize
        @moved = 0
        @left = 0
      end

      # Runs a block that moves some jobs and returns their number. If it raises, the move goes on with the other jobs.
      def attempt(subject)
        @moved += yield
      rescue StandardError => e
        leave("#{subject} was not moved: #{e.message}")
      end

      def leave(text)
        @left += 1
        Fairlead.logger.error(text)
      end

      # Returns how many jobs were moved. Raises Error if anything was left behind.
      def finish
        Fairlead.logger.info("jobs moved: #{@moved}")
        return @moved if @left.zero?

        raise Error.new("move_incomplete", "the log names what was not moved (#{@left} in all): fix that, and repeat the move")
      end
    end
  end
end
