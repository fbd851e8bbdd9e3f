# frozen_string_literal: true

require_relative "../../../../clients/ruby/test/support/agent"

# The outbox in an app that "rails new" has generated.
class RailsTest < Minitest::Test
  def setup
    @app = File.join(new_folder, "shop")
    Program.new("#{GEM}/../../examples/rails/new-app", @app).finish
    File.write("#{@app}/Gemfile", %(gem "pg"\n), mode: "a")
    Program.new("bundle", "lock", "--local", chdir: @app).finish
    File.write("#{@app}/config/initializers/fairlead.rb", "Fairlead.configure { |c| c.outbox = true }")
    File.write("#{@app}/app/jobs/receipt_job.rb", "class ReceiptJob < ApplicationJob; self.queue_adapter = :fairlead; end")
  end

  def app(*command, code: 0, database: "postgresql:///postgres")
    Program.new(*command, env: { "DATABASE_URL" => database }, chdir: @app).finish(code)
  end

  def test_the_generator_the_check_and_an_enqueue
    assert_match "it needs PostgreSQL, but ActiveRecord::Base uses sqlite3", app("bin/rails", "runner", "1", code: 1, database: "sqlite3::memory:")
    assert_match "public.outbox is missing: run bin/rails generate fairlead:outbox", app("bin/fairlead-jobs", "--check")
    assert_match %r{db/migrate/\d{14}_create_fairlead_outbox.rb}, app("bin/rails", "generate", "fairlead:outbox")
    app("bin/rails", "db:migrate")

    assert_equal ["the agent does not relay the outbox"], app("bin/fairlead-jobs", "--check").scan(/WARN ([^:]*outbox[^:]*)/).flatten
    enqueue = "ApplicationRecord.transaction { ReceiptJob.perform_later; p rows: ApplicationRecord.connection.execute('table outbox').count }"

    assert_match(/rows\W+1\b/, app("bin/rails", "runner", enqueue))
    assert_equal "ReceiptJob", eventually("the job is stored") { Fairlead.jobs("default").first }.kind
    check_each_order_of_loading if ENV.key?("WANT_RUBY")
  end

  # What runs in place of Bundler.require, and what runs in the first initializer.
  ORDERS = [
    ["require 'fairlead'", "ActiveRecord::Base; ActiveJob::Base"], ["require 'fairlead'", "ActiveJob::Base; ActiveRecord::Base"],
    ["require 'fairlead/active_job'", ""], ["", "ActiveRecord::Base; ActiveJob::Base; require 'fairlead/active_job'"]
  ].freeze
  ENQUEUE_BOTH_WAYS = <<~RUBY
    found = [true, false].map do |outbox|
      Fairlead.configuration.outbox = outbox
      ApplicationRecord.transaction do
        id = ReceiptJob.perform_later.job_id
        [ApplicationRecord.connection.select_value("select count(*) from outbox where options->>'id' = '\#{id}'"), Fairlead.jobs("default", id:).count]
      end
    end
    p [RUBY_VERSION[/\\d+.\\d+/], found]
  RUBY

  def check_each_order_of_loading
    application = File.read("#{@app}/config/application.rb")
    ORDERS.each do |required, initializer|
      File.write("#{@app}/config/application.rb", application.sub(/^Bundler.require.*/, required))
      File.write("#{@app}/config/initializers/a.rb", initializer)

      assert_includes app("bin/rails", "runner", ENQUEUE_BOTH_WAYS), [ENV.fetch("WANT_RUBY"), [[1, 0], [0, 0]]].inspect, [required, initializer]
    end
  end
end
