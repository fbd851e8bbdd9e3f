# frozen_string_literal: true

require_relative "connection"
require_relative "outage"
require_relative "running_delivery"
require_relative "waits"

module Fairlead
  # The connections of one process to one agent. A call owns its connection until it has read the answer.
  class Pool
    MAX_CALLS = 64 # short calls under way at once: an agent takes 1,024 connections from all its apps

    @pools = {}
    @lock = Mutex.new

    # Returns the pool for an agent. A forked process gets a new one.
    def self.for(path)
      @lock.synchronize { @pools[[Process.pid, path]] ||= new(path) }
    end

    attr_reader :waits

    def initialize(path)
      @path = path
      @turns = SizedQueue.new(MAX_CALLS)
      @lock = Mutex.new
      @idle = []
      @draining = false
      @waits = Waits.new(path)
    end

    # Whether the latest answer came from an agent that is about to stop.
    def draining? = @draining

    # Like #call_once, but in a running job it waits for an agent that is away.
    def call(verb, target, body = "", headers = {}, &)
      call_once(verb, target, body, headers, &)
    rescue Error => e
      waiting ||= outage
      waiting.wait(e, repeatable: Outage.repeatable?(verb, target, headers))
      retry
    end

    # Returns the wait for a call that this thread makes.
    def outage = Outage.new(RunningDelivery.run, @path)

    # Makes a short call, once fewer than MAX_CALLS are under way.
    def call_once(...)
      turn = @turns.push(true)
      long_call(...)
    ensure
      @turns.pop if turn
    end

    # Makes a call that others must not queue behind.
    def long_call(...)
      connection = @lock.synchronize { @idle.pop } || Connection.new(@path)
      connection.call(...).tap { |answer| @draining = answer.headers["fairlead-state"] == "draining" }
    ensure
      @lock.synchronize { @idle.size < MAX_CALLS ? @idle.push(connection) : connection.close } if connection
    end
  end
end
