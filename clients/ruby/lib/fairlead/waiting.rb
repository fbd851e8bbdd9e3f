# frozen_string_literal: true

require_relative "job"

module Fairlead
  # One wait for the end of a job, in rounds that outlast a restart of the agent.
  class Waiting
    LONGEST_ROUND = 45.0 # seconds: less than a connection's patience
    SHORTEST_ROUND = 0.5

    # +outage+ says whether to wait for an agent that is away before the job is found.
    def initialize(reference, timeout, outage)
      @outage = outage
      @reference = reference
      @deadline = timeout ? Duration.now + Duration.seconds("timeout", timeout) : Float::INFINITY
      @job = nil # as it was seen last
      @error = nil # of the last round
    end

    # Yields the parameters of each lookup, and returns the job once it has ended or the time is up.
    def result(&)
      loop do
        next_round = Duration.now + (@job || @error ? SHORTEST_ROUND : 0)
        round(&)
        late = Duration.now >= @deadline
        raise @error if late && @error # a stale job must not pass for a current one
        return @job if late || @job&.ended?

        sleep(([next_round, @deadline].min - Duration.now).clamp(0..))
      end
    end

    private

    # The first round only finds the job, so that later ones stay with it.
    def round
      found = yield @job ? @reference.merge(wait: Duration.spell((@deadline - Duration.now).clamp(0, LONGEST_ROUND))) : @reference
      @reference = found.seq ? { seq: found.seq } : { id: found.id, key: found.key.to_s } unless @job
      @job = found
      @error = nil
    rescue Error => e
      raise if e.final? || (@job.nil? && e.code != "overloaded" && !@outage.worth_waiting?(e, repeatable: true))

      Fairlead.logger.warn("#{e.message}; still waiting for job #{@reference[:seq] || @reference[:id]}") unless @error
      @error = e
    end
  end
end
