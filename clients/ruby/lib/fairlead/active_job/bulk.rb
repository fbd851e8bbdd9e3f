# frozen_string_literal: true

module Fairlead
  module ActiveJob
    # ActiveJob.perform_all_later, for an Active Job before 7.1. Like the later one, it runs no enqueue callbacks.
    module Bulk
      def perform_all_later(*jobs)
        jobs.flatten.group_by { |job| job.class.queue_adapter }.each do |adapter, group|
          next adapter.enqueue_all(group) if adapter.respond_to?(:enqueue_all)

          group.each { |job| job.scheduled_at ? adapter.enqueue_at(job, job.scheduled_at.to_f) : adapter.enqueue(job) }
        end
        nil
      end
    end
  end
end
