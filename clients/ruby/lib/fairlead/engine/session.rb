# frozen_string_literal: true

require "socket"
require_relative "pause"

module Fairlead
  class Engine
    # Holds the connection by whose end the agent notices that this process is gone, and hears what is revoked.
    class Session
      def initialize(settings, state, reporter)
        @settings = settings
        @state = state
        @reporter = reporter
        @connection = Connection.new(settings.path)
        @pause = Pause.new
      end

      def run
        until @state.over?
          lost(listen)
          @pause.take
        end
      end

      def hang_up
        @connection.shut(:RDWR)
      end

      private

      # The pid comes from the settings, because this code may run in the helper process.
      def headers
        { "Fairlead-Process" => @settings.process_id, "Fairlead-Host" => Address.escape(Socket.gethostname), "Fairlead-Pid" => @settings.pid.to_s }
      end

      # Returns why the session has ended.
      def listen
        @connection.call("GET", "/v1/session", "", headers) do |event|
          break if @state.over?

          opened(event["session"]) if event["session"]
          @state.revoke(event["token"], event["reason"]) if event["event"] == "revoked"
          @state.change { @state.drained = true } if event["event"] == "draining"
        end
        "the agent is gone"
      rescue Error => e
        @state.stop(e) if e.final?
        e.message
      end

      # An agent that has just come back learns at once what still runs here.
      def opened(id)
        @pause.reset
        @state.change do
          @state.log(:warn, "#{@settings.capsule}: the agent is back") if @state.away_since
          @state.session = id
          @state.away_since = nil
          @state.drained = false
          @state.held.each_value { |job| job.extend_at = 0.0 }
        end
        @reporter.stopping(id) if @state.stopping?
      end

      def lost(why)
        @state.change do
          @state.log(:warn, "#{@settings.capsule}: #{why}; trying again") unless @state.away_since || @state.over? || @state.error
          @state.session = nil
          @state.buffer&.session_ended
          @state.away_since ||= Duration.now
        end
      end
    end
  end
end
