# frozen_string_literal: true

require_relative "move"

module Fairlead
  module ActiveJob
    # Moves the jobs that Solid Queue or Delayed Job has scheduled for much later to Fairlead, so that the old workers need not wait for them.
    class MoveOver
      MIN_LEAD = 60 # seconds: the old workers must not start a job while it is being moved

      # It moves the jobs that are due in more than +after+ seconds.
      def initialize(after)
        @lead = Duration.seconds("after", after)
        raise ArgumentError, "after is #{after.inspect}: use #{MIN_LEAD} seconds or more" if @lead < MIN_LEAD

        @move = Move.new
      end

      def run
        unless Inventory.app_on_fairlead?(eager: true)
          raise Error.new("unsupported_setting", "no job of this app uses Fairlead: change the adapter first", status: 400)
        end

        backends = [(:from_solid_queue if defined?(::SolidQueue::ScheduledExecution)), (:from_delayed_job if defined?(::Delayed::Job))].compact
        raise Error.new("unsupported_setting", "this app has neither Solid Queue nor Delayed Job", status: 400) if backends.empty?

        backends.each { |backend| send(backend) }
        @move.finish
      end

      private

      def from_solid_queue
        ::SolidQueue::ScheduledExecution.where(scheduled_at: horizon..).find_each do |execution|
          @move.attempt("Solid Queue's job #{execution.job_id}") { take(execution.job.arguments, execution.scheduled_at) { execution.discard } }
        end
      end

      # Delayed Job also stores work that is not Active Job's, which stays.
      def from_delayed_job
        ::Delayed::Job.where(run_at: horizon.., locked_at: nil, failed_at: nil).find_each do |row|
          @move.attempt("Delayed Job's job #{row.id}") do
            data = row.payload_object.try(:job_data)
            data ? take(data, row.run_at) { row.destroy! } : 0
          end
        end
      end

      def horizon = Time.now + @lead

      # Returns how many jobs it has moved. The block removes the original. A class that is not on Fairlead keeps its jobs.
      def take(data, time)
        job = StoredJob.load(data)
        return 0 unless job.class.queue_adapter_name == "fairlead" && time > horizon

        StoredJob.enqueue(job, job.class.queue_adapter, time)
        yield
        1
      end
    end
  end
end
