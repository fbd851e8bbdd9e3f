# frozen_string_literal: true

require "active_job"
require_relative "../fairlead"
require_relative "active_job/adapter"
require_relative "active_job/bulk"
require_relative "active_job/concurrency_controls"
require_relative "active_job/deferral"
require_relative "active_job/early_tenant"
require_relative "active_job/iteration"
require_relative "active_job/move_back"
require_relative "active_job/move_over"
require_relative "active_job/no_deferral"
require_relative "active_job/pauses"
require_relative "active_job/recurring_file"
require_relative "active_job/verdicts"

module Fairlead
  # The Active Job adapter, and what its workers do with a job.
  module ActiveJob
    autoload :CommandJob, "#{__dir__}/active_job/command_job" # once loaded, it would count among the app's job classes

    # Returns a Worker for these Active Job queues, which it serves in turns. With +capsule+, it serves that capsule of the agent's file.
    # The other options are those of Worker.new. It raises Error if a loaded class has a concurrency limit that cannot be enforced.
    def self.worker(queues = ["default"], capsule: nil, concurrency: 5, **options)
      Limits.check
      capsule ||= "queues:#{queues.map { |name| Routing.queue(name) }.uniq.join(",")}"
      worker = Worker.new(capsule, concurrency:, **options) { |message| Execution.new(message, worker).run }
    end

    # Moves the jobs that Solid Queue or Delayed Job has scheduled for more than +after+ seconds from now to Fairlead, and returns their
    # number. The old workers may keep running. It logs each job that it cannot move, and then raises Error.
    def self.move_over(after: 3600) = MoveOver.new(after).run

    # Removes the schedules of recurring.yml, moves the unfinished jobs to the adapters that their classes now use, and returns their number.
    # +queues+ are the agent's names, by default those that the app uses. They need app_cancel, and Fairlead's workers must be stopped.
    # It logs each job that it cannot move, and then raises Error.
    def self.move_back(*queues) = MoveBack.new(queues).run
  end
end

ActiveJob.extend(Fairlead::ActiveJob::Bulk) unless ActiveJob.respond_to?(:perform_all_later)

# If another hook of Active Job loads this file, as the railtie's does, this block would otherwise run twice. Ruby 3.3 then lists the
# prepended modules twice, and their methods call each other for ever.
ActiveSupport.on_load(:active_job, run_once: true) do
  include Fairlead::ActiveJob::ConcurrencyControls unless respond_to?(:limits_concurrency)
  prepend Fairlead::ActiveJob::Verdicts
  prepend Fairlead::ActiveJob::Iteration
  prepend Fairlead::ActiveJob::Pauses
  unless Fairlead::ActiveJob::AfterCommit::NEEDED
    # Deferral comes first, so that none of the app's code runs between it and Active Job.
    [Fairlead::ActiveJob::Deferral, Fairlead::ActiveJob::EarlyTenant, Fairlead::ActiveJob::NoDeferral].each(&:install)
  end

  # Active Job has this setting since 7.2. Before that, the adapter honours it.
  class_attribute :enqueue_after_transaction_commit, instance_accessor: false, default: true if Fairlead::ActiveJob::AfterCommit::NEEDED
end

ActiveSupport::Notifications.subscribe("retry_stopped.active_job") do |*, payload|
  Fairlead::ActiveJob::Execution.current&.give_up(payload[:job])
end
