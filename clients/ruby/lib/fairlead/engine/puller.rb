# frozen_string_literal: true

require_relative "pause"

module Fairlead
  class Engine
    # Takes jobs, never more than there are free handlers.
    class Puller
      MAX_SLOTS = 100_000 # the most that the agent lets a worker declare

      MAX_PULL = 10_000 # jobs that the agent lets one pull ask for

      def initialize(settings, state)
        @settings = settings
        @state = state
        @connection = Connection.new(settings.path)
        @pause = Pause.new
        @warned = false
      end

      def run
        loop do
          query, slots = @state.await { @state.stopping? || next_pull }
          break if @state.stopping?

          pull(query, slots)
        end
      ensure
        @connection.close
      end

      def hang_up(how)
        @connection.shut(how)
      end

      private

      # Returns the next pull's query and the slots that it declares, or nil.
      def next_pull
        return unless @state.session && @state.free.positive? && !@state.stalled

        slots = @state.slots
        wait = slots < @settings.concurrency ? "1s" : "30s" # only a new pull can declare a slot again
        [{ max: [@state.free, MAX_PULL].min, wait:, session: @state.session, lease: @settings.lease && Duration.spell(@settings.lease) }, slots]
      end

      def pull(query, slots)
        headers = { "Accept" => "application/vnd.fairlead.frames", "Fairlead-Slots" => ([slots, MAX_SLOTS].min if @settings.slots) }.compact
        answer = @connection.call("POST", "/v1/capsules/#{Address.escape(@settings.capsule)}/pull?#{Address.query(query)}", "", headers)
        @pause.reset
        note_limit(answer.headers, slots)
        @state.take(frames(answer.body), query[:session]) unless answer.body.empty?
      rescue Error => e
        return if @state.stopping?
        return @state.stop(e) if e.final?

        @state.log(:warn, "#{@settings.capsule}: #{e.message}") if e.status == 503
        @pause.take
      end

      # Returns the metadata and the payload of each frame.
      def frames(body)
        found = []
        at = 0
        while at < body.bytesize
          size, meta = body.unpack("NN", offset: at)
          found << [Answer.parse(body.byteslice(at + 8, meta)), body.byteslice(at + 8 + meta, size - 4 - meta)]
          at += 4 + size
        end
        found
      end

      def note_limit(headers, slots)
        limit = headers.fetch("fairlead-concurrency", @settings.concurrency).to_i
        return if @warned || (limit >= slots && !headers.key?("fairlead-limited"))

        @warned = true
        @state.log(:warn, "capsule #{@settings.capsule} lets all its workers run #{limit} jobs at once, but this worker has " \
                          "#{@settings.concurrency} handlers: raise capsules[].concurrency in the agent's configuration")
      end
    end
  end
end
