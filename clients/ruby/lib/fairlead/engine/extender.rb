# frozen_string_literal: true

require_relative "courier"
require_relative "pause"

module Fairlead
  class Engine
    # Renews each lease when a third of it has passed, and sends progress along.
    class Extender
      TICK = 0.1 # seconds between looks; the jobs that fall due meanwhile share a request

      def initialize(settings, state)
        @state = state
        # What is left of a lease says nothing of its length if this process has stood still, so the agent is told only a written one.
        @lease = settings.lease && Duration.spell(settings.lease)
        @courier = Courier.new(settings, state)
        @pause = Pause.new
      end

      def run
        until @state.over?
          @state.await { !@state.held.empty? }
          sleep(TICK)
          extensions = @state.change { due(Duration.now) }
          renew(extensions) unless extensions.empty?
        end
      ensure
        @courier.close
      end

      private

      def due(now)
        return [] if @state.stalled || @state.over?

        @state.held.values.select { |job| !job.revoked && job.extend_at <= now }.map do |job|
          job.extend_at = now + (job.lease / 3) # before the request: progress that comes meanwhile moves it up again
          { token: job.token, result: "extend", lease: @lease, progress: job.progress }.compact
        end
      end

      def renew(extensions)
        statuses = @courier.ask(extensions)
        extensions.zip(statuses) do |extension, status|
          case status
          when "ok" then next
          when "already_settled" then ended_elsewhere(extension[:token])
          when "unavailable" then @state.change { @state.held[extension[:token]]&.extend_at = 0.0 }
          else @state.revoke(extension[:token], status)
          end
        end
        statuses.include?("unavailable") ? @pause.take : @pause.reset
      end

      # If the handler has ended, the status is about its own settlement.
      def ended_elsewhere(token)
        @state.change { @state.revoke(token, "expired") if @state.held[token]&.running }
      end
    end
  end
end
