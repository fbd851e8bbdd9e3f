# frozen_string_literal: true

module Fairlead
  module Testing
    # The steps of one job, in memory and with an agent's limits. It stands in for the StepStore of each of the job's deliveries.
    class FakeSteps
      MAX_STEPS = 1000
      MAX_BYTES = 1 << 20 # the default of steps.max_bytes

      def initialize(max_bytes = MAX_BYTES)
        @max_bytes = max_bytes
        @lock = Mutex.new
        @steps = {} # the time and the JSON, by name
        @skipped = 0.0
        @give_way = false
      end

      # The job's own time, which includes the delays that it has skipped.
      def now = Time.now + @skipped

      def skip(seconds)
        @skipped += seconds
      end

      def read(_message) = list(payload: true).to_h { |step| [step.name, step.value] }

      def write(message, name, json)
        raise Error.new(message.revoked_reason, "the job is revoked", status: 409) if message&.revoked?

        @lock.synchronize do
          check_room(json) unless @steps.key?(name)
          Answer.parse((@steps[name] ||= [now, json]).last)
        end
      end

      # Makes the answer to the next question about giving way a yes.
      def ask_to_give_way
        @lock.synchronize { @give_way = true }
      end

      def give_way? = @lock.synchronize { @give_way.tap { @give_way = false } }

      # Returns the steps as a lookup shows them.
      def list(payload:)
        @lock.synchronize { @steps.map { |name, (at, json)| Step.new(name:, at:, value: (Answer.parse(json) if payload)) } }
      end

      private

      def check_room(json)
        refuse("a job is limited to #{MAX_STEPS} steps") if @steps.size >= MAX_STEPS
        refuse("its value is larger than the limit of #{Steps::MAX_VALUE} bytes") if json.bytesize > Steps::MAX_VALUE
        total = json.bytesize + @steps.each_value.sum { |_, stored| stored.bytesize }
        refuse("it would bring the job's steps to #{total} bytes, but steps.max_bytes is #{@max_bytes}") if total > @max_bytes
      end

      def refuse(detail) = raise(Error.new("payload_too_large", detail, status: 413))
    end
  end
end
