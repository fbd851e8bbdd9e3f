# frozen_string_literal: true

require "socket"
require_relative "support/agent"

# fairlead-jobs as a process, and the gem as a package.
class CommandTest < Minitest::Test
  parallelize_me!
  APP = "#{__dir__}/support/app.rb".freeze
  JOBS = 1000

  def setup
    @folder = new_folder
    @env = { "DONE" => "#{@folder}/done" }
    File.write(@env["DONE"], "")
  end

  def ruby(*arguments) = Program.new(RbConfig.ruby, *arguments, env: @env, chdir: @folder)
  def start(*arguments) = ruby("#{GEM}/exe/fairlead-jobs", *arguments)
  def shell(script) = Program.new("sh", "-ec", script, env: @env, chdir: @folder)
  def done = File.readlines(@env["DONE"]).map(&:to_i)
  def dead(agent) = agent.dead("default").map { |letter| agent.dead_letter("default", letter["seq"])["arguments"].last }

  # Yields three times while the jobs run, and then accounts for each.
  def survive
    agent = Agent.new(default: { fair_share: true, ack_wait: "5s", retry: { backoff: ["10ms"] } })
    @env.merge!(agent.env)
    ruby("-I#{GEM}/lib", "-r#{APP}", "-e", "CountJob.queue_adapter.enqueue_all(Array.new(#{JOBS}) { |n| CountJob.new(n % 7, n) })").finish
    worker = start("-r", APP, "-q", "default", "-c", "5")
    [100, 300, 500].each do |count|
      eventually("#{count} are done") { done.size >= count }
      worker = yield worker, agent
    end
    agent.await_empty("default")
    eventually("each job is done or dead") { (done | dead(agent)).size == JOBS }
    worker.stop

    assert_equal 99.step(JOBS, 100).to_a, dead(agent).uniq.sort
    done.size - done.uniq.size
  end

  def test_a_killed_worker_loses_no_job
    repeated = survive do |worker|
      worker.kill
      start("-r", APP, "-c", "5").tap { |fresh| fresh.await_output("serving") }
    end

    assert_operator repeated, :<=, 3 * 5
  end

  def test_a_killed_agent_loses_no_job
    survive do |worker, agent|
      agent.kill
      agent.start
      worker
    end
  end

  def test_a_deploy_repeats_no_job
    repeated = survive do |worker|
      worker.stop
      start("-r", APP, "-c", "5").tap { |fresh| fresh.await_output("serving") }
    end

    assert_equal 0, repeated
  end

  # Starts a worker as a unit with Type=notify does, and returns it with the queue of its notices.
  def start_as_unit(address, env = {})
    socket = Socket.new(:UNIX, :DGRAM).tap { |one| one.bind(Socket.sockaddr_un(address.sub("@", "\0"))) }
    notices = Queue.new
    Thread.new { loop { notices << socket.recv(100) } }
    @env.merge!(Agent.new(default: {}).env, env, "NOTIFY_SOCKET" => address)
    File.write("#{@folder}/gate.rb", <<~RUBY)
      class GateJob < ActiveJob::Base
        def perform = (File.write("begun", ""); sleep 0.05 until File.exist?("open"))
      end
      GateJob.perform_later
    RUBY
    worker = start("-r", APP, "-r", "gate.rb", "-q", "default")
    eventually("the job runs") { File.exist?("#{@folder}/begun") }
    [worker, -> { eventually("a notice comes") { !notices.empty? } && notices.pop }]
  end

  def test_systemd_hears_of_the_start_and_the_stop_and_gets_pings_until_the_end
    worker, notice = start_as_unit("#{@folder}/notify", "WATCHDOG_USEC" => "200000")

    assert_equal %w[READY=1 WATCHDOG=1 WATCHDOG=1], Array.new(3) { notice.call }
    worker.signal("TERM")
    eventually("it reports its stop") { notice.call == "STOPPING=1" }

    assert_equal %w[WATCHDOG=1 WATCHDOG=1], Array.new(2) { notice.call }
    File.write("#{@folder}/open", "")
    worker.finish
  end

  def test_systemd_gets_no_pings_for_another_process
    address = RUBY_PLATFORM.include?("linux") ? "@#{@folder}" : "#{@folder}/notify"
    worker, notice = start_as_unit(address, "WATCHDOG_USEC" => "200000", "WATCHDOG_PID" => Process.pid.to_s)
    File.write("#{@folder}/open", "")
    worker.stop

    assert_equal %w[READY=1 STOPPING=1], Array.new(2) { notice.call }
  end

  def test_a_missing_notify_socket_is_logged_once_and_stops_nothing
    @env.merge!(Agent.new(default: {}).env, "NOTIFY_SOCKET" => "#{@folder}/none")

    assert_equal 1, start("-r", APP, "-q", "default").await_output("READY=1").stop.scan("NOTIFY_SOCKET=#{@folder}/none").size
  end

  def test_check_takes_a_capsule
    @env.merge!(Agent.new(default: {}).env)
    check = ->(*flags) { start("-r", APP, "--check", *flags) }

    assert_includes check.call("-q", "default").finish(0), "the agent has the queues default"
    %w[default queues:default].each { |name| assert_includes check.call("--capsule", name).finish(0), "the capsule #{name}, with the queues default" }
    assert_includes check.call("--capsule", "spare").finish(78), 'the agent has no capsule "spare": use one of default'
  end

  def test_prefetch_asks_the_agent_for_an_invitation
    answers = [[], %w[--prefetch 3]].each_with_index.map do |flags, number|
      agent = Agent.new(default: { retry: { max_attempts: 2 } })
      @env.merge!(agent.env)
      ruby("-I#{GEM}/lib", "-r#{APP}", "-e", "CountJob.perform_later(:acme, #{number})").finish
      worker = start("-r", APP, "-q", "default", *flags)
      eventually("the job is done") { done.include?(number) }
      agent.workers.map { |listed| listed["prefetch"] }.tap { worker.stop }
    end

    assert_equal [[nil], ["max_attempts"]], answers
  end

  def test_bad_arguments_name_the_cause
    {
      [] => "run it in a Rails app", %w[-r none.rb] => "none.rb", %w[-c 0] => "1 or more", %w[-c many] => "-c many", %w[--nope] => "--nope",
      %w[-q a,,b] => "empty name", %w[-q a --capsule b] => "not both", %w[default] => "unexpected argument default",
      %w[--prefetch -1] => "--prefetch must be from 0 to 100000", %w[--prefetch 100001] => "from 0 to 100000", %w[--prefetch x] => "--prefetch x"
    }.each { |arguments, cause| assert_includes start(*arguments).finish(2), cause }
  end

  def test_the_gem_installs_from_a_package_and_from_git
    skip "the gem would find the agent that is installed on this machine" if File.exist?(Fairlead::Address::DEFAULT)
    @env.merge!("TMPDIR" => @folder, "FAIRLEAD_SOCKET" => nil, "HOME" => @folder, "GEM" => GEM, "APP" => APP)
    Program.new(Agent::BINARY, "run", "--dev", "--no-dashboard", env: @env).await_output("FAIRLEAD_SOCKET=")
    shell(<<~SH).finish
      mkdir -p clone/clients; cp -R "$GEM" clone/clients/ruby; cp "$GEM/../../fairlead.gemspec" clone; cp "$APP" app.rb
      (cd clone; git init -q; git add .; git -c user.name=test -c user.email=test@example.com -c commit.gpgsign=false commit -qm gem)
      gem build -C clone/clients/ruby fairlead.gemspec --output "$PWD/fairlead.gem"
      gem install --local --no-document --install-dir gems fairlead.gem
      printf 'gem "activejob"\\ngem "fairlead", git: "file://%s/clone"\\n' "$PWD" >Gemfile
      GEM_HOME=$PWD/bundled bundle install --local
      rm -r clone
    SH
    ["GEM_HOME=$PWD/gems PATH=$PWD/gems/bin:$PATH exec", "GEM_HOME=$PWD/bundled exec bundle exec"].each_with_index do |installed, number|
      shell("#{installed} ruby -e 'load %(app.rb); CountJob.set(queue: :q#{number}, priority: 10**12).perform_later(:acme, #{number})'").finish
      worker = shell("#{installed} fairlead-jobs -r ./app.rb -q q#{number},fresh").await_output("serving")
      eventually("the job is done") { done.include?(number) }
      worker.stop
    end

    assert_equal [0, 1], done
  end
end
