# frozen_string_literal: true

require_relative "connection"

module Fairlead
  # Many waits for jobs on few connections. The first few callers have one each, which needs no thread; the others share one per queue.
  class Waits
    MAX_OWN = 16

    def initialize(path)
      @path = path
      @lock = Mutex.new
      @callers = 0
      @streams = {}
    end

    # Returns the job that a lookup finds. It yields if the caller has to ask on a connection of its own.
    def ask(queue, query)
      crowded = @lock.synchronize { (@callers += 1) > MAX_OWN }
      crowded ? shared(queue, query) : yield
    ensure
      @lock.synchronize { @callers -= 1 }
    end

    private

    def shared(queue, query)
      reply = Queue.new
      stream = @lock.synchronize do
        @streams[queue] = Stream.new(@path, queue).tap { |fresh| fresh.start(reply, query) } unless @streams[queue]&.join(reply, query)
        @streams[queue]
      end
      answer = reply.pop
      answer.is_a?(Error) ? raise(answer.dup) : answer
    ensure
      stream&.leave(reply)
    end

    # One call of jobs/wait. It ends when its last caller leaves.
    class Stream
      def initialize(path, queue)
        @connection = Connection.new(path)
        @connection.begin_stream("#{Address.queue(queue)}/jobs/wait")
        @lock = Mutex.new # guards what follows
        @replies = {}
        @over = false
        @unsent = Queue.new
      end

      def start(reply, query)
        join(reply, query)
        Thread.new { write }
        Thread.new { read }
      end

      # Adds a wait, and returns false if the stream has ended.
      def join(reply, query)
        @lock.synchronize do
          next false if @over

          @replies[reply.object_id] = reply # rubocop:disable Lint/HashCompareByIdentity -- the number goes to the agent
          @unsent << query.merge(ref: reply.object_id)
          true
        end
      end

      def leave(reply)
        @lock.synchronize do
          next if @over

          @unsent << { ref: reply.object_id, cancel: true } if @replies.delete(reply.object_id)
          finish if @replies.empty?
        end
      end

      private

      def finish
        @over = true
        @unsent.close
      end

      def write
        while (line = @unsent.pop)
          @connection.append("#{JSON.generate(line)}\n")
        end
        @connection.append("")
      end

      def read
        @connection.listen { |line| deliver(line) }
        fail_all(Error.new("outcome_unknown", "the agent's answer ended early"))
      rescue Error => e
        fail_all(e)
      ensure
        @connection.close
      end

      def deliver(line)
        reply = @lock.synchronize { @replies.delete(line["ref"]) }
        reply&.push(line["error"] ? Error.from(line["error"], line["status"]) : line["job"])
      end

      def fail_all(error)
        @lock.synchronize do
          finish
          @replies.each_value { |reply| reply << error }
        end
      end
    end
  end
end
