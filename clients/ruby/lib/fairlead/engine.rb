# frozen_string_literal: true

require_relative "connection"
require_relative "engine/extender"
require_relative "engine/puller"
require_relative "engine/reporter"
require_relative "engine/session"
require_relative "engine/settler"
require_relative "engine/state"
require_relative "engine/watchdog"

module Fairlead
  # Everything between one capsule and its handlers. It takes commands by #tell and posts events to a queue, both as arrays of plain
  # values, so it can run in another process.
  #
  # Each part has a thread and a connection of its own, so that none waits behind another: the Puller, the Session, the Extender, the
  # Watchdog, the Reporter, and a Settler for each queue. They share a State. A job is held from its pull until the agent has answered
  # its settlement. A worker that asks to prefetch also has a Buffer.
  class Engine
    # Durations are seconds. With a nil path, each connection looks for the agent when it opens.
    Settings = Struct.new(:capsule, :concurrency, :slots, :prefetch, :lease, :path, :abandon_after, :process_id, :pid, keyword_init: true)

    HANG_UP = 2.0 # seconds that a stopping worker waits for the answers to its last pulls
    FLUSH = 10.0 # seconds that it waits, after its last handler, until the agent has heard of all jobs

    # +helper+ is the Helper in whose process it runs, if any.
    def initialize(settings, events, helper = nil)
      @settings = settings
      @events = events
      @state = State.new(settings, events, method(:settle))
      @puller = Puller.new(settings, @state, settle: method(:settle), background: method(:background))
      @reporter = Reporter.new(settings)
      @session = Session.new(settings, @state, @reporter)
      @watchdog = Watchdog.new(settings, @state, @reporter, helper)
      @settlers = Hash.new { |all, queue| all[queue] = Settler.new(settings, @state).tap { |settler| background { settler.run } } }
    end

    def start
      pulling, = [@puller, @session, @reporter, @watchdog, Extender.new(@settings, @state)].map { |part| background { part.run } }
      background { @state.buffer.run } if @state.buffer
      background { drain(pulling) }
    end

    def tell(*command)
      case command
      in [:ended, settlement] then ended(settlement)
      in [:progress, token, text] then @state.progress(token, text)
      in [:alive] then @state.change { @state.probed_at = @state.pinged_at = nil }
      in [:stop] then @state.stop
      end
    end

    # Ends at once. The jobs that are still held go back to the queue.
    def close
      @state.close
      @state.change { @settlers.each_value(&:close) }
      @puller.hang_up(:RDWR)
      @session.hang_up
      @reporter.close
    end

    private

    # A part that dies would leave the worker idle for ever, so it ends the worker.
    def background
      Thread.new do
        yield
      rescue StandardError => e
        @events << [:error, "internal", "the worker failed because of a bug; please report this: #{e.full_message(highlight: false)}", 0]
      end
    end

    def ended(settlement)
      @state.change do
        held = @state.held.fetch(settlement[:token])
        held.running = false
        @state.buffer&.ended(held, settlement)
        next @state.held.delete(held.token) if held.cut_off
        next @state.buffer.give_back(held) if settlement[:result] == Buffer::UNSTARTED

        final = held.final(settlement)
        settle(final) if @state.stopping? || !@state.pulls.carry?(held, final)
      end
    end

    # Call it under the state's lock.
    def settle(settlement)
      @settlers[@state.held.fetch(settlement[:token]).queue].add(settlement) unless @state.over?
    end

    def drain(pulling)
      @state.await_stop
      @reporter.stopping(@state.session)
      end_pull(pulling)
      flush
      close
      error = @state.error
      @events << (error ? [:error, error.code, error.detail, error.status] : [:over])
    end

    # Half of each connection stays open: either its pull ends without jobs, or they are on their way already.
    def end_pull(pulling)
      late = Duration.now + HANG_UP
      loop do
        @puller.hang_up(Duration.now < late ? :WR : :RDWR)
        break if pulling.join(0.1)
      end
    end

    def flush
      @state.await { @state.running.all?(&:abandoned) && !@state.probed_at }
      return if @state.await(FLUSH) { @state.held.each_value.all?(&:running) }

      untold = @state.change { @state.held.size - @state.running.size }
      @state.log(:warn, "#{@settings.capsule}: the results of #{untold} jobs did not reach the agent, so those jobs will run again")
    end
  end
end
