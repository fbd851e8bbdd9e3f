# frozen_string_literal: true

require "monitor"

module Fairlead
  module Testing
    # What one run of a step has cost: its real cost once the step is stored, and otherwise the declared one.
    Charge = Struct.new(:seq, :key, :step, :cost)

    # The steps and signals of one job, in memory and with an agent's limits. It stands in for the StepStore of each of the job's deliveries.
    class FakeSteps
      MAX_STEPS = 1000
      MAX_BYTES = 1 << 20 # the default of steps.max_bytes

      # Whether a wait has ended since the job last started.
      attr_accessor :woken

      attr_reader :charges

      # Unless it is +patient+, every wait times out at once.
      def initialize(max_bytes = MAX_BYTES, patient: true)
        @patient = patient
        @max_bytes = max_bytes
        @lock = Monitor.new
        @steps = {} # the time, the JSON and the cost, by :step or :signal and the name
        @waits = {} # the deadlines of the waits that have no outcome
        @charges = []
        @skipped = 0.0
        @give_way = @woken = false
      end

      # The job's own time, which includes the delays that it has skipped.
      def now = Time.now + @skipped

      def skip(seconds)
        @skipped += seconds
      end

      def read(_message) = list(payload: true)

      def write(message, name, json, cost = nil)
        raise Error.new(message.revoked_reason, "the job is revoked", status: 409) if message&.revoked?

        @lock.synchronize do
          add(:step, name, json, cost).tap { @charges.reverse.find { |charge| charge.step == name }.cost = cost if cost }
        end
      end

      def charge(message, name, cost)
        @lock.synchronize { @charges << Charge.new(message.seq, message.key, name, cost) }
      end

      # Time does not end a wait here, unless its timeout is 0.
      def wait(_message, name, timeout)
        @lock.synchronize do
          return add(:signal, name, "null") if @steps.key?([:signal, name]) || !@patient || (timeout.zero? && !@waits.key?(name))

          @waits[name] ||= Time.now + timeout
          now + timeout
        end
      end

      # Stores JSON as the outcome of a wait, and returns whether the wait had one before. "null" stands for a timeout.
      def end_wait(name, json)
        @lock.synchronize do
          duplicate = @steps.key?([:signal, name])
          too_late = add(:signal, name, json).nil? && json != "null"
          raise Error.new("wait_timed_out", "the wait for the signal #{name.inspect} has timed out", status: 409) if too_late

          @woken = true if @waits.delete(name)
          duplicate
        end
      end

      # Makes the answer to the next question about giving way a yes.
      def ask_to_give_way
        @lock.synchronize { @give_way = true }
      end

      def give_way? = @lock.synchronize { @give_way.tap { @give_way = false } }

      # Returns the steps as a lookup shows them.
      def list(payload:)
        @lock.synchronize { @steps.to_a }.map do |(kind, name), (at, json, cost)|
          Step.new(name:, at:, value: (Answer.parse(json) if payload), cost:, signal: (true if kind == :signal))
        end
      end

      def waiting_for = @lock.synchronize { @waits.map { |name, deadline| AwaitedSignal.new(name:, until: deadline) } }

      private

      def add(kind, name, json, cost = nil)
        refuse("its name is longer than the limit of #{Steps::MAX_NAME} bytes") if name.bytesize > Steps::MAX_NAME
        check_room(json) unless @steps.key?([kind, name])
        Answer.parse((@steps[[kind, name]] ||= [now, json, cost])[1])
      end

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
