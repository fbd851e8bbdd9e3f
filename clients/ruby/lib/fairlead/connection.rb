# frozen_string_literal: true

require_relative "address"
require_relative "answer"
require_relative "wire"

module Fairlead
  # HTTP/1.1 on the agent's socket, which Net::HTTP cannot dial. It serves one call at a time, and opens itself when it has to.
  #
  # Calls raise Error: the agent's refusal, "no_agent", or "outcome_unknown" when the whole answer did not come.
  class Connection
    CONTINUE = 100

    # With a nil path, it looks for the agent each time it opens.
    def initialize(path)
      @path = path
      @wire = nil
    end

    # Sends a request and returns its Answer. A block gets each line of the answer as it comes, parsed.
    # With the header "Expect", it sends the body only once the agent has asked for it.
    def call(verb, target, body = "", headers = {}, &)
      start = head(verb, target, headers.merge("Content-Length" => body.bytesize))
      exchange { read_body(headers.key?("Expect") ? offer(start, body.b) : request(start << body.b), &) }
    end

    # Begins a POST whose body follows in pieces, by #append, while another thread takes the answer by #listen.
    def begin_stream(target)
      connect.write(head("POST", target, "Transfer-Encoding" => "chunked"))
    end

    # Adds to the body of a stream. An empty piece ends it.
    def append(piece)
      @wire&.append("#{piece.bytesize.to_s(16)}\r\n#{piece}\r\n")
    rescue IOError, SystemCallError
      nil # the listener learns of it too
    end

    def listen(&)
      exchange { read_body(read_head, &) }
    end

    def shut(how)
      @wire&.shut(how)
    end

    def close
      @wire&.close
      @wire = nil
    end

    private

    def connect
      close if @wire&.stale?
      @wire ||= Wire.new(@path || Address.discover) # rubocop:disable Naming/MemoizedInstanceVariableName
    end

    def head(verb, target, headers)
      lines = headers.map do |name, value|
        raise ArgumentError, "#{name} has a line break or another control character: leave it out" if value.to_s.b.match?(/[\x00-\x1f\x7f]/n)

        "#{name}: #{value}\r\n".b
      end
      "#{verb} #{target} HTTP/1.1\r\nHost: agent\r\n".b << lines.join << "\r\n"
    end

    # Sends a request, and returns the head of its answer. The agent acts only on a whole request, unless that is a batch.
    def request(bytes)
      sent = connect.write(bytes)
      read_head
    rescue Wire::Broken => e
      raise lost(e, unread: sent == false || e.is_a?(Wire::Reset))
    end

    # Like #request, but waits until the agent asks for the body. A stopping agent can read a request and drop it, but it finishes
    # one whose body it has asked for.
    def offer(start, body)
      connect.write(start)
      answer = read_head
      return answer.tap { answer.headers["connection"] = "close" } unless answer.status == CONTINUE

      @wire.write(body)
      answer = read_head while answer.status == CONTINUE
      answer
    rescue Wire::Broken => e
      raise lost(e, unread: answer.nil?)
    end

    def lost(cause, unread: false)
      Error.new("outcome_unknown", "the agent did not respond: #{cause.message}").tap { |error| error.unread = unread }
    end

    # Closes the connection unless the whole answer was read: after a Timeout, the next caller must not get this caller's answer.
    def exchange
      answer = yield
      raise answer.error if answer.status >= 400

      answer
    rescue Wire::Broken, JSON::ParserError => e
      raise lost(e)
    ensure
      close if answer.nil? || answer.headers["connection"] == "close"
    end

    def read_body(answer)
      each_piece(answer.headers) do |piece|
        answer.body << piece
        next unless block_given? && answer.status < 400

        *lines, rest = answer.body.split("\n", -1)
        answer.body.replace(rest || String.new)
        lines.each { |line| yield Answer.parse(line) }
      end
      answer
    end

    def read_head
      status = @wire.line[%r{\AHTTP/1\.\d (\d{3})}n, 1] || raise(Wire::Broken, "it is not HTTP")
      headers = {}
      until (line = @wire.line).empty?
        name, _, value = line.partition(":")
        headers[name.downcase] = value.strip
      end
      Answer.new(status.to_i, headers)
    end

    def each_piece(headers)
      return yield @wire.read(headers["content-length"].to_i) unless headers.key?("transfer-encoding")

      until (size = @wire.line.to_i(16)).zero?
        yield @wire.read(size)
        @wire.line
      end
      @wire.line
    end
  end
end
