# frozen_string_literal: true

require_relative "errors"

module Fairlead
  # The delivery whose handler is running. Its publishes name it, so that they may exceed the tenant's share of storage.
  module RunningDelivery
    HEADER = "Fairlead-Delivery"
    TOKEN = :fairlead_delivery

    class << self
      # Runs the block as part of a delivery. From Ruby 3.2 on, the threads that the block starts inherit the token.
      def with(token)
        outer = current
        self.current = token
        yield
      ensure
        self.current = outer
      end

      # Posts a job, a batch or an event. An agent before 0.8.0 can refuse the header, and gets the request again without it.
      def post(pool, path, body, headers = {}, &)
        pool.call("POST", path, body, current ? headers.merge(HEADER => current) : headers, &)
      rescue Error => e
        raise unless e.code == "invalid_header" && e.message.downcase.include?(HEADER.downcase)

        pool.call("POST", path, body, headers, &)
      end

      private

      def current = Fiber.respond_to?(:[]) ? Fiber[TOKEN] : Thread.current.thread_variable_get(TOKEN)

      def current=(token)
        Fiber.respond_to?(:[]) ? Fiber[TOKEN] = token : Thread.current.thread_variable_set(TOKEN, token)
      end
    end
  end
end
