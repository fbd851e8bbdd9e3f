# frozen_string_literal: true

require_relative "support/agent"

# Every variable, file and setting of Solid Queue is honoured, or gets a warning.
class SolidQueueTest < Minitest::Test
  parallelize_me!
  APP = <<~RUBY
    require "logger"
    require "rails"
    require "active_job/railtie"
    require "fairlead"
    %<before>s
    class Shop < Rails::Application
      config.root = __dir__
      config.eager_load = false
      config.logger = Logger.new(nil)
      config.time_zone = "Berlin"
      config.active_job.queue_adapter = :fairlead
      %<settings>s
    end
    Shop.initialize!
    class SayJob < ActiveJob::Base; def perform = nil; end
  RUBY
  ENGINE = %(require "#{__dir__}/support/solid_queue_engine").freeze
  DIGEST = "digest: {class: SayJob, schedule: every day at 9am}"

  def setup
    @folder = new_folder
    FileUtils.mkdir("#{@folder}/config")
    @agent = Agent.new(default: { limits: { max_schedules_per_key: 10 } })
    app
  end

  def teardown = @agent.kill
  def write(name, text) = File.write("#{@folder}/#{name}", text)
  def app(before: "", settings: "") = write("app.rb", format(APP, before:, settings:))
  def scheduled = @agent.client.schedules("default").to_h { |schedule| [schedule.name, schedule.timezone] }
  def serve(...) = start(...).await_output("serving").stop
  def schedule(...) = start(...).await_output("scheduled digest").await_output("serving").stop
  def warnings(*flags, **env) = start("--check", *flags, **env).finish.lines.grep(/WARN/)

  def start(*flags, **env)
    Program.new(RbConfig.ruby, "-I#{GEM}/lib", "#{GEM}/exe/fairlead-jobs", "-r", "./app.rb", *flags, env: @agent.env.merge(env), chdir: @folder)
  end

  def assert_warnings(patterns, found)
    assert_equal patterns.size, found.size, found.join
    patterns.zip(found) { |pattern, warning| assert_match pattern, warning }
  end

  def test_the_variable_that_skips_recurring_tasks
    write("config/recurring.yml", DIGEST)

    assert_match(/SOLID_QUEUE_SKIP_RECURRING is set/, serve("SOLID_QUEUE_SKIP_RECURRING" => "true"))
    assert_empty scheduled
    [[[], "off"], [["--no-skip-recurring"], "1"]].each do |flags, value|
      schedule(*flags, "SOLID_QUEUE_SKIP_RECURRING" => value)

      assert @agent.client.unschedule("default", "digest"), "#{flags} with #{value}"
    end
  end

  def test_another_recurring_file_with_an_empty_section
    write("other.yml", "development:\n#{DIGEST}")
    schedule("--recurring_schedule_file", "other.yml")

    assert_equal %w[digest], scheduled.keys
  end

  def test_the_default_zone_is_that_of_solid_queue
    write("config/recurring.yml", DIGEST)
    {
      ["", ""] => "Europe/Berlin", [ENGINE, ""] => "Europe/Berlin", [ENGINE, "config.solid_queue.time_zone = 'Tokyo'"] => "Asia/Tokyo",
      [ENGINE, "config.solid_queue.time_zone = nil"] => "America/Lima"
    }.each do |(before, settings), zone|
      app(before:, settings:)

      refute_match(/WARN/, schedule("TZ" => "America/Lima"))
      assert_equal({ "digest" => zone }, scheduled)
    end
  end

  def test_the_files_of_a_new_app_get_no_warning
    app(before: ENGINE, settings: "config.solid_queue.connects_to = { database: { writing: :development } }")
    write("config/queue.yml", "development: {dispatchers: [{polling_interval: 1}], workers: [{queues: '*', threads: 3, processes: <%= 1 %>}]}")
    write("config/recurring.yml", "clear: {command: 'SolidQueue::Job.clear_finished_in_batches(sleep_between_batches: 0.3)', schedule: every hour}")

    assert_empty warnings
  end

  def test_the_queue_of_its_commands_is_served_only_if_it_is_declared
    app(before: ENGINE)

    assert_includes serve, "serving queues:default, concurrency"
    @agent.reload(default: {}, solid_queue_recurring: {})

    assert_includes serve, "serving queues:default,solid_queue_recurring,"
  end

  def test_queue_yml
    write("config/queue.yml", <<~YAML)
      development:
        workers: [{queues: [urgent, default], threads: 10}, {queues: "mail*", processes: 2}]
        scheduler: {dynamic_tasks_enabled: true}
    YAML

    assert_warnings [/order urgent, default.*--capsule/, /mail\*.*--queue/, /16 jobs.*--concurrency/, /dynamic_tasks_enabled/], warnings
    assert_warnings [/order urgent, default/, /dynamic_tasks_enabled/], warnings("-q", "default", "-c", "2")
    refute_match(/order urgent/, serve("--capsule", "default"))
    write("other.yml", "workers: [")

    assert_warnings [/cannot read .*other.yml/], warnings("SOLID_QUEUE_CONFIG" => "other.yml")
  end

  def test_variables_and_commands
    env = { "SOLID_QUEUE_IN_PUMA" => "true", "SOLID_QUEUE_SUPERVISOR_MODE" => "fork", "SOLID_QUEUE_CONFIG" => "none.yml" }

    assert_warnings [/SOLID_QUEUE_IN_PUMA/, /SOLID_QUEUE_SUPERVISOR_MODE/, /none.yml does not exist/, /gone.yml does not exist/],
                    warnings(**env, "SOLID_QUEUE_RECURRING_SCHEDULE" => "gone.yml")
    write("config/recurring.yml", "pause: {command: 'SolidQueue::Queue.new(:mail).pause', schedule: every day}")

    assert_warnings [/task pause.*not scheduled/], warnings
  end

  def test_settings_and_hooks
    app(before: ENGINE, settings: <<~RUBY)
      config.solid_queue.shutdown_timeout = 30
      config.solid_queue.on_thread_error = ->(error) { warn error }
      config.after_initialize do
        SolidQueue.supervisor_pidfile = "jobs.pid"
        SolidQueue.on_worker_start { nil }
        SolidQueue::RecurringTask.default_job_class = Class.new(ActiveJob::Base)
      end
    RUBY

    assert_warnings [/shutdown_timeout/, /supervisor_pidfile/, /on_thread_error/, /lifecycle hooks.*app.rb/, /default_job_class/], warnings
  end
end
