# frozen_string_literal: true

require_relative "duration"

module Fairlead
  # Stops workers at SIGTERM and Ctrl-C.
  class Signals
    ECHO = 0.5 # seconds in which another Ctrl-C is the same request: a terminal signals the whole group, and a launcher forwards it too

    # Traps the signals while the block runs.
    def self.stopping(workers)
      signals = new(workers)
      yield
    ensure
      signals&.restore
    end

    def initialize(workers)
      @workers = workers
      @pid = Process.pid
      @interrupted_at = nil
      @before = %w[TERM INT].to_h { |name| [name, Signal.trap(name) { received(name) }] }
    end

    def restore
      @before.each { |name, handler| Signal.trap(name, handler || "DEFAULT") }
    end

    private

    def received(name)
      return pass_on(name) unless Process.pid == @pid

      @workers.each(&:stop)
      return unless name == "INT"

      @interrupted_at ||= Duration.now
      raise Interrupt if Duration.now - @interrupted_at > ECHO
    end

    # A process that a handler has forked inherits the traps, and must still end when it is told to.
    def pass_on(name)
      restore
      Process.kill(name, Process.pid)
    end
  end
end
