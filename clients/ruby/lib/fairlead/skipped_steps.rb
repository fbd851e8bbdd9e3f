# frozen_string_literal: true

require_relative "duration"

module Fairlead
  # Warns that a handler has taken another path than in an earlier run. It is safe in threads.
  class SkippedSteps
    PERIOD = 60.0 # seconds
    MAX_WARNINGS = 10 # in a period, each for another queue, kind or step
    # Active Job's adapter stores such steps. A job that resumes from one leaves its earlier steps out on purpose.
    CHECKPOINT = "active_job.checkpoint."

    def initialize
      @lock = Mutex.new # guards what follows
      @until = -Float::INFINITY
      @warned = []
    end

    # +names+ are the stored steps that a successful run has not called, the oldest first.
    def warn(message, names)
      return if names.empty? || names.any? { |name| name.start_with?(CHECKPOINT) } || !admit([message.queue, message.kind, names.first])

      Fairlead.logger.warn("#{message} succeeded without calling the step #{names.first.inspect}, which an earlier run stored. " \
                           "If that step is the fallback for another step's error, both have run: rescue the error inside its step")
    end

    private

    def admit(subject)
      @lock.synchronize do
        if Duration.now > @until
          @until = Duration.now + PERIOD
          @warned.clear
        end
        @warned << subject if @warned.size < MAX_WARNINGS && !@warned.include?(subject)
      end
    end
  end
end
