# frozen_string_literal: true

require_relative "errors"
require_relative "outcome"

module Fairlead
  # One handler for each kind of job. A job of an unknown kind fails its attempt. It is not rejected, because during a rolling deploy a
  # newer worker may know the kind.
  class Kinds
    # Returns a worker's handler, given its positional argument, its unknown keywords and its block. A hash without braces arrives as
    # keywords. Only String keys are kinds there, so that a misspelt option is still an error.
    def self.handler(handlers, keywords, block)
      unknown = keywords.keys.grep_v(String)
      raise ArgumentError, "unknown keyword: #{unknown.map(&:inspect).join(", ")}" unless unknown.empty?

      given = [handlers, (keywords unless keywords.empty?), block].compact
      raise ArgumentError, "a worker needs a block that handles each message, or one hash with a handler for each kind" unless given.size == 1

      block || new(given.first)
    end

    # The keys are Strings or Symbols, and "" stands for jobs without a kind. Each value responds to call(message).
    def initialize(handlers)
      raise ArgumentError, "the handlers must be a hash with a handler for each kind" unless handlers.is_a?(Hash) && !handlers.empty?

      @handlers = handlers.transform_keys(&:to_s)
      raise ArgumentError, "a kind has two handlers, under a String and under a Symbol" if @handlers.size < handlers.size

      @handlers.each do |kind, handler|
        raise ArgumentError, "the handler for the kind #{kind.inspect} must respond to call(message)" unless handler.respond_to?(:call)
      end
    end

    def call(message)
      handler = @handlers.fetch(message.kind.to_s) do |kind|
        which = kind.empty? ? "jobs without a kind" : %(the kind "#{kind}")
        raise Outcome.with_cause(Error.new("unknown_kind", "no handler for #{which}"), "unknown_kind")
      end
      handler.call(message)
    end
  end
end
