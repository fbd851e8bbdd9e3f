# frozen_string_literal: true

require_relative "pause"
require_relative "pull_call"
require_relative "settler"

module Fairlead
  class Engine
    # Takes jobs, never more than there are free handlers, plus what the Buffer allows. Pulls says when pulls overlap.
    #
    # Each open pull has a thread. Of the other threads, the one that has the turn waits until the next pull is due.
    class Puller
      CARRY_WAIT = 0.005 # seconds that an ack waits for a pull to carry it
      START_TIME = 0.0002 # seconds that it takes, roughly, to start a job in its thread

      # +settle+ gets each settlement that needs a request of its own, under the state's lock. +background+ runs its block in a new thread.
      def initialize(settings, state, settle:, background:)
        @settings = settings
        @state = state
        @settle = settle
        @background = background
        @call = PullCall.new(settings, state)
        @pause = Pause.new
        @turn = Mutex.new
        @pulls = state.pulls # the state's lock guards this and what follows
        @threads = [] # beside the one that calls #run
        @idle_threads = 1
        @linger_until = 0.0 # the latest jobs have ended by then, if they are quick
      end

      # Pulls until the engine stops, and no pull is open.
      def run
        work
        @threads.each(&:join)
      ensure
        @call.close_idle
      end

      def hang_up(how)
        @call.hang_up(how)
      end

      private

      def work
        while (pull = @turn.synchronize { await_pull })
          perform(pull)
        end
      end

      # Returns the next pull once it is due, or nil at the stop.
      def await_pull
        loop do
          wait = @state.await { carry_wait if @state.stopping? || @pulls.pending? || wanted }
          linger
          pull = @state.await(wait || 0) { @state.stopping? || open_pull }
          return pull if pull.is_a?(Pulls::Pull)

          stopping = @state.stopping? # read first, because no ack is added after the stop
          @state.change { settle_pending }
          return if stopping
        end
      end

      def carry_wait = least(@state.allowance) > 1 ? Buffer::BATCH_WAIT : CARRY_WAIT

      # Waits for handlers that are about to end, so that many quick jobs cost one request.
      def linger
        @state.await(@linger_until - Duration.now) { !@pulls.invited || @state.held.each_value.none?(&:running) }
      end

      def wanted(allowance = @state.allowance)
        @pulls.wanted(@state.session, @state.free + allowance, least(allowance)) if @state.session && !@state.stalled
      end

      def least(allowance) = @state.buffer&.least(allowance) || 0

      def open_pull
        withdraw unless @pulls.invited == @state.session
        allowance = @state.allowance # read once, because it changes with the time
        return unless (jobs = wanted(allowance))

        pull = @pulls.add(jobs, @state.session, @state.slots, @state.buffer&.extra_slots(allowance) || 0)
        @idle_threads -= 1
        @call.close_idle(keep: 1) unless @pulls.invited
        add_thread if @pulls.invited && @idle_threads.zero?
        pull
      end

      def add_thread
        @threads << @background.call { work }
        @idle_threads += 1
      rescue ThreadError # the process may have no more threads, so the next pull waits for one that is open
        withdraw
      end

      # Ends the overlap until a response invites it again.
      def withdraw
        @pulls.invited = nil
        settle_pending
      end

      def settle_pending
        @pulls.take_pending.each(&@settle)
      end

      def perform(pull)
        response = @call.ask(pull)
        @pause.reset
        @state.change do
          response.invites ? @pulls.invited = pull.session : withdraw
          @state.buffer&.note_invitation(response.prefetch, pull.session)
          @state.confirm(pull.acks.slice!(0..), response.statuses).each(&@settle)
          finish(pull, response.jobs)
        end
      rescue Error => e
        recover(pull, e)
      end

      def recover(pull, error)
        if @state.change { pause_after?(pull, error) }
          @state.log(:warn, "#{@settings.capsule}: #{error.message}") if error.status == 503
          @pause.take
        end
        @state.change { finish(pull, []) }
      end

      # The agent may have refused the pull for its acks. If not, it refuses the next one too, which carries none.
      def pause_after?(pull, error)
        @state.stop(error) if error.final? && pull.acks.empty? && !@state.stopping?
        pull.acks.slice!(0..).each(&@settle)
        withdraw
        !@state.stopping? && @pulls.count == 1 # pulls that fail together share one pause
      end

      def finish(pull, jobs)
        @idle_threads += 1
        @pulls.finish(pull, jobs) do |first|
          @state.take(first)
          @linger_until = Duration.now + (Settler::LINGER + (first.jobs.size * START_TIME)).clamp(..CARRY_WAIT)
          first.jobs = [] # an idle thread keeps no payloads
        end
      end
    end
  end
end
