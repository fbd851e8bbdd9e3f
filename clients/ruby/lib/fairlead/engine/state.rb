# frozen_string_literal: true

require "monitor"
require_relative "buffer"
require_relative "held"
require_relative "pulls"

module Fairlead
  class Engine
    # What the parts of an engine share. Read and write its attributes inside #change or #await.
    class State
      ACCEPTED = %w[ok already_settled cancelled].freeze

      # The jobs in hand, by token, and the open pulls.
      attr_reader :held, :pulls

      # The Buffer, or nil unless the worker asks to prefetch.
      attr_reader :buffer

      # Why the worker ends, unless it was asked to.
      attr_reader :error

      # The open session's id, or nil, and since when there has been none.
      attr_accessor :session, :away_since

      # Whether the agent of the latest session has announced its stop.
      attr_accessor :drained

      # When the worker's process was sent a probe that it has not answered yet: after a handler was abandoned, and as a routine.
      attr_accessor :probed_at, :pinged_at

      # Whether the handlers cannot run, so that nothing is pulled or extended.
      attr_accessor :stalled

      # +settle+ is for the Buffer.
      def initialize(settings, events, settle)
        @settings = settings
        @events = events
        @lock = Monitor.new
        @changed = @lock.new_cond
        @stopped = @lock.new_cond
        @held = {}
        @pulls = Pulls.new
        @stopping = @over = @stalled = @drained = false
        @buffer = (Buffer.new(settings, self, settle) if settings.slots && settings.prefetch.positive?)
      end

      def stopping? = @stopping
      def over? = @over
      def running = held.values.select(&:running)
      def free = @settings.concurrency - held.size
      def allowance = buffer ? buffer.allowance : 0
      def post(*event) = @events << event
      def log(level, text) = post(:log, level, text)

      # How many jobs the open session can run at once. Each handler that an earlier session has started takes a slot away.
      def slots = @settings.concurrency - held.each_value.count { |job| job.running && job.session != session }

      # Returns a condition variable of the lock, for a part that must not wake at each change.
      def new_condition = @lock.new_cond

      # Runs the block under the lock, and wakes those who wait.
      def change
        @lock.synchronize do
          @changed.broadcast
          yield
        end
      end

      # Returns the block's value once it is true. Returns nil after the timeout, or when the engine is closed.
      def await(timeout = nil)
        deadline = timeout && (Duration.now + timeout)
        @lock.synchronize do
          until (value = yield)
            left = deadline && (deadline - Duration.now)
            return if over? || left&.<=(0)

            @changed.wait(left)
          end
          value
        end
      end

      # Waits until the worker stops or the engine is closed. Unlike #await, it does not wake for each job.
      def await_stop
        @lock.synchronize { @stopped.wait_until { @stopping } }
      end

      def stop(error = nil)
        change do
          @error ||= error
          post(:stopping) unless @stopping
          @stopping = true
          @stopped.broadcast
          buffer&.advance
        end
      end

      def close
        change do
          @stopping = @over = true
          @stopped.broadcast
          buffer&.close
        end
      end

      # Holds the jobs of a pull and passes them on, under the lock so that no revocation overtakes them.
      def take(pull)
        change do
          pull.jobs.each { |delivery, _| held[delivery["token"]] = Held.new(delivery, @settings.lease, pull.session) }
          received = Process.clock_gettime(Process::CLOCK_REALTIME)
          buffer ? buffer.take(pull, received) : post(:deliver, pull.jobs, received)
          pull.revoked.each { |token, reason| revoke(token, reason) if held.key?(token) }
        end
      end

      # Returns the settlements without those that only an earlier session could take.
      def sendable(settlements)
        buffer ? @lock.synchronize { settlements.reject { |settlement| buffer.stale?(settlement) } } : settlements
      end

      # Frees the slots of the jobs whose settlements were answered, and returns the settlements that have to be sent again.
      # A courier deals with one that a pull has found invalid.
      def confirm(settlements, statuses)
        again, answered = settlements.zip(statuses).partition do |settlement, status|
          status == "unavailable" || (status == "invalid" && settlement[:result] != Buffer::UNSTARTED)
        end
        change do
          answered.each do |settlement, status|
            next buffer.confirm(settlement[:token]) if settlement[:result] == Buffer::UNSTARTED

            job = held.delete(settlement[:token])
            next if ACCEPTED.include?(status) || job.revoked

            log(:warn, "#{job} may run again, because its #{settlement[:result]} was not accepted: #{status}")
          end
        end
        again.map(&:first)
      end

      def revoke(token, reason)
        change do
          job = held[token]
          next pulls.revoke_early(token, reason) unless job
          next if !job.running && buffer&.revoke(job)
          next unless job.revoke(reason, Duration.now)

          log(:warn, "#{job} was revoked: #{job.revoked}")
          post(:revoke, token, job.revoked)
        end
      end

      # Keeps a job's progress, which goes out with its next extension: now.
      def progress(token, text)
        change do
          held[token]&.progress = text
          held[token]&.extend_at = 0.0
        end
      end
    end
  end
end
