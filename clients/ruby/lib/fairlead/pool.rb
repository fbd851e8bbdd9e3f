# frozen_string_literal: true

require_relative "connection"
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
      @waits = Waits.new(path)
    end

    # Makes a short call, once fewer than MAX_CALLS are under way.
    def call(...)
      turn = @turns.push(true)
      long_call(...)
    ensure
      @turns.pop if turn
    end

    # Makes a call that others must not queue behind.
    def long_call(...)
      connection = @lock.synchronize { @idle.pop } || Connection.new(@path)
      connection.call(...)
    ensure
      @lock.synchronize { @idle.size < MAX_CALLS ? @idle.push(connection) : connection.close } if connection
    end
  end
end
