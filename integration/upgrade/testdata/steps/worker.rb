# frozen_string_literal: true

# The Ruby counterpart of main.go: worker.rb NAME.
require "fairlead"

$stdout.sync = true

def run(step)
  puts step
  ARGV[0]
end

Fairlead.work("q") do |message|
  draft = message.step("draft") { run("draft") }
  message.sleep("rest", "1s")
  edit = message.step("edit") { run("edit") }
  raise Fairlead::Reject, "left for the next worker" if ARGV[0] == "first"

  message.output = "#{draft} #{edit}"
end
