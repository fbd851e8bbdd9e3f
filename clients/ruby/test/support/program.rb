# frozen_string_literal: true

require "fileutils"
require "minitest/autorun"
require "rbconfig"
require "tmpdir"

GEM = File.expand_path("../..", __dir__)
PATIENCE = 120

# Waits for a condition, and returns its value.
def eventually(what)
  deadline = Process.clock_gettime(Process::CLOCK_MONOTONIC) + PATIENCE
  until (value = yield)
    raise Minitest::Assertion, "not within #{PATIENCE} s: #{what}" if Process.clock_gettime(Process::CLOCK_MONOTONIC) > deadline

    sleep 0.05
  end
  value
end

# A short path, as sockets need, that is removed after the run.
def new_folder
  Dir.mktmpdir("fl").tap { |folder| Minitest.after_run { FileUtils.rm_rf(folder) } }
end

# A process that ends with the run at the latest. Its stdout and stderr go to one file.
class Program
  attr_reader :pid

  def initialize(*command, env: {}, chdir: ".")
    @log = File.join(new_folder, "log")
    @pid = Process.spawn(env, *command, chdir:, in: File::NULL, %i[out err] => [@log, "w"])
    @waiter = Process.detach(@pid)
    Minitest.after_run { kill }
  end

  def output = File.read(@log, encoding: Encoding::UTF_8)
  def signal(name) = Process.kill(name, pid)

  # Waits until it has printed the text at least that many times. A failure shows what it has printed.
  def await_output(text, times: 1)
    printed = -> { output.scan(text).size >= times }
    eventually("it prints #{text}") { !@waiter.alive? || printed.call }
    printed.call ? self : raise(Minitest::Assertion, "it ended without printing #{text}")
  rescue Minitest::Assertion => e
    raise e, "#{e.message}:\n#{output}"
  end

  def status
    @waiter.join(PATIENCE)&.value || raise(Minitest::Assertion, "it does not end:\n#{output}")
  end

  # Returns the output once it has ended with this code.
  def finish(code = 0)
    status.exitstatus == code ? output : raise(Minitest::Assertion, "#{status}, want exit code #{code}:\n#{output}")
  end

  def stop
    signal("TERM")
    finish
  end

  def kill
    signal("KILL") if @waiter.alive?
    @waiter.join
  rescue Errno::ESRCH
    nil
  end
end
