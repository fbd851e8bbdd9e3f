# frozen_string_literal: true

# Reads jobs as JSON. It publishes each to the queue "direct", makes its row for the queue "rows", and prints what became of both.

require "fairlead"

def attempt(call, queue, job)
  [Fairlead.public_send(call, job.fetch(:queue, queue), job[:data].unpack1("m0"), **job[:options]), ""]
rescue Fairlead::Error => e
  [nil, e.code]
rescue ArgumentError
  [nil, "client"]
end

outcomes = JSON.parse($stdin.read.force_encoding("UTF-8"), symbolize_names: true).map do |job|
  row, error = attempt(:outbox_row, "rows", job)
  { row: row&.values, rowError: error, directError: attempt(:publish, "direct", job).last }
end
puts JSON.generate(outcomes)
