# frozen_string_literal: true

require_relative "allowance"
require_relative "courier"

module Fairlead
  class Engine
    # Sends pulls and reads their responses, for any number of threads. Each open pull has a connection.
    class PullCall
      MAX_SLOTS = 100_000 # the most that the agent lets a worker declare

      # +jobs+ has the metadata and the payload of each. +statuses+ has one for each ack that the pull has carried. +invites+ is about
      # overlapping pulls, and +prefetch+ is the invitation to prefetch, or nil.
      Response = Struct.new(:jobs, :statuses, :invites, :prefetch)

      def initialize(settings, state)
        @settings = settings
        @state = state
        @lock = Mutex.new # guards what follows
        @idle = []
        @busy = []
        @warned = false
      end

      # Raises Error, as Connection does.
      def ask(pull)
        body = pull.acks.empty? ? "" : Courier.encode(pull.acks)
        answer = with_connection { |connection| connection.call("POST", target(pull), body, headers(pull)) }
        note_limit(answer.headers, pull.slots)
        jobs = frames(answer.body)
        Response.new(jobs, shift_statuses(jobs, pull.acks), answer.headers.key?("fairlead-overlap"), answer.headers["fairlead-prefetch"])
      end

      def hang_up(how)
        @lock.synchronize { @busy.each { |connection| connection.shut(how) } }
      end

      # Closes the idle connections, except the +keep+ that were used last.
      def close_idle(keep: 0)
        @lock.synchronize { @idle.shift.close while @idle.size > keep }
      end

      private

      def with_connection
        connection = @lock.synchronize { @busy.push(@idle.pop || Connection.new(@settings.path)).last }
        yield connection
      ensure
        @lock.synchronize { @idle << @busy.delete(connection) } if connection
      end

      # Only a new pull can withdraw the extra slots or declare a slot again, and only the response confirms the acks.
      def wait(pull)
        return Duration.spell(Allowance::WINDOW) if pull.extra.positive?

        pull.slots < @settings.concurrency || pull.acks.any? ? "1s" : "30s"
      end

      def target(pull)
        query = { max: pull.wanted, wait: wait(pull), session: pull.session, lease: @settings.lease && Duration.spell(@settings.lease) }
        "/v1/capsules/#{Address.escape(@settings.capsule)}/pull?#{Address.query(query)}"
      end

      # The agent accepts a number only beside the slots.
      def headers(pull)
        declaration = @settings.slots ? { "Fairlead-Slots" => [pull.slots + pull.extra, MAX_SLOTS].min, "Fairlead-Pull-Number" => pull.number } : {}
        declaration["Fairlead-Handlers"] = [pull.slots, MAX_SLOTS].min if @state.buffer
        { "Accept" => "application/vnd.fairlead.frames", **declaration }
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

      # Returns the status of each ack. If some have failed, the first frame lists them, and is removed.
      def shift_statuses(frames, acks)
        failures = frames.dig(0, 0, "settle_failed") ? frames.shift.first["settle_failed"] : []
        statuses = failures.to_h { |failure| failure.values_at("token", "status") }
        acks.map { |ack| statuses.fetch(ack[:token], "ok") }
      end

      def note_limit(headers, slots)
        limit = headers.fetch("fairlead-concurrency", @settings.concurrency).to_i
        @lock.synchronize do
          return if @warned || (limit >= slots && !headers.key?("fairlead-limited"))

          @warned = true
        end
        @state.log(:warn, "capsule #{@settings.capsule} lets all its workers run #{limit} jobs at once, but this worker has " \
                          "#{@settings.concurrency} handlers: raise capsules[].concurrency in the agent's configuration")
      end
    end
  end
end
