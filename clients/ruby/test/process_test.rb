# frozen_string_literal: true

require_relative "support/agent"

# A worker as a process: its signals, its helper and its forks.
class ProcessTest < Minitest::Test
  parallelize_me!
  AGENT = Agent.new(**%i[interrupt helper forks term exits status named].to_h { |name| [name, { history: "1h", retry: { backoff: ["1h"] } }] })

  def start(queue, handler)
    seq = AGENT.client.publish(queue).seq
    script = "$stdout.sync = true; Fairlead.work(#{queue.inspect}, lease: 3600) { |message| #{handler} }"
    [Program.new(RbConfig.ruby, "-w", "-I#{GEM}/lib", "-rfairlead", "-e", script, env: AGENT.env), seq]
  end

  # A job that was lost comes back at once, whereas one that failed backs off for an hour.
  def assert_lost(queue, seq)
    attempts = Queue.new
    working(Fairlead::Worker.new(queue, socket: AGENT.socket, helper: false) { |message| attempts << message.attempt }) do
      assert_equal "done", AGENT.client.wait(queue, seq, timeout: PATIENCE).state
    end
    assert_equal 2, attempts.pop
  end

  def test_a_second_interrupt_ends_it_at_once
    worker, seq = start("interrupt", 'puts "started"; sleep')
    worker.await_output("started").signal("INT")
    eventually("it ends") do
      worker.signal("INT")
      worker.output.include?("Interrupt")
    rescue Errno::ESRCH
      true
    end

    refute_predicate worker.status, :success?
    assert_lost("interrupt", seq)
  end

  def test_a_lost_helper_ends_the_worker
    worker, seq = start("helper", 'puts "started"; sleep')
    worker.await_output("started")
    children = Dir["/proc/#{worker.pid}/task/*/children"].flat_map { |file| File.read(file).split }
    skip "this system does not list a process's children" if children.empty?
    Process.kill("KILL", children.first.to_i)

    assert_includes worker.finish(1), "helper_lost"
    assert_lost("helper", seq)
  end

  def test_a_fork_does_not_keep_the_jobs_of_a_killed_worker
    worker, seq = start("forks", 'puts "child #{fork { sleep 300 }} started"; sleep') # rubocop:disable Lint/InterpolationCheck
    child = worker.await_output("started").output[/child (\d+)/, 1].to_i
    worker.kill

    assert_lost("forks", seq)
  ensure
    Process.kill("KILL", child) if child
  end

  def test_a_forked_worker_reports_its_own_pid
    seq = AGENT.client.publish("named").seq
    script = 'worker = Fairlead::Worker.new("named") { |message| message.output = Process.pid }; Process.wait(fork { worker.run })'
    Program.new(RbConfig.ruby, "-I#{GEM}/lib", "-rfairlead", "-e", script, env: AGENT.env)
    child = AGENT.client.wait("named", seq, timeout: PATIENCE).output

    assert_includes AGENT.workers.map { |worker| worker["pid"] }, child
  ensure
    Process.kill("KILL", child) if child
  end

  def test_a_fork_ends_on_sigterm
    handler = 'r, w = IO.pipe; pid = fork { w.puts; sleep }; r.gets; Process.kill("TERM", pid); message.output = Process.wait2(pid).last.to_s'
    worker, seq = start("term", handler)

    assert_match(/SIGTERM/, AGENT.client.wait("term", seq, timeout: PATIENCE).output)
    assert_equal "", worker.stop
  end

  def test_a_fork_that_exits_settles_nothing
    worker, seq = start("status", "exit 3 unless (pid = fork); message.output = Process.wait2(pid).last.exitstatus")

    assert_equal ["done", 3], AGENT.client.wait("status", seq, timeout: PATIENCE).to_h.values_at(:state, :output)
    assert_equal "", worker.stop
  end

  def test_a_process_that_exits_loses_its_job_and_does_not_fail_it
    worker, seq = start("exits", "Thread.main.raise(SystemExit); sleep")
    worker.finish

    assert_lost("exits", seq)
  end
end
