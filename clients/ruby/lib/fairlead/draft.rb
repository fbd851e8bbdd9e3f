# frozen_string_literal: true

require "json"
require "time"
require_relative "address"
require_relative "duration"

module Fairlead
  # A job to publish, in the form that the agent reads. Text passes through, so that the agent's parsers decide what it means.
  class Draft
    # How each option is written.
    OPTIONS = {
      key: :text, priority: :text, id: :text, kind: :text, dedup: :text, plan: :text, weight: :text, cost: :text, content_type: :text,
      delay: :delay, ttl: :duration, timeout: :duration, at: :time, replace: :replace, compress: :compress, lock: :text, lock_limit: :text
    }.freeze
    HEADER_NAME = /\A[!\#$%&'*+.^_`|~0-9A-Za-z-]+\z/
    IRREGULAR_HEADERS = { content_type: "Content-Type", lock_limit: "Fairlead-Lock-Limit" }.freeze
    PERCENT_ENCODED = %i[key lock].freeze
    MAX_LOCK = 256 # bytes
    MAX_LOCK_LIMIT = 1_000_000
    TRACE_HEADERS = %w[traceparent tracestate].freeze

    attr_reader :data, :fields, :headers

    # Returns a name or a number as text: 42 and 42.0 are the same tenant.
    def self.text(name, value)
      case value
      when String, Symbol, Integer then return utf8(name, value.to_s)
      when Numeric then return (value == value.floor ? value.floor : value.to_f).to_s if value.to_f.finite?
      end
      raise ArgumentError, "#{name} is #{value.inspect[0, 100]}: use a string, a symbol or a number"
    end

    def self.utf8(name, text)
      converted = text.encoding == Encoding::BINARY ? text.dup.force_encoding(Encoding::UTF_8) : text.encode(Encoding::UTF_8)
      converted.valid_encoding? ? converted : raise(ArgumentError, "#{name} is #{text.inspect}, which is not UTF-8")
    end

    # Returns a draft for each hash of a batch.
    def self.batch(messages)
      messages.each_with_index.map do |message, index|
        raise ArgumentError, "write it as { data: …, key: … }" unless message.is_a?(Hash)

        options = message.transform_keys(&:to_sym)
        new(options.fetch(:data, ""), **options.except(:data))
      rescue ArgumentError => e
        raise ArgumentError, "messages[#{index}]: #{e.message}"
      end
    end

    # An option that is nil or false is not given.
    def initialize(data, headers: nil, **options)
      @fields = options.to_h { |name, value| [name, write(name, value)] }.reject { |_, text| text.empty? }
      @headers = (headers || {}).compact.to_h { |name, value| [header_name(name), Draft.utf8(name, value.to_s)] }
      @data = payload(data)
    end

    # The HTTP headers of a single publish.
    def request_headers
      options = fields.to_h do |name, text|
        [IRREGULAR_HEADERS[name] || "Fairlead-#{name.capitalize}", PERCENT_ENCODED.include?(name) ? Address.escape(text) : text]
      end
      options.merge(headers.transform_keys { |name| TRACE_HEADERS.include?(name) ? name : "Fairlead-Header-#{name}" })
    end

    def batch_line
      "#{JSON.generate(fields.merge(data_base64: [data].pack("m0"), headers:))}\n"
    end

    private

    def write(name, value)
      form = OPTIONS.fetch(name) { raise ArgumentError, "a job has no option #{name}: it has #{OPTIONS.keys.join(", ")} and headers" }
      return "" unless value

      case [form, value]
      in [:replace, true] then "true"
      in [:compress, true] then "gzip"
      in [:text | :compress, _] | [_, String] then Draft.text(name, value)
      in [:time, _] then time(value)
      in [:delay, _] then Duration.spell(Duration.time_left(name, value))
      else Duration.spell(Duration.seconds(name, value))
      end
    end

    def time(value)
      return Time.at(value).utc.iso8601(6) if value.is_a?(Numeric)
      return value.to_time.getutc.iso8601(6) if value.respond_to?(:to_time)

      raise ArgumentError, "at is #{value.inspect}: use a Time"
    end

    def header_name(name)
      raise ArgumentError, "#{name.inspect} is not a valid header name: use letters, digits and hyphens" unless HEADER_NAME.match?(name.to_s)

      name.to_s.downcase
    end

    def payload(data)
      return data if data.is_a?(String)
      raise ArgumentError, "data is a #{data.class}: use a string, a hash or an array" unless data.is_a?(Hash) || data.is_a?(Array)

      fields[:content_type] ||= "application/json"
      JSON.generate(data)
    end
  end
end
