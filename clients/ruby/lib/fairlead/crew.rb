# frozen_string_literal: true

require_relative "engine/buffer"
require_relative "message"
require_relative "outage"
require_relative "step_store"

module Fairlead
  # The handlers of a running worker. It tells the engine of each job's end exactly once.
  class Crew
    # A job that has waited behind a blocking handler for this many seconds, and this share of its time limit, is fetched again.
    STALE_AFTER = 1.0
    STALE_SHARE = 0.1

    # +path+ is the socket of the worker's agent, or nil to look for it.
    def initialize(worker, engine, path = nil)
      @path = path
      @worker = worker
      @engine = engine
      @pid = Process.pid
      @lock = Mutex.new
      @messages = {}
      @threads = {}
    end

    # Starts jobs that the engine received at this Unix time.
    def deliver(deliveries, received)
      deliveries.each do |delivery, data|
        next give_back(delivery["token"]) if delivery["prefetched"] && @worker.stopping?

        message = Message.new(data, delivery, StepStore.new(@path, delivery)) { |progress| @engine.tell(:progress, delivery["token"], progress) }
        @lock.synchronize { @messages[message.token] = message }
        Thread.new { work(Outage::Run.new(message, @path, received, delivery["deadline"], @worker)) }.name = "fairlead job"
      end
    end

    def revoke(token, reason)
      @lock.synchronize { @messages[token] }&.revoke(reason)
    end

    # Returns where a running handler is, the innermost call first.
    def backtrace(token)
      @lock.synchronize { @threads[token] }&.backtrace || []
    end

    def revoke_all(reason)
      @lock.synchronize { @messages.values }.reject(&:revoked?).each { |message| message.revoke(reason) }
    end

    private

    # The engine has passed this job on before it heard of the stop.
    def give_back(token)
      @engine.tell(:stop)
      @engine.tell(:ended, { token:, result: Engine::Buffer::UNSTARTED })
    end

    def work(run)
      message = run.message
      @lock.synchronize { @threads[message.token] = Thread.current }
      settlement = skipped(message, run.received) || @worker.attempt(message, run)
    ensure
      # When the process ends, Ruby kills this thread. The job is then lost with its session, which is not a failure of its own.
      # A process that the handler has forked does not speak for the job either.
      if Thread.main.alive? && Process.pid == @pid
        finish(message, settlement || @worker.conclude(message, ThreadError.new("the handler's thread was killed")))
      end
    end

    def skipped(message, received)
      return { token: message.token, result: "nack", reason: "revoked: #{message.revoked_reason}" } if message.revoked?

      limit = message.timeout_at
      waited = Process.clock_gettime(Process::CLOCK_REALTIME) - received
      return unless limit && waited > [STALE_AFTER, STALE_SHARE * (limit.to_f - received)].max

      { token: message.token, result: "snooze", delay: "1ms", cost: 0, reason: "its worker was busy" }
    end

    def finish(message, settlement)
      @lock.synchronize do
        @messages.delete(message.token)
        @threads.delete(message.token)
      end
      @engine.tell(:stop) if @worker.stopping? # the free slot must not overtake the stop
      @engine.tell(:ended, settlement)
    end
  end
end
