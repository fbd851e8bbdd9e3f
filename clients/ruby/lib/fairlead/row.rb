# frozen_string_literal: true

require_relative "draft"
require_relative "row_rules"

module Fairlead
  # A job as a row of the table +outbox+, which the app inserts within its own transaction.
  module Row
    SPACE = /\A[ \t]+|[ \t]+\z/ # what HTTP removes around the value of a header

    class << self
      # Returns the row's columns as text. +marks+ are further fields, which tell the agent how to read the job's priority and its plan.
      def build(queue, draft, marks = {})
        given = draft.fields.to_h { |name, text| [name, Draft::PERCENT_ENCODED.include?(name) ? text : text.gsub(SPACE, "")] }
        headers = draft.headers.transform_values { |text| text.gsub(SPACE, "") }
        fields = RowRules.new(given.reject { |_, text| text.empty? }, scaled: marks.key?(:priority_scale)).check(queue.to_s, draft.data, headers)
        tenant = fields.delete(:key) || ""
        { queue: queue.to_s, tenant:, payload: "null", options: options(fields.merge(marks), headers, draft.data) }
      end

      private

      # In the column +payload+, jsonb would change the data. Without a content type, a relay assumes JSON.
      def options(fields, headers, data)
        line = { content_type: "", **fields, data_base64: [data].pack("m0") }
        line[:dedup] ||= "window" if line[:at] && !line[:replace] # by default, a repeat that is due is not compared with the job that was delayed
        line[:headers] = headers unless headers.empty?
        JSON.generate(line)
      end
    end
  end
end
