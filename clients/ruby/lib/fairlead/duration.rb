# frozen_string_literal: true

module Fairlead
  # Durations are seconds, an ActiveSupport::Duration, or text such as "1h30m".
  module Duration
    UNITS = {
      %w[ms millisecond milliseconds] => 0.001, %w[s sec secs second seconds] => 1, %w[m min mins minute minutes] => 60,
      %w[h hr hrs hour hours] => 3600, %w[d day days] => 86_400, %w[w week weeks] => 604_800
    }.flat_map { |names, size| names.product([size]) }.to_h.freeze
    TERM = /(\d+(?:\.\d+)?) *(#{UNITS.keys.join("|")})(?![a-z]) */

    def self.seconds(name, value)
      return value.to_f if value.is_a?(Numeric) && value.to_f.finite?
      return value.scan(TERM).sum(0.0) { |number, unit| number.to_f * UNITS[unit] } if value.is_a?(String) && value.match?(/\A#{TERM}+\z/o)

      raise ArgumentError, "#{name} is #{value.inspect}: use seconds, or text such as \"1h30m\""
    end

    # Returns a delay in seconds. A negative delay, as from a date that has passed, is 0.
    def self.time_left(name, value) = [0.0, seconds(name, value)].max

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
