# frozen_string_literal: true

require_relative "job"
require_relative "report"

module Fairlead
  # The agent's answer to a signal. +duplicate+ is true if the job already had a signal of this name, whose value counts.
  Signalled = Struct.new(:seq, :duplicate, keyword_init: true)

  # Sends signals to jobs, for a Client or a fake agent, which provides +put_signal+.
  module Signalling
    # Sends a value, as JSON, to the Message#wait_for of one unfinished job, and returns Signalled. The value must not be nil.
    # An id alone means the job without a key. The first value for a name wins, so repeat the call if its outcome is unknown.
    def signal(queue, name, value = true, id: nil, key: nil, seq: nil) # rubocop:disable Style/OptionalBooleanParameter -- it is any value
      name = Draft.text("a signal's name", name)
      raise ArgumentError, "a signal's name is empty: use the name that the job waits for" if name.empty?

      put_signal(queue, name, Report.encode("the value of signal #{name.inspect}", value, Float::INFINITY), recipient(seq, id, key))
    end

    private

    # With a seq, a key makes sure that the job is that tenant's.
    def recipient(seq, id, key) = Job.reference(seq, id, nil).merge(Job.filter(key:))
  end
end
