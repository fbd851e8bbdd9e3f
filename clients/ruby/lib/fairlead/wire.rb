# frozen_string_literal: true

require "io/wait"
require "socket"
require_relative "errors"

module Fairlead
  # A connected Unix socket with buffered reads and a time limit. Its methods raise IOError or SystemCallError when it breaks.
  class Wire
    PATIENCE = 60 # seconds until a silent agent counts as gone: it pings every 15 s, and answers each call within 45 s
    READ_SIZE = 65_536

    def initialize(path)
      @socket = UNIXSocket.new(path)
      @unread = String.new
      @scratch = String.new
    rescue Errno::EACCES, Errno::EPERM
      raise Error.new("forbidden", "this user may not open #{path}: listen.mode in the agent's file says who may")
    rescue SystemCallError, ArgumentError => e
      cure = "Start one (fairlead run --dev), or say where it is with FAIRLEAD_SOCKET"
      raise Error.new("no_agent", "no agent answers on #{path}: #{e.message.split(" - ").first}. #{cure}")
    end

    # Whether the agent has closed this idle connection, so that a request on it would be lost.
    def stale?
      !@socket.wait_readable(0).nil?
    end

    # Writes a request. The agent answers a batch while it reads, and stops reading when nobody takes the answer, so this reads too.
    def write(bytes)
      until bytes.empty?
        sent = @socket.write_nonblock(bytes, exception: false)
        next bytes = bytes.byteslice(sent..) unless sent == :wait_writable

        readable, = IO.select([@socket], [@socket], nil, PATIENCE) || raise(IOError, "the agent reads nothing")
        fill unless readable.empty?
      end
    rescue Errno::EPIPE, Errno::ECONNRESET, EOFError
      nil # an agent can refuse a request before it has read all of it, and its answer says why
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
      while (got = @socket.read_nonblock(READ_SIZE, @scratch, exception: false)) == :wait_readable
        @socket.wait_readable(PATIENCE) || raise(IOError, "nothing came for #{PATIENCE} s")
      end
      @unread << (got || raise(EOFError, "the connection ended"))
    end
  end
end
