# frozen_string_literal: true

require_relative "settler"

module Fairlead
  class Engine
    # The open pulls, and the acks that wait for the next one. Use it under the State's lock.
    #
    # A worker has one pull open, and a slot is free once the agent has confirmed its job's result. While the agent invites overlapping
    # pulls, a handler that acks need not wait for either: a further pull carries the ack, and asks for the slot's next job.
    class Pulls
      MAX_PULL = 10_000 # jobs that the agent lets one pull ask for
      MAX_PULLS = 16 # that are open at once
      OVERLAP_SHARES = 8 # a further pull must ask for more than one part in so many of what the open ones ask for
      MAX_CARRIED_OUTPUT = 16_384 # bytes: a full list of such outputs stays below the 4 MiB that the agent takes

      # A pull, from its request until its jobs have started. It carries +acks+ until its response, whose +jobs+ then wait for earlier
      # pulls. +revoked+ has the reasons, by token, of revocations that may have overtaken that response. Beside the +slots+ of its handlers,
      # it declares +extra+ ones for jobs that wait in the Buffer.
      Pull = Struct.new(:number, :wanted, :session, :slots, :extra, :acks, :jobs, :revoked, keyword_init: true)

      # The session, if the latest response has invited overlapping pulls.
      attr_accessor :invited

      def initialize
        @open = [] # in the order of their numbers
        @number = 0
        @pending = []
      end

      def count = @open.size
      def pending? = !@pending.empty?
      def take_pending = @pending.slice!(0..)

      # Keeps a result for the next pull if that can carry it, and returns whether it is so.
      #
      # Any result but a plain ack can change which job comes next, so its slot stays taken until the agent has applied it. A response
      # waits for the acks of its pull, so those of other queues than the latest job's go alone: such a queue may have lost its leader.
      def carry?(job, settlement)
        plain = settlement[:result] == "ack" && !job.revoked && settlement[:output].to_s.bytesize <= MAX_CARRIED_OUTPUT
        return false unless plain && invited && job.queue == @queue

        @pending << settlement
        true
      end

      # Returns how many jobs a new pull may ask for, or nil. Beside the +free+ slots, it counts those whose acks travel with a pull.
      def wanted(session, free, least)
        return if count.positive? && (invited != session || count == MAX_PULLS)

        requested = @open.sum(&:wanted)
        free += @open.sum { |pull| pull.acks.size } + [@pending.size, Settler::MAX_LIST].min - requested
        [free, MAX_PULL].min if free > requested / OVERLAP_SHARES && free >= least
      end

      def add(wanted, session, slots, extra)
        @open << Pull.new(number: @number += 1, wanted:, session:, slots:, extra:, acks: @pending.shift(Settler::MAX_LIST), jobs: [], revoked: {})
        @open.last
      end

      # Notes that a pull has returned. It yields each pull that has jobs and no open pull before it.
      def finish(pull, jobs)
        pull.jobs = jobs
        @open.delete_if { |other| other.equal?(pull) } if jobs.empty?
        while @open.first&.jobs&.any?
          @queue = @open.first.jobs.last.first["queue"]
          yield @open.shift
        end
      end

      # Notes the revocation of a job that an open pull may still bring.
      def revoke_early(token, reason)
        @open.each { |pull| pull.revoked[token] = reason }
      end
    end
  end
end
