# frozen_string_literal: true

require_relative "execution"

module Fairlead
  module ActiveJob
    # Keeps a verdict from a job's retry_on, discard_on and rescue_from, which would take it for an error. The same goes for whatever
    # a job raises once its steps have paused or failed it, because Fairlead then decides what becomes of the job.
    # An error that they do handle is reported to the agent.
    module Verdicts
      def rescue_with_handler(error)
        running = Execution.current
        return if running && (running.interrupted? || Failure.chain(error).any?(Verdict))

        super.tap { |handled| running&.note_handled(self, error) if handled }
      end
    end
  end
end
