# frozen_string_literal: true

require "socket"
require_relative "errors"

module Fairlead
  # A connected Unix socket with buffered reads and a time limit. Reads and #write raise Broken when it breaks.
  # An exception that the caller's own timeout raises during a wait passes through, whatever its class.
  class Wire
    # The connection has failed.
    class Broken < IOError; end

    # The agent has closed the connection.
    class Ended < Broken; end

    # The agent has closed the connection without reading all that was sent. Only that resets a Unix socket.
    class Reset < Ended; end

    PATIENCE = 60 # seconds until a silent agent counts as gone: it pings every 15 s, and answers each call within 45 s
    READ_SIZE = 65_536

    def initialize(path)
      @socket = UNIXSocket.new(path)
      @unread = String.new
      @scratch = String.new
    rescue Errno::EACCES, Errno::EPERM
      raise Error.new("forbidden", "this user may not open #{path}: check listen.mode in the agent's configuration")
    rescue SystemCallError, ArgumentError => e
      cure = "Start one (fairlead run --dev), or set FAIRLEAD_SOCKET to its socket"
      raise Error.new("no_agent", "no agent answers on #{path}: #{e.message.split(" - ").first}. #{cure}")
    end

    # Whether the agent has closed this idle connection, so that a request on it would be lost.
    def stale?
      @socket.recv_nonblock(1, Socket::MSG_PEEK, exception: false) != :wait_readable
    rescue SystemCallError
      true
    end

    # Writes a request. The agent answers a batch while it reads, and stops reading when nobody takes the answer, so this reads too.
    # It returns whether all was sent.
    def write(bytes)
      until bytes.empty?
        sent = transfer { @socket.write_nonblock(bytes, exception: false) }
        next bytes = bytes.byteslice(sent..) unless sent == :wait_writable

        readable, = await([@socket]) || raise(Broken, "the agent reads nothing")
        fill unless readable.empty?
      end
      true
    rescue Ended
      false # an agent can refuse a request before it has read all of it, and its answer says why
    end

    # Writes while another thread reads.
    def append(bytes)
      @socket.write(bytes)
    end

    def line
      fill until (size = @unread.index("\r\n"))
      read(size + 2).chomp
    end

    def read(size)
      fill while @unread.bytesize < size
      @unread.slice!(0, size)
    end

    # Ends the connection, or one direction of it, under a thread that is waiting for an answer.
    def shut(how)
      @socket.shutdown(how)
    rescue IOError, SystemCallError
      nil # it is closed already
    end

    def close
      @socket.close
    end

    private

    def fill
      while (got = transfer { @socket.read_nonblock(READ_SIZE, @scratch, exception: false) }) == :wait_readable
        await(nil) || raise(Broken, "nothing came for #{PATIENCE} s")
      end
      @unread << (got || raise(Ended, "the connection ended"))
    end

    # Runs a read or a write that does not block.
    def transfer
      yield
    rescue Errno::EPIPE, Errno::ECONNRESET => e
      raise Reset, e.message
    rescue IOError, SystemCallError => e
      raise Broken, e.message
    end

    # Waits until the socket is readable, or one of +writers+ is writable. It returns what IO.select does.
    #
    # Under a fiber scheduler, a thread waits on the fiber's behalf. Otherwise IO.select would stop all fibers on Ruby 3.1, and
    # wait_readable would lose the caller's timeout: version 1 of the async gem takes that exception for the end of the wait.
    def await(writers)
      return select(writers) unless Fiber.current_scheduler

      waiter = Thread.new do
        Thread.current.report_on_exception = false
        select(writers)
      end
      waiter.value
    ensure
      waiter&.kill
    end

    def select(writers)
      IO.select([@socket], writers, nil, PATIENCE)
    rescue IOError, Errno::EBADF => e
      @socket.closed? ? raise(Broken, e.message) : raise
    end
  end
end
