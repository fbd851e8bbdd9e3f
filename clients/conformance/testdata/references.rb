# frozen_string_literal: true

# Names a job by a seq and one more member. See references_test.go.
require "fairlead"

queue, seq, key, id = ARGV
seq = Integer(seq)
calls = [
  ->(member) { Fairlead.job(queue, seq, **member) },
  ->(member) { Fairlead.wait(queue, seq, timeout: 0, **member) },
  ->(member) { Fairlead.signal(queue, "go", seq:, **member) },
  ->(member) { Fairlead.cancel(queue, seq, **member) }
]
[{ key: }, { id: }].product(calls) do |member, call|
  puts call.call(member) ? "found" : "refused"
rescue ArgumentError, Fairlead::Error => e
  raise if e.is_a?(Fairlead::Error) && e.code != "unknown_job"

  puts "refused"
end
