# frozen_string_literal: true

require "socket"

module Fairlead
  module ActiveJob
    # Sends the notices that a systemd unit with Type=notify and WatchdogSec expects. See sd_notify(3).
    class Systemd
      MAX_PAUSE = 1.0 # seconds between two looks at the worker
      PINGS_PER_TIMEOUT = 4 # busy jobs can delay the thread that sends them

      # Reports that the worker is ready, runs the block, and reports that it stops. Outside such a unit, it only runs the block.
      def self.reporting(worker, &)
        address = ENV.fetch("NOTIFY_SOCKET", "")
        address.empty? ? yield : new(address, worker).report(&)
      end

      def initialize(address, worker)
        @address = address
        @worker = worker
        @timeout = watchdog_timeout
        @stopping = @warned = false
      end

      def report
        notify("READY=1")
        thread = Thread.new { watch }
        yield
      ensure
        thread&.kill&.join
        report_stop
      end

      private

      # Returns the seconds after which systemd kills a silent process, or nil if it does not watch this one.
      def watchdog_timeout
        microseconds = ENV.fetch("WATCHDOG_USEC", "").to_i
        microseconds / 1e6 if microseconds.positive? && ENV.fetch("WATCHDOG_PID", Process.pid).to_i == Process.pid
      end

      # The pings go on while the last jobs finish.
      def watch
        loop do
          report_stop if @worker.stopping?
          notify("WATCHDOG=1") if @timeout
          sleep(@timeout ? [@timeout / PINGS_PER_TIMEOUT, MAX_PAUSE].min : MAX_PAUSE)
        end
      end

      def report_stop
        notify("STOPPING=1") unless @stopping
        @stopping = true
      end

      # An address that begins with @ is in Linux's abstract namespace.
      def notify(text)
        socket = Socket.new(:UNIX, :DGRAM)
        socket.sendmsg_nonblock(text, 0, Socket.sockaddr_un(@address.sub(/\A@/, "\0")))
      rescue SystemCallError, ArgumentError => e
        Fairlead.logger.warn("systemd did not get the notice #{text} at NOTIFY_SOCKET=#{@address}: #{e.message}") unless @warned
        @warned = true
      ensure
        socket&.close
      end
    end
  end
end
