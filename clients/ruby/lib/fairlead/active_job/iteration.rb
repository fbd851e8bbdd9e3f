# frozen_string_literal: true

require_relative "execution"

module Fairlead
  module ActiveJob
    # Tells the job-iteration gem when a worker is stopping or a job should give way, so that the job saves its cursor and ends.
    module Iteration
      STOPPING = -> { Execution.current&.stopping? || false }

      # An interruption adapter that the app has registered itself stays. The gem has no public way to ask for one without a warning.
      def self.register
        adapters = ::JobIteration::InterruptionAdapters
        return if adapters.respond_to?(:registry, true) && adapters.send(:registry).key?(:fairlead)

        adapters.register(:fairlead, STOPPING)
      end

      # The app may load the gem at any time, even from the job's own file, so this looks for it when a job starts.
      def perform_now
        Iteration.register if defined?(::JobIteration::InterruptionAdapters)
        super
      end
    end
  end
end
