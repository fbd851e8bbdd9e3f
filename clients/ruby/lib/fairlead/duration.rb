# frozen_string_literal: true

module Fairlead
  # Durations are seconds, an ActiveSupport::Duration, or text such as "1h30m".
  module Duration
    UNITS = { "ms" => 0.001, "s" => 1, "m" => 60, "h" => 3600, "d" => 86_400, "w" => 604_800 }.freeze
    TERM = /(\d+(?:\.\d+)?)(ms|[smhdw])/

    def self.seconds(name, value)
      return value.to_f if value.is_a?(Numeric) && value.to_f.finite?
      return value.scan(TERM).sum(0.0) { |number, unit| number.to_f * UNITS[unit] } if value.is_a?(String) && value.match?(/\A#{TERM}+\z/o)

      raise ArgumentError, "#{name} is #{value.inspect}: use seconds, or text such as \"1h30m\""
    end

    # Returns seconds as the agent reads them.
    def self.spell(seconds)
      format("%.6fs", seconds)
    end

    # Reads the monotonic clock.
    def self.now
      Process.clock_gettime(Process::CLOCK_MONOTONIC)
    end
  end
end
