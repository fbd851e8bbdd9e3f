# frozen_string_literal: true

require "English"
require_relative "execution"

module Fairlead
  module ActiveJob
    # Connects a job's class with the pauses of its run.
    module Pauses
      # A pause ends at this callback. It has passed the app's callbacks by then, so after_perform has not run. Active Job's log, its
      # after_discard callbacks and Rails' error reporter never see it. Before 7.0, the log is a callback too, which has to stay outside.
      def self.prepended(base)
        base.around_perform(prepend: ::ActiveJob::VERSION::MAJOR >= 7) do |job, perform|
          (running = Execution.current) ? running.perform(job, &perform) : perform.call
        end
      end

      # Continuations and job-iteration call this after an interruption. A continuation also calls it while it rescues an error, and so
      # can a job's own code. That counts as a failure.
      def retry_job(options = {})
        running = Execution.current
        error = $ERROR_INFO
        return self if running&.resume_in_place(self, options)

        super.tap { running&.note_handled(self, error) if error.is_a?(StandardError) }
      end
    end
  end
end
