# frozen_string_literal: true

# An app without Rails. Its jobs append to the file in DONE.

require "logger"
require "fairlead/active_job"

ActiveJob::Base.queue_adapter = :fairlead
ActiveJob::Base.logger = Logger.new(nil)
I18n.eager_load! # Ruby 3.1 can crash if several jobs load the translations at once
Fairlead.configure { |c| c.fair_share = ->(job) { [job.arguments.first, 1] } }

# Every tenth fails once, and some never succeed.
class CountJob < ActiveJob::Base
  retry_on IOError, wait: 0, attempts: 2

  def perform(_tenant, number)
    sleep 0.01
    raise IOError if number % 100 == 99 || (number % 10 == 9 && executions == 1)

    File.write(ENV.fetch("DONE"), "#{number}\n", mode: "a")
  end
end
