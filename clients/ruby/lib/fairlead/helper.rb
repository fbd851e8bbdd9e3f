# frozen_string_literal: true

require_relative "channel"
require_relative "engine"

module Fairlead
  # The program of the helper process. It runs an Engine for as long as its worker's process exists, and never runs the app's code.
  class Helper
    def self.main
      # A supervisor may signal every process, and the helper has to outlast the drain.
      %w[TERM INT HUP].each { |name| Signal.trap(name, "IGNORE") }
      channel = Channel.new(UNIXSocket.for_fd(3))
      settings, pid = channel.read || exit!(0)
      Process.setproctitle("fairlead helper of #{pid}")
      new(channel, pid).serve(Engine::Settings.new(**settings))
    end

    def initialize(channel, pid)
      @channel = channel
      @pid = pid
    end

    def serve(settings)
      events = Queue.new # the worker may not read for a long time
      engine = Engine.new(settings, events, self)
      @channel.write([:ready])
      Thread.new { loop { @channel.write(events.pop) } }
      engine.start
      while (command = @channel.read)
        engine.tell(*command)
      end
      exit!(0)
    end

    # Ends this process if the worker is dead, and something that it forked holds the channel open.
    def follow_worker
      exit!(0) unless Process.ppid == @pid
    end

    # Whether a signal or a debugger has stopped the worker.
    def worker_frozen?
      stat = "/proc/#{@pid}/stat"
      state = File.exist?(stat) ? File.binread(stat).rpartition(")").last : IO.popen(["ps", "-o", "state=", "-p", @pid.to_s], &:read)
      state.lstrip.start_with?("T", "t")
    rescue SystemCallError
      false
    end

    # Ends a worker in which no error can be raised any more. A container's first process gets only the signals that it handles, and
    # Ruby handles SIGSEGV without its lock.
    def kill_worker(names)
      $stderr.write("fairlead: killing the worker, because abandoned handlers still block it: #{names}\n")
    ensure
      Process.kill(@pid == 1 ? "SEGV" : "KILL", @pid)
      exit!(1)
    end
  end
end
