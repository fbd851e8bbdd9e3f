# frozen_string_literal: true

# Takes the arguments of worker.rb, and has fake.rb run the command beside its FakeAgent.

require "json"
require "socket"

$stdout.sync = true
host = UNIXSocket.new(ENV.fetch("FAIRLEAD_SOCKET").delete_prefix("unix://"))
trap("TERM") { host.shutdown(:WR) }
host.puts("RUN #{JSON.generate([$stdin.read, *ARGV].map { |text| text.dup.force_encoding(Encoding::UTF_8) })}")
host.binmode.each_line do |line|
  case JSON.parse(line)
  in ["stdout", text] then $stdout.puts(text)
  in ["stderr", text] then warn(text)
  in ["done"] then exit
  end
end
abort("the command failed in the fake agent's process")
