# frozen_string_literal: true

require_relative "cron_field"

module Fairlead
  module ActiveJob
    # Rewrites a cron expression of Solid Queue as one with the same times for the agent.
    #
    # The two read some expressions differently, such as "0 0 1-31 * mon" and "0 22-2 * * *". So this works out which values each
    # field has for Fugit, Solid Queue's reader, and writes those. Its methods raise ArgumentError if the agent cannot keep the times.
    class Cron
      SPECIALS = {
        "@yearly" => "0 0 1 1 *", "@annually" => "0 0 1 1 *", "@monthly" => "0 0 1 * *", "@weekly" => "0 0 * * 0",
        "@daily" => "0 0 * * *", "@midnight" => "0 0 * * *", "@noon" => "0 12 * * *", "@hourly" => "0 * * * *"
      }.freeze
      SHAPE = %r{\A(?:@[a-z]+|[\d*/~,]\S*(?: \S+){4,5})\z}
      SIXTY = CronField.new(0..59)
      HOURS = CronField.new(0..23, wraps: true)
      DAYS = CronField.new(1..31)
      MONTHS = CronField.new(1..12, names: %w[jan feb mar apr may jun jul aug sep oct nov dec])
      WEEKDAYS = CronField.new(0..6, names: %w[sun mon tue wed thu fri sat], wraps: true)
      LONGEST_MONTHS = [nil, 31, 29, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31].freeze
      FROM_END = /\A(?:l|last|-(\d\d?))(?:-(?:l|last|-(\d\d?)))?\z/ # one day, or a range of days, counted from the month's end
      MAX_SIZE = 256 # bytes that the agent takes

      def initialize(text)
        fields = SPECIALS.fetch(text, text).downcase.split.map { |field| field == "?" ? "*" : field }
        raise ArgumentError, "it is not a cron expression" unless fields.size.between?(5, 6)

        @seconds = fields.size == 6 ? SIXTY.read(fields.shift) : [0]
        @minutes = SIXTY.read(fields[0])
        @hours = HOURS.read(fields[1])
        @months = MONTHS.read(fields[3])
        read_days(fields[2])
        read_weekdays(fields[4])
        drop_impossible_dates if @months && @days
        every_day if @weekdays.size == 7
      end

      # Returns <tt>{ cron: }</tt>, or <tt>{ every: }</tt> in seconds. The agent's cron has no seconds, but a step that divides a minute
      # is an interval.
      def options
        text = [SIXTY.write(@minutes), HOURS.write(@hours), days_text, MONTHS.write(@months), weekdays_text].join(" ")
        raise ArgumentError, "it names too many separate values" if text.bytesize > MAX_SIZE
        return { cron: text } if @seconds == [0]

        step = 60 / (@seconds&.size || 60)
        return { every: step } if text == "* * * * *" && (@seconds.nil? || (@seconds == 0.step(59, step).to_a && (60 % step).zero?))

        raise ArgumentError, "it names seconds: use whole minutes, or an interval that divides a minute"
      end

      private

      # The last day of a month is -1.
      def read_days(text)
        from_end, plain = DAYS.items(text).partition { |item| FROM_END.match?(item) }
        numbered = plain.empty? ? [] : DAYS.read(plain.join(",").gsub(/-l(ast)?\b/, "-31"))
        @days = numbered && (numbered + from_end.flat_map { |item| days_from_end(item) }).uniq.sort
      end

      def days_from_end(item)
        first, last = FROM_END.match(item).captures.map { |word| -DAYS.number(word || "1") }
        return [first] unless item.match?(/.-/)

        first <= last ? [*first..last] : raise(ArgumentError, "#{item.inspect} is not supported")
      end

      # In this field, Fugit ignores a star beside other items and a step after a single day, and 0-6 still counts as a restriction.
      def read_weekdays(text)
        nth, plain = (WEEKDAYS.items(text) - ["*"]).partition { |item| item.include?("#") }
        days = plain.flat_map { |item| WEEKDAYS.values(item.sub(%r{\A(\w+)/[1-9]\d?\z}, '\1')) }
        @weekdays = days.uniq.sort
        @nth_weekdays = nth.map { |item| nth_weekday(item) }.uniq
      end

      def nth_weekday(item)
        day, place = item.match(/\A(\w+)#([1-5]|-1|l|last)\z/)&.captures || raise(ArgumentError, "#{item.inspect} is not supported")
        "#{WEEKDAYS.number(day)}##{place.match?(/\A\d/) ? place : "L"}"
      end

      # Fugit drops a month that has none of the days, even if a weekday could match in it.
      def drop_impossible_dates
        @months = @months.select { |month| @days.min <= LONGEST_MONTHS[month] }
        raise ArgumentError, "it names a day that its months do not have" if @months.empty?
      end

      # A date matches if either its day or its weekday does.
      def every_day
        @days = nil
        @nth_weekdays = @weekdays = []
      end

      def days_text
        return "*" if @days.nil?

        from_end, numbered = @days.partition(&:negative?)
        plain = DAYS.write(numbered, steps: from_end.empty? && weekdays_text == "*") unless numbered.empty?
        [*plain, *from_end.map { |day| day == -1 ? "L" : "L#{day + 1}" }].join(",")
      end

      def weekdays_text
        items = [*(WEEKDAYS.write(@weekdays, steps: false) unless @weekdays.empty?), *@nth_weekdays]
        items.empty? ? "*" : items.join(",")
      end
    end
  end
end
