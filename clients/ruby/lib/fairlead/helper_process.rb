# frozen_string_literal: true

require "rbconfig"
require "socket"
require_relative "channel"

module Fairlead
  # An Engine in another process, as its worker sees it. There it extends leases even while native code holds this one's interpreter lock.
  class HelperProcess
    # The helper loads this very copy of the gem, and nothing of the app or its bundle.
    COMMAND = [RbConfig.ruby, "--disable-gems", "-r", File.expand_path("helper.rb", __dir__), "-e", "Fairlead::Helper.main"].freeze
    ENVIRONMENT = { "RUBYOPT" => nil, "RUBYLIB" => nil }.freeze
    LOST = "the worker's helper process has ended, and its jobs went back to the queue: restart the worker"

    # Returns a helper that posts its events to the queue, or nil if none starts.
    def self.start(settings, events)
      helper = new
      helper.launch(settings, events)
      helper
    rescue SystemCallError, IOError, NotImplementedError => e
      helper.close
      Fairlead.logger.warn("no helper process (#{e.message}): native code that blocks Ruby for a whole lease loses its job")
      nil
    end

    def launch(settings, events)
      spawn_helper
      @channel.write([settings.to_h, Process.pid])
      raise IOError, "it ended at once" unless @channel.read

      Thread.new do
        while (event = @channel.read)
          events << event
        end
        events << [:error, "helper_lost", LOST, 0]
      end
    end

    def tell(*command)
      @channel.write(command)
    end

    def close
      @channel&.close
      return unless @pid && !Process.wait(@pid, Process::WNOHANG)

      Process.kill("KILL", @pid)
      Process.wait(@pid)
    rescue Errno::ECHILD, Errno::ESRCH
      nil # the app has reaped it
    end

    private

    def spawn_helper
      ours, theirs = UNIXSocket.pair
      @channel = Channel.new(ours)
      @pid = Process.spawn(ENVIRONMENT, *COMMAND, 3 => theirs, in: File::NULL, out: File::NULL, pgroup: true)
    ensure
      theirs&.close
    end
  end
end
