# frozen_string_literal: true

# A worker with the Ruby client: ruby -I CLIENT/lib ruby_worker.rb SOCKET HANDLERS [PREFETCH]

require "fairlead"

$stdout.sync = true
unix_microseconds = -> { Process.clock_gettime(Process::CLOCK_REALTIME, :microsecond) }

options = ARGV[2] ? { prefetch: Integer(ARGV[2]) } : {}
worker = Fairlead::Worker.new("default", socket: ARGV.fetch(0), concurrency: Integer(ARGV.fetch(1)), **options) do |message|
  began = unix_microseconds.call
  number, microseconds = message.data.split(" ", 3).first(2).map { |word| Integer(word) }
  sleep(microseconds / 1e6) if microseconds.positive?
  $stdout.write("#{number} #{began} #{unix_microseconds.call}\n")
  nil
end

puts "ready"
$stdin.gets
Thread.new do
  $stdin.read
  worker.stop
end
Fairlead.run(worker)
