# frozen_string_literal: true

require "tzinfo"
require_relative "cron"
require_relative "phrase"

module Fairlead
  module ActiveJob
    # Reads the schedule of a task in recurring.yml, so that it ticks when it would on Solid Queue.
    module Recurrence
      LAST_WORD = / (?:in |on )?(\S+)\z/
      OFFSET = /\A([-+])(\d\d):?(\d\d)\z/

      class << self
        # Returns the times as options of Fairlead.schedule. Raises ArgumentError for a schedule that the agent cannot keep.
        def times(schedule)
          text = schedule.to_s.split.join(" ")
          cron, zone = translate(text) || raise(ArgumentError, 'write it as a cron expression, such as "0 9 * * 1"')
          options = Cron.new(cron).options
          options.key?(:cron) ? options.merge(timezone: zone || default_zone) : options
        rescue ArgumentError => e
          raise ArgumentError, "the schedule #{text.inspect} cannot be used: #{e.message}"
        end

        private

        # Returns a cron expression and its zone, or nil.
        def translate(text)
          rest, zone = split_zone(text)
          cron = Cron::SHAPE.match?(rest) ? rest : Phrase.cron(rest)
          cron ? [cron, zone] : with_fugit(text)
        end

        # Fugit is Solid Queue's own reader, and knows more phrases. An app may still have it.
        def with_fugit(text)
          require "fugit"
          cron = ::Fugit.parse(text, multi: :fail)
          split_zone(cron.original) if cron.instance_of?(::Fugit::Cron)
        rescue LoadError
          nil
        end

        def split_zone(text)
          word = text[LAST_WORD, 1].to_s
          zone = zone_named(word)
          raise ArgumentError, "#{word} is not a time zone" if zone.nil? && word.match?(%r{\A[A-Z][A-Za-z_]+/[A-Za-z]})

          zone ? [text.sub(LAST_WORD, ""), zone] : [text, nil]
        end

        def zone_named(word)
          return word if ::TZInfo::Timezone.all_identifiers.include?(word)

          sign, hours, minutes = OFFSET.match(word)&.captures
          return unless sign

          zone = "Etc/GMT#{sign == "+" ? "-" : "+"}#{hours.to_i}" # these names have the opposite sign
          (minutes == "00" && zone_named(zone)) || raise(ArgumentError, "write the offset #{word} as a time zone, such as Asia/Kolkata")
        end

        def default_zone
          require "active_support"
          require "active_support/time"
          name = configured_zone
          zone = name && (ActiveSupport::TimeZone[name] || raise(ArgumentError, "#{name} is not a time zone"))
          (zone || ActiveSupport::TimeZone[ENV.fetch("TZ", "")] || Time.zone)&.tzinfo&.identifier
        end

        # Solid Queue has a setting since 1.5, which is the app's zone by default. Without one, it looks at TZ before the app's zone.
        def configured_zone
          return (::SolidQueue.time_zone if ::SolidQueue.respond_to?(:time_zone)) if defined?(::SolidQueue)

          Rails.application&.config&.time_zone if defined?(Rails.application)
        end
      end
    end
  end
end
