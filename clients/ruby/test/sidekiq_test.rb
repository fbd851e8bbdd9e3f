# frozen_string_literal: true

require_relative "support/agent"

# What Sidekiq's files ask for is honoured by a flag, or gets a warning.
class SidekiqTest < Minitest::Test
  parallelize_me!
  APP = <<~RUBY
    require "logger"
    require "fairlead/active_job"
    ActiveJob::Base.queue_adapter = ENV.fetch("ADAPTER", "fairlead").to_sym
    class SayJob < ActiveJob::Base; def perform = nil; end
  RUBY

  def setup
    @folder = new_folder
    FileUtils.mkdir("#{@folder}/config")
    @agent = Agent.new(default: {})
    write("app.rb", APP)
  end

  def teardown = @agent.kill
  def write(name, text) = File.write("#{@folder}/#{name}", text)

  def assert_warnings(patterns, *flags, **env)
    command = [RbConfig.ruby, "-I#{GEM}/lib", "#{GEM}/exe/fairlead-jobs", "-r", "./app.rb", "--check", *flags]
    found = Program.new(*command, env: @agent.env.merge(env), chdir: @folder).finish.lines.grep(/WARN/)

    assert_equal patterns.size, found.size, found.join
    patterns.zip(found) { |pattern, warning| assert_match pattern, warning }
  end

  def test_the_settings_of_workers
    write("config/sidekiq.yml", <<~YAML)
      :concurrency: 5
      :verbose: true
      :max_retries: 3
      :queues: [urgent, default]
      :capsules: {single: {concurrency: 1, queues: [imports]}}
      production:
        :concurrency: <%= 20 + 5 %>
      staging:
        :timeout: 60
    YAML
    order = /sidekiq.yml serves queues in the order urgent, default, .*--capsule/
    size = /runs 25 jobs at once, but fairlead-jobs runs 5/
    others = /without effect on Fairlead: max_retries\./

    assert_warnings [order, /no job class names \(urgent\)/, size, /capsules \(single\)/, others], "-e", "production"
    assert_warnings [order, others], "-e", "production", "-q", "default", "-c", "9"
    assert_warnings [], "ADAPTER" => "inline"
  end

  def test_weights_and_files_that_ask_for_nothing
    {
      "[[default, 3], low]" => [/by weight default: 3, low,/], "[[default, 1], [low, 1]]" => [], "[" => [/cannot read .*sidekiq.yml.erb/]
    }.each do |queues, warnings|
      write("config/sidekiq.yml.erb", "concurrency: 5\nqueues: #{queues}")

      assert_warnings warnings, "-q", "default"
    end
  end

  def test_the_entries_of_both_schedulers
    write("config/sidekiq.yml", ":scheduler:\n  :schedule:\n    digest: {every: 1h, class: SayJob}\n    SayJob: {cron: 0 3 * * *}")
    write("config/schedule.yml", "development:\n  sweep: {cron: 0 3 * * *, class: SayJob}")
    write("config/scheduler.yml", "opening: {days: [monday]}")
    write("config/cron.yml", "- {name: bill, cron: 0 4 1 * *, class: SayJob}")
    write("app.rb", "#{APP}module Sidekiq; module Cron; def self.configuration = Struct.new(:cron_schedule_file).new('config/cron.yml'); end; end")

    assert_warnings [/sidekiq.yml .*\(digest, SayJob\).*last process.*recurring.yml/, /schedule.yml .*\(sweep\)/, /cron.yml .*\(bill\)/]
  end

  def test_a_scheduler_without_a_file
    write("app.rb", "#{APP}module SidekiqScheduler; end")

    assert_warnings [/entries of sidekiq-scheduler.*last process/]
  end
end
