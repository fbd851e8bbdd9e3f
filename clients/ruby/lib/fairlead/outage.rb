# frozen_string_literal: true

require "time"
require_relative "engine/pause"
require_relative "wire"

module Fairlead
  # The wait of one call for an agent that is away. Only the calls of a running job wait.
  class Outage
    MIN_PATIENCE = 30.0 # the least seconds that a job survives without an agent
    STOPPING_PATIENCE = 10.0 # seconds that a call waits while its worker is stopping: the agent may be gone for good, and a supervisor is waiting
    SOCKET_LAG = 1.0 # seconds that a socket may stay silent while the worker's agent answers: an agent opens its sockets one by one

    # A job that a worker is running. +path+ is the socket of the worker's agent, or nil to look for it. +received+ is a Unix time, and
    # +deadline+ is the end of the first lease, as the agent has written it.
    Run = Struct.new(:message, :path, :received, :deadline, :worker, :ended)

    # How long the calls of a job wait.
    class Run
      def over? = ended || message.revoked?
      def patience = [Time.iso8601(deadline).to_f - received, MIN_PATIENCE].max
    end

    # Whether the agent did not respond, or responded with 503 or 504.
    def self.causes?(error) = [503, 504].include?(error.status) || %w[no_agent outcome_unknown].include?(error.code)

    # Whether a second request changes nothing more than the first.
    def self.repeatable?(verb, target, headers)
      return true if %w[GET PUT].include?(verb) || target.match?(%r{\A/v1/queues/[^/]+/signals/})

      !headers["Fairlead-Id"].to_s.strip.empty? && !headers["Fairlead-Dedup"].to_s.strip.casecmp?("none")
    end

    # +run+ is the Run that makes the call, or nil. +path+ is the socket that it calls, or nil for the one that it finds.
    def initialize(run, path)
      @run = run
      @path = path
      @pause = Engine::Pause.new
      @began = @own_agent_away = Duration.now
    end

    # Pauses before the call is repeated after this error, or raises the call's error. An unknown outcome stays unknown.
    def wait(error, repeatable:)
      @unknown = error unless error.without_effect?
      if worth_waiting?(error, repeatable:)
        @pause.take
        return unless @run.over?
      end
      raise @unknown || error
    end

    # Whether the call should be repeated after this error. A full store, which has a reason, gets its room from jobs that end.
    def worth_waiting?(error, repeatable:)
      @run.ended = true if @run&.worker&.stopping? && Duration.now > @began + STOPPING_PATIENCE
      return false if @run.nil? || @run.over? || !Outage.causes?(error) || error.reason
      return false unless repeatable || error.without_effect?

      Duration.now < @began + @run.patience && !wrong_address?(error)
    end

    private

    def wrong_address?(error)
      @own_agent_away = Duration.now unless error.code == "no_agent" && served_elsewhere?
      Duration.now > @own_agent_away + SOCKET_LAG
    end

    # Whether the job's own agent listens on another socket than the call's.
    def served_elsewhere?
      return false if @run.path == @path

      Wire.new(@run.path || Address.discover).close
      true
    rescue Error
      false
    end
  end
end
