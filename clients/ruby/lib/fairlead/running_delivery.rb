# frozen_string_literal: true

require_relative "errors"

module Fairlead
  # The delivery whose handler is running. Its publishes name it, so that they may exceed the tenant's share of storage.
  # Its calls wait for an agent that is away.
  module RunningDelivery
    HEADER = "Fairlead-Delivery"
    TOKEN = :fairlead_delivery

    class << self
      # Runs the block as part of a delivery. From Ruby 3.2 on, the threads that the block starts inherit the delivery.
      # +run+ is its Outage::Run, if an agent has delivered it.
      def with(token, run = nil)
        outer = current
        self.current = [token, run]
        yield
      ensure
        run&.ended = true
        self.current = outer
      end

      # The Outage::Run that this thread is in, or nil.
      def run = current&.last

      # Posts a job, a batch or an event.
      #
      # A job must know whether it may send a request again. So it only offers the body of a batch, whose lines go to the block, and any
      # body while the agent is about to stop.
      def post(pool, path, body, headers = {}, &)
        headers = headers.merge("Expect" => "100-continue") if run && !body.empty? && (block_given? || pool.draining?)
        pool.call("POST", path, body, token ? headers.merge(HEADER => token) : headers, &)
      end

      private

      def token = current&.first
      def current = Fiber.respond_to?(:[]) ? Fiber[TOKEN] : Thread.current.thread_variable_get(TOKEN)

      def current=(delivery)
        Fiber.respond_to?(:[]) ? Fiber[TOKEN] = delivery : Thread.current.thread_variable_set(TOKEN, delivery)
      end
    end
  end
end
