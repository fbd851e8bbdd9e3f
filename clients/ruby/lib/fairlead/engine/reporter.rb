# frozen_string_literal: true

module Fairlead
  class Engine
    # Tells the agent what keeps it from blaming the wrong jobs: that the worker stops, or that its process is blocked.
    class Reporter
      def initialize(settings)
        @connection = Connection.new(settings.path)
        @reports = Queue.new
      end

      # Jobs that are lost from now on were cut off by a deploy, and did not crash the worker.
      def stopping(session)
        @reports << [session, "stop"] if session
      end

      # Jobs that time out now may only have waited for a neighbour. The watchdog repeats it, so one unsent report is enough.
      def blocked(session)
        @reports << [session, "blocked"] if session && @reports.empty?
      end

      def close
        @reports << nil
      end

      def run
        while (report = @reports.pop)
          post(*report)
        end
      ensure
        @connection.close
      end

      private

      def post(session, what)
        @connection.call("POST", "/v1/session/#{session}/#{what}")
      rescue Error
        nil # an absent agent has no session
      end
    end
  end
end
