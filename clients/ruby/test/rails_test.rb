# frozen_string_literal: true

require_relative "support/agent"

# The gem in an app that "rails new" has generated.
class RailsTest < Minitest::Test
  parallelize_me!
  APP = File.join(new_folder, "shop")
  Program.new("#{GEM}/../../examples/rails/new-app", APP).finish
  FileUtils.cp_r("#{__dir__}/shop/.", APP)

  def setup
    @app = APP
    @folder = new_folder
    limits = { max_schedules_per_key: 10 }
    @agent = Agent.new(default: { fair_share: true, history: "1h", retry: { max_attempts: 1 }, limits: }, "reports-eu": {}, post: { limits: })
    @env = @agent.env.merge("DATABASE_URL" => "sqlite3:#{@folder}/db.sqlite3")
  end

  def teardown = @agent.kill
  def start(*arguments, **env) = Program.new("bin/fairlead-jobs", *arguments, env: @env.merge(env), chdir: @app)
  def runner(script) = Program.new("bin/rails", "runner", script, env: @env, chdir: @app).finish

  def test_a_worker_without_flags_serves_all_jobs_inside_the_executor
    runner("Current.account = 'acme'; 8.times { ProbeJob.perform_later }; ReportJob.perform_later; NoteMailer.note.deliver_later")
    output = start.await_output("report ran").await_output("mail delivered").await_output("executor completed", times: 8).stop

    assert_includes output, "serving queues:default,post,reports-eu, concurrency 5"
    assert_equal ["probe: key=acme account=nil executor=true cache=true"] * 8, output.scan(/^probe: .*/)
    assert_equal 8, output.scan("executor completed").size
    assert_empty @agent.dead("default")
  end

  # Makes #start and #runner use a copy of the app that also has these files.
  def add_files(files)
    FileUtils.cp_r(APP, @app = "#{@folder}/shop") if @app == APP
    files.each { |name, text| File.write("#{@app}/#{name}", text) }
  end

  def test_an_app_that_queries_at_boot_has_a_connection_for_each_job
    add_files("config/initializers/boot.rb" => <<~BOOT, "app/jobs/gather_job.rb" => <<~JOB)
      Rails.application.config.after_initialize { ActiveRecord::Base.connection.select_value("SELECT 1") }
      ARRIVED = Concurrent::CountDownLatch.new(5)
    BOOT
      class GatherJob < ApplicationJob
        discard_on(StandardError) { |_, error| $stdout.write("ended: \#{error.class}\\n") && ARRIVED.count_down }

        def perform
          ActiveRecord::Base.connection.select_value("SELECT 1")
          ARRIVED.count_down
          ActiveSupport::Dependencies.interlock.permit_concurrent_loads { ARRIVED.wait }
          $stdout.write("ended: well\\n")
        end
      end
    JOB
    5.times { @agent.client.publish("default", { job_class: "GatherJob", job_id: "1", queue_name: "default" }) }
    worker = start.await_output("ended: ", times: 5)

    assert_equal ["well"] * 5, worker.stop.scan(/ended: (.*)/).flatten
  end

  def test_a_concurrency_group_that_spans_queues_stops_the_start
    add_files("app/jobs/limited_job.rb" => <<~JOB)
      class LimitedJob < ApplicationJob
        limits_concurrency key: :one, group: "Shared"
        def perform = nil

        class Posted < LimitedJob
          queue_as :post
        end

        class Elsewhere < Posted
          self.queue_adapter = :inline
        end
      end
    JOB
    refusal = /LimitedJob, LimitedJob::Posted: their group spans the queues default, post/
    [%w[--check], %w[-q default], %w[--capsule default]].each { |flags| assert_match(refusal, start(*flags).finish(78)) }
    add_files("config/initializers/eager.rb" => "Rails.configuration.eager_load = true")

    assert_match(refusal, Program.new("bin/rails", "runner", "1", env: @env, chdir: @app).finish(1))
    assert_match(refusal, start.finish(78))
  end

  def test_recurring_tasks_become_schedules_and_go_with_their_entries
    add_files("config/recurring.yml" => <<~YAML, "app/jobs/greet_job.rb" => <<~'JOB')
      development:
        greet: {class: GreetJob, args: [7, {name: ada}], queue: post, schedule: every <%= 0 + 1 %> seconds}
        note: {command: "$stdout.write(%(command ran\\n))", schedule: every second}
        digest: {class: GreetJob, schedule: every monday at 9am Europe/Berlin}
        clear_finished: {command: "SolidQueue::Job.clear_finished_in_batches", schedule: every hour}
    YAML
      class GreetJob < ApplicationJob
        def perform(number, name:) = $stdout.write("greeted #{name} #{number} as #{job_id[/.*@/]}\n")
      end
    JOB
    @agent.client.schedule("default", "own", cron: "@yearly")
    start.await_output("greeted ada 7 as greet@").await_output("command ran").await_output("scheduled greet, note, digest").stop

    assert_equal [%w[digest note own], %w[greet]], scheduled
    add_files("config/recurring.yml" => "digest: {class: GreetJob, queue: post, schedule: every day}")
    start("--check").finish
    start("--skip-recurring").await_output("serving").stop

    assert_equal [%w[digest note own], %w[greet]], scheduled
    await_schedules("digest").tap { eventually("the others are gone") { scheduled.flatten.size == 2 } }.stop

    assert_equal [%w[own], %w[digest]], scheduled
  end

  def await_schedules(names) = start.await_output("scheduled #{names}").await_output("serving")
  def scheduled = %w[default post].map { |queue| @agent.client.schedules(queue).map(&:name) }

  def test_recurring_tasks_that_cannot_run_stop_the_start
    add_files("config/recurring.yml" => <<~YAML, "config/broken.yml" => "digest: [")
      development:
        vague: {class: ProbeJob, schedule: now and then}
        typo: {class: NoSuchJob, schedule: every day}
        odd: {class: ProbeJob, schedule: every day, colour: red}
      test:
        digest: {class: ReportJob, schedule: every day}
    YAML

    assert_match(/vague: .*"now and then".*typo: NoSuchJob.*odd: .*colour/m, start.finish(78))
    assert_match(/WARN .*digest.*max_schedules_per_key.*--skip-recurring/, start("--check", "-e", "test").finish)
    start("--check", "--skip-recurring").finish

    assert_match(/cannot read .*broken.yml/, start("--check", "SOLID_QUEUE_RECURRING_SCHEDULE" => "config/broken.yml").finish(78))
    assert_equal [[], []], scheduled
  end

  def test_check_and_the_worker_agree_on_each_task
    {
      "daily: {class: ProbeJob, schedule: every 24 hours}" => nil, "last: {class: ProbeJob, schedule: 0 9 L * *}" => nil,
      "#{"n" * 129}: {class: ProbeJob, schedule: every day}" => /its name/, "late: {class: ProbeJob, schedule: 0 25 * * *}" => /between 0 and 23/,
      "odd: {class: ProbeJob, priority: [1], schedule: every day}" => /odd: priority is \[1\]/,
      "big: {class: ProbeJob, args: [#{"x" * 16_384}], schedule: every day}" => /its payload/
    }.partition { |_, refusal| refusal }.each do |cases|
      add_files("config/recurring.yml" => cases.map(&:first).join("\n"))
      refusals = cases.filter_map(&:last)
      code = refusals.empty? ? 0 : 78
      outputs = [start("--check").finish(code), code.zero? ? await_schedules("daily, last").stop : start.finish(code)]
      outputs.product(refusals) { |output, refusal| assert_match refusal, output }
      outputs.each { |output| refute_match(/WARN/, output) }
    end

    assert_equal ["0 0 * * *", "0 9 L * *"], @agent.client.schedules("default").map(&:cron)
  end

  def test_the_tasks_that_move_jobs_take_arguments_and_fail_with_the_cause
    { "move_back[post,default]" => /^fairlead: .*post.*app_cancel/, "move_over[1s]" => /^fairlead: after is "1s"/ }.each do |task, cause|
      assert_match cause, Program.new("bin/rails", "fairlead:#{task}", env: @env.merge("ADAPTER" => "inline"), chdir: @app).finish(1)
    end
  end

  def test_settings_of_good_job_and_sidekiq_get_a_warning
    add_files("config/initializers/cron.rb" => <<~CRON, "app/jobs/tuned_job.rb" => <<~JOB)
      Rails.configuration.good_job = ActiveSupport::OrderedOptions.new.update(cron: { digest: { cron: "0 3 * * *", class: "ReportJob" } })
      Rails.configuration.good_job.retry_on_unhandled_error = false
      GoodJob = Struct.new(:on_thread_error).new(->(error) { warn error })
    CRON
      class TunedJob < ApplicationJob
        good_job_control_concurrency_with total_limit: 1
        sidekiq_options retry: 0
        def perform = nil
      end
    JOB
    output = start("--check").finish

    assert_match(/WARN .*GoodJob's concurrency controls, which TunedJob uses/, output)
    assert_match(/WARN .*sidekiq_options, which TunedJob uses/, output)
    assert_match(/WARN .*config.good_job.cron \(digest\)/, output)
    assert_equal %w[retry_on_unhandled_error on_thread_error], output.scan(/WARN .*ignores GoodJob's (\w+)/).flatten
  end

  def test_mail_has_the_kind_of_its_action_only_with_the_option
    runner(<<~RUBY)
      class OwnDeliveryJob < ActionMailer::MailDeliveryJob; end
      NoteMailer.note.deliver_later
      Fairlead.configure { |c| c.mailer_kinds = true }
      NoteMailer.note.deliver_later
      NoteMailer.delivery_job = OwnDeliveryJob
      NoteMailer.with(to: "ada").note.deliver_later
      ProbeJob.set(queue: "post").perform_later("NoteMailer", "note")
    RUBY

    assert_equal %w[ActionMailer::MailDeliveryJob NoteMailer#note NoteMailer#note ProbeJob], @agent.client.jobs("post").map(&:kind)
    assert_match(/mailer_kinds is "yes"/, assert_raises(ArgumentError) { Fairlead.configure { |c| c.mailer_kinds = "yes" } }.message)
  end

  # Since Rails 7.1, MailDeliveryJob itself finds its queue from the first argument.
  def test_a_subclass_of_the_mail_job_gets_a_warning_only_if_its_mailers_do_not_decide_its_queue
    add_files("app/jobs/own_delivery_job.rb" => <<~OWN, "app/jobs/routed_delivery_job.rb" => <<~ROUTED)
      class OwnDeliveryJob < ActionMailer::MailDeliveryJob
        queue_as { arguments.first.constantize.deliver_later_queue_name && "post" }
      end
    OWN
      class RoutedDeliveryJob < ActionMailer::MailDeliveryJob
        queue_as { arguments.last[:params][:queue] }
      end
    ROUTED
    output = start("--check").finish

    assert_equal %w[RoutedDeliveryJob], output.scan(/WARN .*the queue of (\w+) depends/).flatten
    assert_includes output, "the agent has the queues default, mailers, post, reports.eu"
  end

  def test_jobs_are_enqueued_after_the_commit
    output = runner("#{APP}/script/transactions.rb")

    assert_equal <<~TEXT, output
      open: eager
      nested: eager
      committed: eager outer inner bulk
      rolled back: eager outer inner bulk
      in a test's transaction: eager outer inner bulk test
      after a failed callback: eager outer inner bulk test survivor
    TEXT
  end

  def test_development_reloads_a_changed_job
    copy = "#{@folder}/shop"
    FileUtils.cp_r(APP, copy)
    worker = Program.new("bin/fairlead-jobs", "-q", "reports.eu", "-c", "9", env: @env, chdir: copy)
    publish = -> { @agent.client.publish("reports-eu", { job_class: "ReportJob", job_id: "1", arguments: [], locale: "en" }) }
    publish.call
    worker.await_output("report ran")
    File.write("#{copy}/app/jobs/report_job.rb", File.read("#{APP}/app/jobs/report_job.rb").sub("report ran", "report changed"))
    publish.call

    assert_includes worker.await_output("report changed").stop, "9 jobs share 5 database connections"
  end

  def test_an_undeclared_queue_stops_the_start
    @agent.kill
    @agent = Agent.new(default: {})
    output = start(**@agent.env).finish(78)

    assert_match(/"reports.eu" comes from ReportJob: declare it .* queue_names/, output)
    assert_match(/"mailers" comes from NoteMailer/, output)
  end

  def test_an_app_that_has_left_fairlead_still_finds_its_queues
    assert_includes start("--check", "ADAPTER" => "inline").finish, "the agent has the queues default, mailers, reports.eu"
  end

  def test_a_worker_waits_for_its_agent_but_a_check_does_not
    @agent.kill
    worker = start("-q", "default")

    assert_match(/no agent answers on .*fairlead run --dev/, start("--check").finish(69))
    worker.await_output("no agent answers")
    @agent.start
    worker.await_output("the agent is back").stop
  end
end
