# frozen_string_literal: true

require_relative "report"

module Fairlead
  # The options +cost+ and +used+ of one step.
  class StepCost
    def initialize(cost, used)
      @cost = cost
      @used = used
    end

    # Returns what the step pays before it runs, or nil if it has no cost. Raises ArgumentError.
    def declared
      raise ArgumentError, "used is #{@used.inspect}: pass a lambda that takes the step's result" unless @used.nil? || @used.respond_to?(:call)

      @cost.nil? ? @used && 0 : Report.cost(@cost)
    end

    # Returns the real cost of the step with this name and result. If +used+ fails, it returns the declared cost and an error.
    def actual(name, result)
      [@used ? Report.cost(@used.call(result)) : declared, nil]
    rescue StandardError => e
      [declared, ArgumentError.new("step #{name.inspect} keeps its declared cost, because used has failed: #{e.class}: #{e.message}")]
    end
  end
end
