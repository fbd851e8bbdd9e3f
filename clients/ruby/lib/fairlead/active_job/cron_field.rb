# frozen_string_literal: true

module Fairlead
  module ActiveJob
    # One field of a cron expression. It reads a field as Fugit does, which is Solid Queue's reader.
    # Its methods raise ArgumentError for text that they cannot read.
    class CronField
      ITEM = %r{\A(?:\*|(?<first>\w+)(?:-(?<last>\w+))?)?(?:/(?<step>\d\d?))?\z}

      # +names+ are the words for the values, from the smallest on. With +wraps+, one more than the largest value means the smallest.
      def initialize(range, names: [], wraps: false)
        @all = range.to_a
        @names = names
        @wraps = wraps
      end

      # Returns the sorted values of a field, or nil if one of its items is the whole range.
      def read(text)
        lists = items(text).map { |item| values(item) }
        lists.flatten.uniq.sort unless lists.include?(@all)
      end

      # Returns the items of a list. Fugit allows extra commas.
      def items(text)
        text.split(",").reject(&:empty?).tap { |found| raise ArgumentError, "#{text.inspect} names no value" if found.empty? }
      end

      # Returns the values of one item, in its order. A range may wrap around, as 22-2 does, and a step then counts on across the end.
      def values(item)
        first, last, step = ITEM.match(item)&.captures || raise(ArgumentError, "#{item.inspect} is not supported")
        raise ArgumentError, "#{item.inspect} has a step of 0" if step&.to_i&.zero?
        return [number(first)] if first && !last && !step

        span(first, last).each_slice((step || 1).to_i).map(&:first).uniq
      end

      # Returns the value of a number or a name.
      def number(word)
        return @all[@names.index(word)] if @names.include?(word)

        value = word.to_i if word.match?(/\A\d\d?\z/)
        return @all.first if past_end?(word)

        @all.include?(value) ? value : raise(ArgumentError, "#{word.inspect} is not between #{@all.first} and #{@all.last}")
      end

      # Returns the shortest usual way to write sorted values. With +steps+ false, the text has no star.
      def write(values, steps: true)
        return "*" if values.nil?

        step = values[1] - values[0] if steps && values.size > 2
        return step == 1 ? "*" : "*/#{step}" if step && values == @all.each_slice(step).map(&:first)

        values.slice_when { |one, other| other != one + 1 }.map { |run| run.size > 2 ? "#{run.first}-#{run.last}" : run.join(",") }.join(",")
      end

      private

      def past_end?(word) = @wraps && word == (@all.last + 1).to_s

      def span(first, last)
        raise ArgumentError, "a range cannot start at #{first}: write #{@all.first}" if past_end?(first) && @names.empty?

        from = first ? number(first) : @all.first
        return [*from..@all.last, @all.first] if past_end?(last) && !past_end?(first)

        to = last ? number(last) : @all.last
        from <= to ? [*from..to] : [*from..@all.last, *@all.first..to]
      end
    end
  end
end
