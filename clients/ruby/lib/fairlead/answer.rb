# frozen_string_literal: true

require "json"
require_relative "errors"

module Fairlead
  # The agent's answer to one call. Header names are in lower case.
  class Answer
    # An escaped backslash, a surrogate pair, or (captured) half of a pair.
    SURROGATE = /\\\\|\\ud[89ab]\h\h\\ud[c-f]\h\h|(\\ud[89a-f]\h\h)/in

    attr_reader :status, :headers, :body

    # Parses JSON that may embed another program's output: nested deeply, or with half a surrogate pair, which Ruby refuses.
    def self.parse(text)
      whole = text.b.gsub(SURROGATE) { |escape| Regexp.last_match(1) ? "\\ufffd" : escape }
      JSON.parse(whole.force_encoding(Encoding::UTF_8), max_nesting: false)
    end

    def initialize(status, headers)
      @status = status
      @headers = headers
      @body = String.new
    end

    def json
      Answer.parse(body)
    end

    # Returns the refusal that the body describes.
    def error
      Error.from(json.fetch("error"), status)
    rescue JSON::ParserError, KeyError, NoMethodError, TypeError
      Error.new("bad_answer", "#{status} #{body[0, 200].inspect}", status:)
    end
  end
end
