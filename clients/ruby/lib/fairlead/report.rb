# frozen_string_literal: true

require "json"
require "time"

module Fairlead
  # What handlers report, as the agent takes it: JSON for ordinary Ruby values, and whole costs.
  module Report
    MAX_COST = 10**9
    MAX_PROGRESS = 1024 # bytes of JSON
    MAX_OUTPUT = (4 << 20) - 1024 # bytes of JSON that fit into a settle request
    MAX_DEPTH = 1000 # levels that the agent keeps

    class << self
      # Returns a value as JSON of at most +limit+ bytes, or raises an ArgumentError that names it.
      def encode(name, value, limit)
        text = generate(name, value)
        raise ArgumentError, "#{name} has #{text.bytesize} bytes as JSON, but the limit is #{limit}" if text.bytesize > limit

        text
      end

      # Returns a cost rounded up, or raises an ArgumentError.
      def cost(used)
        return used.ceil if used.is_a?(Numeric) && used.real? && used >= 0 && used <= MAX_COST

        raise ArgumentError, "cost is #{used.inspect}: use a number from 0 to #{MAX_COST}"
      end

      private

      def generate(name, value)
        JSON.generate(plain(value), max_nesting: MAX_DEPTH)
      rescue StandardError, SystemStackError => e # a value's methods may raise anything, and it may contain itself
        raise ArgumentError, "#{name} cannot be written as JSON: #{e.class}: #{e.message}"
      end

      # Left alone, JSON.generate would write "#<Object:0x…>" for what it does not know.
      def plain(value)
        case value
        when nil, true, false, Integer, String, Symbol then value
        when Numeric then number(value)
        when Hash, Struct then value.to_h.transform_values { |member| plain(member) }
        when Array then value.map { |member| plain(member) }
        else plain(convert(value))
        end
      end

      def number(value)
        return unless value.finite?

        value.class.name == "BigDecimal" ? value.to_s("F").delete_suffix(".0") : value.to_f # rubocop:disable Style/ClassEqualityComparison
      end

      def convert(value)
        return value.iso8601(6) if value.is_a?(Time)
        return value.to_a if defined?(Set) && value.is_a?(Set)

        conversion = %i[as_json iso8601 to_path to_h].find { |name| value.respond_to?(name) }
        conversion ? value.public_send(conversion) : raise(TypeError, "it has a value of class #{value.class}")
      end
    end
  end
end
