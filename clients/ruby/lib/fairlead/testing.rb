# frozen_string_literal: true

require_relative "../fairlead"
require_relative "testing/fake_agent"

module Fairlead
  # Tests of handlers and of publishers, without an agent.
  #
  #   Fairlead::Testing.fake do |agent|
  #     Fairlead.publish("orders", "17", key: "acme")
  #     agent.work(worker) # until nothing is left
  #     assert_equal ["ack"], agent.settled.map(&:result)
  #   end
  module Testing
    DELIVERY = {
      queue: "test", seq: 1, key: "", priority: 0, id: nil, kind: nil, headers: {}, content_type: nil, attempt: 1, max_attempts: 5,
      snoozes: 0, dead_retry: false, cost: 1, token: "test", fence: 0, enqueued_at: nil, timeout_at: nil, lock: nil, lock_limit: nil,
      give_way_at: nil
    }.freeze

    # Returns a handler's argument, with any members of Message. +steps+ has the values that earlier runs have stored, by name.
    # With +give_way+, the job is asked to give way. Its waits for signals time out at once.
    def self.message(data = "", steps: {}, give_way: false, **members)
      store = FakeSteps.new(patient: false)
      steps.each { |name, value| store.write(nil, Draft.text("a step's name", name), Report.encode("step #{name}", value, Steps::MAX_VALUE)) }
      store.ask_to_give_way if give_way
      deliver(data, store, **members)
    end

    # Returns a message whose steps are in this FakeSteps. The block is that of Message.new.
    def self.deliver(data, store, **members, &)
      unknown = members.keys - DELIVERY.keys
      raise ArgumentError, "a message has no #{unknown.join(", ")}" unless unknown.empty?

      delivery = DELIVERY.merge(enqueued_at: Time.now, **members)
      fields = delivery.to_h { |name, value| [name.to_s, value.is_a?(Time) ? value.iso8601(9) : value] }
      Message.new(Draft.new(data).data, fields, store, &)
    end

    # Yields a FakeAgent with these options, which stands in for Fairlead.client until the block ends.
    def self.fake(**options)
      real = Fairlead.client
      yield Fairlead.client = FakeAgent.new(**options)
    ensure
      Fairlead.client = real
    end
  end
end
