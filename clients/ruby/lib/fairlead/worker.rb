# frozen_string_literal: true

require "securerandom"
require_relative "crew"
require_relative "engine"
require_relative "failure_log"
require_relative "helper_process"
require_relative "kinds"
require_relative "outcome"
require_relative "running_delivery"
require_relative "skipped_steps"

module Fairlead
  # A capsule, and the block that handles its jobs. Each job runs in a new thread, so no thread-local value reaches a later job.
  class Worker
    CURRENT = :fairlead_message

    @process_seed = SecureRandom.hex(12)

    # Names this process to the agent, which counts all its sessions as one when it looks for the job that crashes it.
    def self.process_id
      "#{@process_seed}-#{Process.pid}"
    end

    attr_reader :capsule

    # Instead of a block, +handlers+ is a hash with one handler for each kind of job: see Kinds.
    #
    # +lease+ is how soon others get the jobs of a frozen worker; by default the capsule says. A handler that still runs +abandon_after+
    # past its time limit is abandoned, and a stopping worker waits as long for any revoked job. Each +middleware+ responds to
    # call(message) and yields, the first outermost. With +slots+, the worker declares its concurrency, and that many jobs run unless the
    # agent's configuration sets a limit. Without +helper+, threads of this process extend the leases.
    #
    # With +prefetch+, the worker holds up to so many further jobs for each handler, so that a free handler need not wait for the agent.
    # It does so only during a backlog of short jobs, only if the agent invites it, and never without +slots+.
    def initialize(capsule, handlers = nil, concurrency: 10, lease: nil, socket: nil, abandon_after: 5, middleware: [], slots: true,
                   prefetch: 0, helper: true, **kinds, &handler)
      @capsule = capsule.to_s
      @settings = Engine::Settings.new(
        capsule: @capsule, concurrency:, slots:, prefetch:, path: socket && Address.path(socket),
        lease: lease && Duration.seconds("lease", lease), abandon_after: Duration.seconds("abandon_after", abandon_after)
      )
      @handler = Kinds.handler(handlers, kinds, handler)
      @middleware = middleware.to_a
      @helper = helper
      @events = Queue.new
      @failures = FailureLog.new
      @skipped_steps = SkippedSteps.new
      @stopping = false
      validate
    end

    # Runs the middleware and the handler in this thread, as a test would.
    def call(message)
      outer = Fairlead.current_message
      Thread.current.thread_variable_set(CURRENT, message)
      message.step_run&.worker = self if message.is_a?(Message)
      enter(0, message)
    ensure
      Thread.current.thread_variable_set(CURRENT, outer)
    end

    # Calls the handler, and returns the job's settlement whatever it raises. +run+ is the job's Outage::Run, if an agent has delivered it.
    def attempt(message, run = nil)
      pid = Process.pid
      RunningDelivery.with(message.token, run) { call(message) }
      conclude(message, nil)
    rescue Exception => e # rubocop:disable Lint/RescueException -- a handler's exit or stack overflow fails its job, not the worker
      raise unless Process.pid == pid # in a process that the handler has forked, an exit is an exit

      conclude(message, e, run)
    end

    # Returns the settlement of a job whose handler has raised this error, or nil, and logs a failure.
    def conclude(message, error, run = nil)
      Outcome.settlement(message, error).tap { |settlement| @failures.add(message, settlement, run) }
    end

    # Works until #stop, without trapping signals. Raises Error if the agent refuses the worker, or abandoned handlers fill half its slots.
    def run
      return if stopping?

      engine = start_engine
      serve(engine, Crew.new(self, engine, @settings.path))
    ensure
      @stopping = true
      engine&.close
      @failures.flush(all: true)
    end

    # Takes no more jobs; #run returns once the running ones are settled. It is safe in any thread and in a trap, and it is final.
    def stop
      @stopping = true
      @events << [:stop]
      nil
    end

    # Ends #run at once. The jobs that still run go back to the queue.
    def close
      @stopping = true
      @events << [:over]
      nil
    end

    def stopping?
      @stopping
    end

    private

    def validate
      concurrency = @settings.concurrency
      raise ArgumentError, "concurrency is #{concurrency.inspect}: use 1 or more" unless concurrency.is_a?(Integer) && concurrency.positive?

      validate_prefetch(@settings.prefetch, Engine::Allowance::MAX_PREFETCH)
      raise ArgumentError, "abandon_after is negative: use 0 seconds or more" if @settings.abandon_after.negative?
      raise ArgumentError, "each middleware must respond to call(message), and yield" unless @middleware.all? { |one| one.respond_to?(:call) }
    end

    def validate_prefetch(prefetch, most)
      raise ArgumentError, "prefetch is #{prefetch.inspect}: use 0 to #{most}" unless prefetch.is_a?(Integer) && prefetch.between?(0, most)
    end

    # Each middleware sees a pause as Paused, even if the code inside it has swallowed or wrapped that. A test may pass any object as
    # the message.
    def enter(depth, message)
      steps = message.step_run if message.is_a?(Message)
      return invoke(depth, message) unless steps

      result = steps.enforce { invoke(depth, message) }
      @skipped_steps.warn(message, steps.uncalled) if depth.zero? && !message.handled_failure
      result
    end

    def invoke(depth, message)
      depth == @middleware.size ? @handler.call(message) : @middleware[depth].call(message) { enter(depth + 1, message) }
    end

    def start_engine
      @settings.path = Address.configured(@settings.path || Fairlead.configuration.socket)
      @settings.process_id = Worker.process_id
      @settings.pid = Process.pid
      (HelperProcess.start(@settings, @events) if @helper) || Engine.new(@settings, @events).tap(&:start)
    end

    def serve(engine, crew)
      loop do
        case @events.pop
        in [:deliver, deliveries, received] then crew.deliver(deliveries, received)
        in [:revoke, token, reason] then crew.revoke(token, reason)
        in [:log, level, text] then Fairlead.logger.public_send(level, text)
        in [:abandoned, token, text] then Fairlead.logger.error([text, *crew.backtrace(token)].join("\n\tfrom "))
        in [:probe] then engine.tell(:alive)
        in [:stop] then engine.tell(:stop)
        in [:stopping] then @stopping = true
        in [:error, code, detail, status] then raise Error.new(code, detail, status:)
        in [:over] then return
        end
      end
    ensure
      crew.revoke_all("expired")
    end
  end
end
