# frozen_string_literal: true

require_relative "execution"

module Fairlead
  module ActiveJob
    # Keeps a verdict from a job's retry_on, discard_on and rescue_from, which would take it for an error.
    module Verdicts
      def rescue_with_handler(error)
        super unless Execution.current && Failure.chain(error).any?(Verdict)
      end
    end
  end
end
