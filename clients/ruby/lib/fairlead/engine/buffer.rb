# frozen_string_literal: true

require_relative "../duration"
require_relative "allowance"

module Fairlead
  class Engine
    # The jobs that wait for a handler, in a worker that asks to prefetch. They wait in the engine, so they go back in time even while a
    # handler blocks the worker's process. Call every method but #run under the State's lock.
    class Buffer
      UNSTARTED = "unstarted"
      INVITATIONS = %w[all keep_one].freeze
      PATIENCE = 0.2 # seconds after which a waiting job goes back
      TIME_LIMIT_SHARES = 20 # it also goes back after one part in so many of its time limit
      # From an allowance of so many jobs for each handler, a pull is deferred until it can ask for one job each, or for as many as wait.
      BATCH_FROM = 3
      BATCH_WAIT = 0.02 # seconds that an ack waits to travel with such a pull

      # +job+ is the Held, and +frame+ has its metadata and its payload. +received+ is a Unix time, and +due+ is when it goes back.
      # A job is +prefetched+ if its pull has declared more slots than the worker has handlers.
      Entry = Struct.new(:job, :frame, :received, :prefetched, :due)

      # +settle+ gets the settlement of each job that goes back, under the state's lock.
      def initialize(settings, state, settle)
        @concurrency = settings.concurrency
        @state = state
        @settle = settle
        @allowance = Allowance.new(settings.concurrency, settings.prefetch)
        @waiting = [] # the oldest first
        @levels = Hash.new(0) # how many of them have each level
        @tenants = Hash.new(0) # and each tenant
        @returning = {} # the jobs that went back, by token, until the agent has answered
        @running = Hash.new(0) # the running handlers, by tenant
        @busy = 0 # their sum
        @invited_in = nil # the latest session that has had an invitation
        @keeps_one = false # whether its latest invitation was keep_one
        @alarm = state.new_condition
        @alarm_at = Float::INFINITY
      end

      # Gives back the jobs that have waited too long, until the engine is closed. It does not wake for each job.
      def run
        @state.change do
          until @state.over?
            give_back_overdue
            @alarm_at = @waiting.map(&:due).min || Float::INFINITY
            @alarm.wait(@alarm_at.finite? ? [@alarm_at - Duration.now, 0.0].max : nil)
          end
        end
      end

      def close = @alarm.signal

      # How many jobs may wait now.
      def allowance = @allowance.at(Duration.now)

      # How many slots a pull declares beside the handlers.
      def extra_slots(allowance) = [allowance, @waiting.size].max

      # The least number of jobs that a pull asks for.
      def least(allowance) = allowance >= BATCH_FROM * @concurrency ? [@concurrency, @waiting.size].min : 0

      # Notes the header Fairlead-Prefetch of a response, or nil.
      def note_invitation(invitation, session)
        return unless session == @state.session

        @allowance.invited = invited = INVITATIONS.include?(invitation)
        return unless invited

        @invited_in = session
        @keeps_one = invitation == "keep_one"
      end

      # Takes the jobs of a pull, which the state holds already, and starts those that need not wait.
      def take(pull, received)
        now = Duration.now
        prefetched = pull.extra.positive?
        entries = pull.jobs.map { |frame| entry(frame, received, prefetched, now) }
        @allowance.pause(now) if pull.jobs.any? { |delivery, _| delivery["lock"] } # such a job holds its lock while it waits
        return start(entries.each { |one| occupy(one.job) }) unless prefetched || pull.session == @invited_in # no other job can go back

        give_back_overdue if @alarm_at <= now
        entries.each { |one| admit(one, pull) }
        advance
        give_back_if { |one| one.job.session != @state.session } unless pull.session == @state.session
        wake_at(entries.map(&:due).min) unless @waiting.empty?
      end

      # Gives the handler of a job to the next one. +settlement+ says how the job has ended.
      def ended(job, settlement)
        @busy -= 1
        count(@running, job.key, -1)
        @allowance.note_end(Duration.now) unless settlement[:result] == UNSTARTED
        give_back_overdue if @alarm_at <= Duration.now # after a freeze, this can come before the alarm
        advance
      end

      # Starts jobs on the free handlers. In a stopping worker, the others go back.
      def advance
        starting = []
        while @busy < @concurrency && (index = next_index)
          starting << @waiting.delete_at(index)
          count_waiting(starting.last.job, -1)
          occupy(starting.last.job)
        end
        start(starting)
        give_back_if { true } if @state.stopping?
      end

      # Gives back the jobs that may wait no longer.
      def give_back_overdue
        now = Duration.now
        @allowance.pause(now) if give_back_if { |one| one.due <= now }
      end

      # Gives back a revoked job if it is waiting. Returns whether no handler has the job, or will get it.
      def revoke(job) = @returning.key?(job.token) || give_back_if { |one| one.job.equal?(job) }

      # Returns a job to its place in the queue. The end of a session has done so already, and the next agent may not know this result.
      def give_back(job)
        return @state.held.delete(job.token) unless job.session == @state.session

        @returning[job.token] = job
        @settle.call({ token: job.token, result: UNSTARTED })
      end

      # Forgets a job that went back, whatever the agent has answered. It has not run, and an agent of 1.4.0 refuses the result.
      def confirm(token)
        @state.held.delete(token) if @returning.delete(token)
      end

      # Whether a settlement must not be sent any more.
      def stale?(settlement) = settlement[:result] == UNSTARTED && !@returning.key?(settlement[:token])

      # Forgets the jobs that no handler has started, after their session has ended.
      def session_ended
        @allowance.invited = false
        give_back_if { true }
        @returning.each_key { |token| @state.held.delete(token) }.clear
      end

      private

      def entry(frame, received, prefetched, now)
        job = @state.held.fetch(frame.first["token"])
        job.running = false
        frame.first["prefetched"] = true if prefetched # for the Crew, which may learn of a stop first
        Entry.new(job, frame, received, prefetched, now + [PATIENCE, (job.limit - now) / TIME_LIMIT_SHARES].min)
      end

      def admit(entry, pull)
        return give_back(entry.job) if pull.revoked.key?(entry.job.token) || (entry.prefetched && pull.session != @state.session)

        @waiting << entry
        count_waiting(entry.job, 1)
      end

      def count_waiting(job, change)
        count(@levels, job.priority, change)
        count(@tenants, job.key, change)
      end

      def count(counts, name, change)
        counts.delete(name) if (counts[name] += change).zero?
      end

      def wake_at(time)
        return unless time < @alarm_at

        @alarm_at = time
        @alarm.signal
      end

      # Within the queue of the oldest job that may start, the next is of the highest level, and then of a tenant that runs nothing here.
      def next_index
        level = @levels.keys.min
        any_idle = any_idle_tenant?
        best = nil
        @waiting.each_with_index do |one, index|
          next unless (best.nil? || precedes?(one.job, @waiting[best].job)) && may_start?(one)

          best = index
          break if one.job.priority == level && !(any_idle && @running.key?(one.job.key)) # no later job can precede it
        end
        best
      end

      # Whether the tenant of some waiting job runs nothing here.
      def any_idle_tenant? = @tenants.each_key.any? { |key| !@running.key?(key) }

      def may_start?(entry)
        return true unless entry.prefetched

        !@state.stopping? && !(@keeps_one && @busy == @concurrency - 1 && @running.key?(entry.job.key))
      end

      def precedes?(job, older)
        return job.priority < older.priority && job.queue == older.queue unless job.priority == older.priority

        !@running.key?(job.key) && @running.key?(older.key) && job.queue == older.queue
      end

      def occupy(job)
        job.running = true
        @busy += 1
        @running[job.key] += 1
      end

      def start(entries)
        entries.chunk(&:received).each { |received, some| @state.post(:deliver, some.map(&:frame), received) }
      end

      # Gives back the waiting jobs that the block selects, and returns whether there were any.
      def give_back_if(&)
        leaving, @waiting = @waiting.partition(&)
        leaving.each do |one|
          count_waiting(one.job, -1)
          give_back(one.job)
        end
        !leaving.empty?
      end
    end
  end
end
