# frozen_string_literal: true

module Fairlead
  # Carries arrays of plain values between a worker and its helper process, over a socket pair that only those two have.
  class Channel
    def initialize(socket)
      @socket = socket.binmode
      @lock = Mutex.new
    end

    # Sends from any thread. Nothing is sent once either side has closed; the reader learns of that.
    def write(values)
      bytes = Marshal.dump(values)
      @lock.synchronize { @socket.write([bytes.bytesize, bytes].pack("Q>a*")) }
    rescue IOError, SystemCallError
      nil
    end

    # Returns the next array, or nil once either side has closed.
    def read
      size = @socket.read(8)&.unpack1("Q>")
      bytes = size && @socket.read(size)
      Marshal.load(bytes) if bytes && bytes.bytesize == size # rubocop:disable Security/MarshalLoad -- only our own process writes it
    rescue IOError, SystemCallError
      nil
    end

    def close
      @socket.close
    end
  end
end
