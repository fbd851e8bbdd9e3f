# frozen_string_literal: true

module Fairlead
  module ActiveJob
    # Translates the common English schedules of recurring.yml, such as "every monday at 9am", into cron expressions.
    module Phrase
      DAYS = %w[sunday monday tuesday wednesday thursday friday saturday].freeze
      DAY = /(?:#{DAYS.join("|")}|sun|mon|tue|wed|thu|fri|sat)s?/
      CLOCK = /\A(?<hour>\d{1,2})(?::(?<minute>[0-5]\d))? ?(?<half>am|pm)?\z/
      # For each unit: the largest step, and the expression with a place for it.
      INTERVALS = {
        "second" => [60, "%s * * * * *"], "minute" => [60, "%s * * * *"], "hour" => [24, "0 %s * * *"],
        "day" => [31, "0 0 %s * *"], "week" => [1, "0 0 %s * 0"], "month" => [12, "0 0 1 %s *"]
      }.freeze

      class << self
        # Returns the cron expression, or nil for a phrase that it does not know.
        def cron(text)
          case text.downcase
          when /\Aevery hour at minute ([0-5]?\d)\z/ then "#{Regexp.last_match(1).to_i} * * * *"
          when /\Aevery (?<dates>.+) at (?<times>.+)\z/, /\Aat (?<times>.+) every (?<dates>.+)\z/
            combine(times(Regexp.last_match(:times)), dates(Regexp.last_match(:dates)))
          when /\Aevery (.+)\z/ then Regexp.last_match(1).then { |rest| interval(rest) || combine("0 0", dates(rest)) }
          end
        end

        private

        def combine(times, dates) = times && dates && "#{times} #{dates}"

        def interval(text)
          step, unit = text.match(/\A(?:(\d+) )?([a-z]+?)s?\z/)&.captures
          most, expression = INTERVALS[unit]
          step = (step || 1).to_i
          format(expression, step == 1 ? "*" : "*/#{step}") if most && step.between?(1, most)
        end

        # Returns the last three fields.
        def dates(text)
          case text.delete_prefix("week on ")
          when "day" then "* * *"
          when "weekday" then "* * 1-5"
          when "year" then "1 1 *"
          when /\Amonth on (?:the |day )?([1-9]|[12]\d|3[01])(?:st|nd|rd|th)?\z/ then "#{Regexp.last_match(1)} * *"
          when /\A#{DAY}(?:(?:, | and | to )#{DAY})*\z/o then "* * #{weekdays(Regexp.last_match(0))}"
          end
        end

        def weekdays(text)
          text.gsub(/, | and /, ",").gsub(" to ", "-").gsub(DAY) { |day| DAYS.index { |name| name.start_with?(day[0, 3]) } }
        end

        # Returns the first two fields. One expression can have several hours, but only with the same minute.
        def times(text)
          clocks = text.split(/, | and /).map { |one| clock(one) }
          "#{clocks.first.last} #{clocks.map(&:first).join(",")}" if clocks.all? && clocks.map(&:last).uniq.one?
        end

        def clock(text)
          found = CLOCK.match({ "noon" => "12", "midnight" => "0" }.fetch(text, text))
          hour = found && hour_of_day(found[:hour].to_i, found[:half])
          [hour, found[:minute].to_i] if hour
        end

        def hour_of_day(hour, half)
          return (hour if hour < 24) unless half

          (hour % 12) + (half == "pm" ? 12 : 0) if hour.between?(1, 12)
        end
      end
    end
  end
end
