# frozen_string_literal: true

require_relative "execution"

module Fairlead
  module ActiveJob
    # Keeps a verdict from a job's retry_on, discard_on and rescue_from, which would take it for an error. The same goes for whatever
    # a job raises once its steps have paused or failed it, because Fairlead then decides what becomes of the job.
    module Verdicts
      def rescue_with_handler(error)
        running = Execution.current
        super unless running && (running.interrupted? || Failure.chain(error).any?(Verdict))
      end
    end
  end
end
