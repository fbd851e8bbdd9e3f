# frozen_string_literal: true

require_relative "support/agent"
require_relative "support/restricted_nats"

# A recurring task that cannot be scheduled yet gets a warning, and a limit that cannot be enforced raises.
class UnmetSettingsTest < Minitest::Test
  parallelize_me!
  ALLOWED = { limits: { max_schedules_per_key: 10 } }.freeze
  SOLID_QUEUE = %(require "#{__dir__}/support/solid_queue"\n).freeze
  TICK = "tick: {class: SayJob, args: [tick], schedule: every second}\n"
  APP = <<~'RUBY'
    require "logger"
    require "fairlead/active_job"
    ActiveJob::Base.queue_adapter = :fairlead
    ActiveJob::Base.logger = Logger.new(nil)

    class SayJob < ActiveJob::Base
      def perform(word) = $stdout.syswrite("said #{word}\n")
    end
  RUBY

  def setup
    @folder = new_folder
    write(app: APP)
  end

  def teardown = @agent&.kill

  def write(app: nil, recurring: nil)
    FileUtils.mkdir_p("#{@folder}/config")
    File.write("#{@folder}/app.rb", app) if app
    File.write("#{@folder}/config/recurring.yml", recurring) if recurring
  end

  def ruby(*arguments) = Program.new(RbConfig.ruby, "-I#{GEM}/lib", *arguments, env: @agent.env, chdir: @folder)
  def start(*arguments) = ruby("#{GEM}/exe/fairlead-jobs", "-r", "./app.rb", *arguments)
  def runner(code, status = 0) = ruby("-r./app.rb", "-e", code).finish(status)
  def scheduled = @agent.schedules("default").map { |schedule| schedule["name"] }

  # Returns a worker that has run a job. Both it and --check have given the warning.
  def serving(warning)
    assert_match warning, start("--check").finish
    runner("SayJob.perform_later('hello')")
    start.await_output("said hello").tap { |worker| eventually("it warns: #{warning}") { worker.output.match?(warning) } }
  end

  def test_schedules_are_loaded_once_the_queue_allows_them
    @agent = Agent.new(default: {})
    write(recurring: TICK)
    worker = serving(/WARN .*not scheduled yet: tick.*max_schedules_per_key/)
    @agent.reload(default: ALLOWED)

    assert_equal 1, worker.await_output("said tick").stop.scan("not scheduled yet").size
  end

  def test_schedules_are_loaded_once_nats_permits_them
    nats = RestrictedNats.new(ENV.fetch("NATS_SERVER_OLDEST") { skip "it needs NATS_SERVER_OLDEST" })
    @agent = Agent.new(nats.settings, default: ALLOWED)
    write(recurring: TICK)
    runner("SayJob.perform_later('hello')")
    worker = start.await_output("said hello").await_output("not scheduled yet: tick")

    assert_match(/not scheduled yet: tick.*permission/i, worker.output)
    nats.grant_schedules
    worker.await_output("said tick").stop
  ensure
    nats&.kill
  end

  def test_a_task_that_finds_no_room_holds_up_no_other
    @agent = Agent.new(default: { limits: { max_schedules_per_key: 1 } }, other: ALLOWED)
    @agent.client.schedule("default", "own", cron: "@yearly")
    write(recurring: "#{TICK}tock: {class: SayJob, args: [tock], queue: other, schedule: every second}")
    worker = start.await_output("said tock").await_output("not scheduled yet: tick")
    @agent.client.unschedule("default", "own")
    worker.await_output("said tick").stop
  end

  def test_unusable_tasks_stop_the_start_only_once_a_queue_allows_schedules
    @agent = Agent.new(default: {})
    write(recurring: "vague: {class: SayJob, schedule: now and then}\nlost: {class: SayJob, queue: gone, schedule: every day}")
    serving(/WARN .*task vague: .*now and then.*WARN .*task lost: .*gone/m).stop
    @agent.reload(default: ALLOWED)

    [start, start("--check")].each { |program| assert_match(/task vague: .*task lost: .*--skip-recurring/m, program.finish(78)) }
  end

  def test_a_file_that_cannot_be_read_removes_no_schedule
    @agent = Agent.new(default: ALLOWED, other: {})
    write(recurring: "digest: {class: SayJob, args: [digest], schedule: every year}")
    start.await_output("scheduled digest").await_output("serving").stop
    write(app: "#{APP}SayJob.queue_as :other", recurring: "digest: [")
    serving(/WARN .*cannot read .*recurring.yml/).stop

    assert_equal %w[digest], scheduled
  end

  def test_a_task_keeps_its_schedule_until_its_new_queue_allows_one
    @agent = Agent.new(default: ALLOWED, other: {})
    write(recurring: "digest: {class: SayJob, args: [digest], schedule: every year}")
    start.await_output("scheduled digest").await_output("serving").stop
    write(recurring: "digest: {class: SayJob, args: [digest], queue: other, schedule: every year}")
    worker = start.await_output("not scheduled yet").await_output("serving")

    assert_equal %w[digest], scheduled
    @agent.reload(default: ALLOWED, other: ALLOWED)
    worker.await_output("removed the schedule digest of the queue default").stop
  end

  def test_a_worker_that_waits_for_its_agent_stops_cleanly
    @agent = Agent.new(default: {})
    @agent.kill
    write(recurring: TICK)
    start.await_output("no agent answers").stop
  end

  def test_a_group_of_solid_queue_that_spans_queues_raises
    @agent = Agent.new(default: {}, other: {})
    write(app: <<~RUBY)
      #{APP}#{SOLID_QUEUE}
      SayJob.limits_concurrency key: :one, group: "Shared"
      class OtherJob < SayJob; queue_as :other; end
    RUBY

    [start.finish(78), runner("OtherJob.perform_later('other')", 1)].each { |output| assert_match(/spans the queues default, other/, output) }
    assert_empty @agent.client.jobs("other").to_a
  end

  def test_a_lock_of_solid_queue_that_the_agent_refuses_raises
    write(app: "#{APP}#{SOLID_QUEUE}SayJob.limits_concurrency key: :one")
    without_locks = [{ fair_share: true, ordered_keys: true }, { single_active_consumer: true }]
    without_locks.each do |queue|
      @agent&.kill
      @agent = Agent.new(default: queue)
      ["SayJob.perform_later('a')", "ActiveJob.perform_all_later(SayJob.new('b'), SayJob.new('c'))"].each do |code|
        assert_match(/\block.*\(Fairlead::Error\)/, runner(code, 1))
      end

      assert_empty @agent.client.jobs("default").to_a
    end
  end

  def test_a_task_whose_lock_the_agent_refuses_is_not_scheduled
    @agent = Agent.new(default: { **ALLOWED, fair_share: true, ordered_keys: true })
    write(app: "#{APP}#{SOLID_QUEUE}SayJob.limits_concurrency key: :one", recurring: TICK)

    assert_match(/not scheduled yet: tick.*cannot have locks/, start.await_output("not scheduled yet").await_output("serving").stop)
    assert_empty scheduled
  end

  def test_methods_of_the_app_are_not_taken_for_limits
    @agent = Agent.new(default: {})
    own = ["class SayJob; def self.concurrency_key(account) = account; end", "SayJob.class_attribute :concurrency_key, default: 17"]
    shim = %(require "logger"\nrequire "active_job"\nclass ActiveJob::Base; def self.limits_concurrency(**) = nil; end\n)
    [*own.map { |code| APP + code }, shim + APP].each do |app|
      write(app:)
      runner("SayJob.perform_later('hello'); Fairlead::ActiveJob.worker")
    end

    assert_equal [nil] * 3, @agent.client.jobs("default").map(&:lock)
  end
end
