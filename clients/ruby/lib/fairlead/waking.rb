# frozen_string_literal: true

require "time"
require_relative "duration"
require_relative "errors"

module Fairlead
  # The waking time of a sleep or a wait. The methods raise ArgumentError for a value that is not valid.
  module Waking
    RFC3339 = /\A\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)\z/

    # Reads a Time, a DateTime or RFC 3339 text.
    def self.time(value)
      return value.to_time if value.is_a?(Time) || value.is_a?(DateTime)
      return Time.iso8601(value) if value.is_a?(String) && value.match?(RFC3339)

      raise ArgumentError, "#{value.inspect} is not a time: use a Time, or text such as \"2030-01-02T03:04:05Z\""
    end

    # Returns the timeout of a wait, in seconds.
    def self.timeout(value)
      seconds = Duration.time_left("timeout", value)
      raise ArgumentError, "timeout is #{value.inspect}, but the limit is ten years" if seconds > Postponement::LONGEST

      seconds
    end

    # Returns the value that a new sleep stores.
    def self.text(wake_at, now)
      raise ArgumentError, "it would last until #{wake_at}, but the limit is ten years" if wake_at - now > Postponement::LONGEST

      [wake_at, now].max.getutc.iso8601(6)
    end
  end
end
