# frozen_string_literal: true

require_relative "support/agent"

# The gem in an app that "rails new" has generated.
class RailsTest < Minitest::Test
  parallelize_me!
  APP = File.join(new_folder, "shop")
  Program.new("#{GEM}/../../examples/rails/new-app", APP).finish
  FileUtils.cp_r("#{__dir__}/shop/.", APP)

  def setup
    @folder = new_folder
    @agent = Agent.new(default: { fair_share: true, history: "1h", retry: { max_attempts: 1 } }, "reports-eu": {}, post: {})
    @env = @agent.env.merge("DATABASE_URL" => "sqlite3:#{@folder}/db.sqlite3")
  end

  def teardown = @agent.kill
  def start(*arguments, **env) = Program.new("bin/fairlead-jobs", *arguments, env: @env.merge(env), chdir: APP)
  def runner(script) = Program.new("bin/rails", "runner", script, env: @env, chdir: APP).finish

  def test_a_worker_without_flags_serves_all_jobs_inside_the_executor
    runner("Current.account = 'acme'; 8.times { ProbeJob.perform_later }; ReportJob.perform_later; NoteMailer.note.deliver_later")
    worker = start.await_output("report ran").await_output("mail delivered")
    eventually("all probes") { worker.output.scan("executor completed").size == 8 }
    output = worker.stop

    assert_includes output, "serving queues:default,post,reports-eu, concurrency 5"
    assert_equal ["probe: key=acme account=nil executor=true cache=true"] * 8, output.scan(/^probe: .*/)
    assert_empty @agent.dead("default")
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
