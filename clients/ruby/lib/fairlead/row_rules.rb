# frozen_string_literal: true

require "time"
require_relative "draft"
require_relative "errors"

module Fairlead
  # The agent's rules that no configuration changes. A publish leaves them to the agent, whose answer comes too late for a transaction.
  #
  # The agent reads more spellings of numbers, durations and times than this class does. A row that it refuses would stay in the table, so
  # this class refuses what it cannot read.
  class RowRules
    MAX_PAYLOAD = 64 << 20 # bytes
    MAX_KEY = 128 # bytes, where each that is not plain counts as three
    MAX_VALUE = 1024 # bytes of a content type, traceparent or tracestate
    MAX_HEADERS = 64
    MAX_HEADER_BYTES = 8192
    MAX_DURATIONS = { ttl: [Postponement::LONGEST, "ten years"], timeout: [365 * 86_400, "a year"] }.freeze
    TEXT_LIMITS = { id: 256, kind: 128, content_type: MAX_VALUE, plan: MAX_VALUE, priority: MAX_VALUE }.freeze
    WHOLE_RANGES = { cost: 0..(10**9), lock_limit: 1..Draft::MAX_LOCK_LIMIT }.freeze
    LEVELS = (0..99)
    ON = %w[true yes on 1].freeze
    OFF = %w[false no off 0].freeze
    NUMBER = /\A[-+]?\d+(\.\d+)?\z/
    TIME = /\A\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[-+]\d\d:\d\d)\z/
    RESERVED = /\A(content-type\z|content-encoding\z|nats-|fairlead-)/

    # +fields+ are those of a Draft. A priority that is +scaled+ is not a level yet, so it has no range.
    def initialize(fields, scaled:)
      @fields = OFF.include?(fields[:replace]&.downcase) ? fields.except(:replace) : fields.dup
      @scaled = scaled
    end

    # Returns the fields in forms that every agent reads, or raises Error with the code that an agent gives.
    def check(queue, data, headers)
      refuse("the queue's name #{queue[0, 64].inspect} is not valid: use 1 to 48 of A-Z a-z 0-9 _ -") unless queue.b.match?(/\A[\w-]{1,48}\z/)
      if data.bytesize > MAX_PAYLOAD
        cure = "store the data elsewhere, and publish a reference to it"
        raise Error.new("payload_too_large", "the payload has #{data.bytesize} bytes, but the limit is #{MAX_PAYLOAD}: #{cure}", status: 413)
      end
      check_names
      check_numbers
      check_switches
      check_duplicates
      check_times
      check_headers(headers)
      @fields
    end

    private

    def refuse(problem, code = "bad_request") = raise(Error.new(code, problem, status: 400))
    def refuse_value(name, cure, code = "bad_request") = refuse("#{name} is #{@fields[name][0, 64].inspect}: use #{cure}", code)

    # Returns the text of a key or a lock. An error from PostgreSQL itself would abort the app's transaction.
    def storable(name, code)
      text = @fields.fetch(name, "")
      text.include?("\0") ? refuse("#{name} has a NUL character, which PostgreSQL cannot store: leave it out", code) : text
    end

    def check_text(name, text, limit)
      refuse("#{name} has #{text.bytesize} bytes, but the limit is #{limit}", "invalid_header") if text.bytesize > limit
      refuse("#{name} has a control character: remove that character", "invalid_header") if text.match?(/\p{Cc}/)
    end

    def check_names
      key = storable(:key, "invalid_key")
      size = key.bytesize + (2 * key.b.count("^A-Za-z0-9_-"))
      refuse("key has #{size} bytes after encoding, but the limit is #{MAX_KEY}: use a shorter key, or a hash of it", "invalid_key") if size > MAX_KEY
      size = storable(:lock, "bad_request").bytesize
      refuse("lock has #{size} bytes, but the limit is #{Draft::MAX_LOCK}: use a shorter name, or a hash of it") if size > Draft::MAX_LOCK
      refuse("lock_limit needs a lock: add a lock, or remove the limit") if @fields[:lock_limit] && !@fields[:lock]
      TEXT_LIMITS.each { |name, limit| check_text(name, @fields.fetch(name, ""), limit) }
    end

    def number(name) = (@fields[name].to_r if NUMBER.match?(@fields[name]))

    def check_numbers
      ranges = !@scaled && number(:priority) ? WHOLE_RANGES.merge(priority: LEVELS) : WHOLE_RANGES # other text may be a level's name
      ranges.slice(*@fields.keys).each do |name, range|
        whole = number(name)&.denominator == 1
        next if whole && range.cover?(number(name))

        refuse_value(name, "a whole number from #{range.begin} to #{range.end}", name == :priority && whole ? "priority_out_of_range" : "bad_request")
      end
      refuse_value(:weight, "a number from 0.001 to 1000", "invalid_weight") if @fields[:weight] && !number(:weight)&.between?(0.001r, 1000)
    end

    def check_switches
      refuse_value(:compress, "gzip") unless ["gzip", *ON, *OFF].include?(@fields.fetch(:compress, "gzip").downcase)
      return if ON.include?(@fields.fetch(:replace, "true").downcase) || within?(:replace, Postponement::LONGEST)

      refuse_value(:replace, 'true, or a duration such as "5m"')
    end

    # The agent would accept the row's id, but no other job has that id, so these options would do nothing.
    def check_duplicates
      dedup = @fields.fetch(:dedup, "window").downcase
      refuse_value(:dedup, ":window, :unfinished or :none") unless %w[window unfinished none].include?(dedup)
      refuse("replace needs an id: give the job the id of the job that it replaces") if @fields[:replace] && !@fields[:id]
      refuse("dedup: :unfinished needs an id: add one") if dedup == "unfinished" && !@fields[:id]
    end

    def seconds(name)
      @fields[name] == "0" ? 0.0 : Duration.seconds(name, @fields[name])
    rescue ArgumentError
      Float::NAN
    end

    def within?(name, most) = seconds(name).positive? && seconds(name) <= most

    def check_times
      refuse("the job has both delay and at: give only one of them") if @fields[:delay] && @fields[:at]
      wait = @fields[:at] ? time_until_start : delay
      MAX_DURATIONS.slice(*@fields.keys).each do |name, (most, words)|
        refuse_value(name, %(seconds or text such as "5m", above 0 and at most #{words})) unless within?(name, most)
      end
      refuse("the job would expire before it is due: use a ttl above #{wait.round} seconds") if @fields[:ttl] && wait >= seconds(:ttl)
    end

    def delay
      wait = @fields[:delay] ? seconds(:delay) : 0.0
      wait <= Postponement::LONGEST ? wait : refuse_value(:delay, 'seconds or text such as "5m", of at most ten years')
    end

    def time_until_start
      start = start_time || refuse_value(:at, 'a Time, or text such as "2026-11-29T12:00:00Z"')
      wait = start - Time.now
      wait <= Postponement::LONGEST ? wait : refuse_value(:at, "a time within ten years")
    end

    # Ruby reads 30 February as a day in March, which the agent refuses.
    def start_time
      text = @fields[:at]
      start = Time.iso8601(text) if TIME.match?(text)
      start if start && start.getlocal(text.end_with?("Z") ? "+00:00" : text[-6..]).strftime("%FT%T") == text[0, 19]
    rescue ArgumentError
      nil
    end

    def check_headers(headers)
      headers.each do |name, text|
        refuse("the header name #{name[0, 64].inspect} is reserved: use another name", "invalid_header") if RESERVED.match?(name)
        check_text("the header #{name[0, 64]}", text, Draft::TRACE_HEADERS.include?(name) ? MAX_VALUE : MAX_HEADER_BYTES)
      end
      sizes = headers.except(*Draft::TRACE_HEADERS).map { |name, text| name.bytesize + text.bytesize }
      return if sizes.size <= MAX_HEADERS && sizes.sum <= MAX_HEADER_BYTES

      limits = "#{MAX_HEADERS} headers, with #{MAX_HEADER_BYTES} bytes in total"
      refuse("a job can have at most #{limits}: put the rest into the payload", "invalid_header")
    end
  end
end
