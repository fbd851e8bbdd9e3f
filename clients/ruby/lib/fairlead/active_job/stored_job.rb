# frozen_string_literal: true

require "active_support/core_ext/object/deep_dup"

module Fairlead
  module ActiveJob
    # Lets a job that one backend has stored be enqueued on another with the same payload. Serializing it again would lose what the app's
    # +serialize+ took from the request, such as the tenant.
    module StoredJob
      # Returns the job of a payload. Its arguments are loaded if they can be, because a concurrency key or fair_share may need them.
      def self.load(data)
        job = ::ActiveJob::Base.deserialize(data.deep_dup)
        job.define_singleton_method(:serialize) { data.deep_dup }
        begin
          job.send(:deserialize_arguments_if_needed)
        rescue ::ActiveJob::DeserializationError
          nil # the job deals with that when it runs, as it would have before the move
        end
        job
      end

      # Hands a job to an adapter, without the enqueue callbacks, which have already run. +time+ may be nil. Raises if it is not stored.
      def self.enqueue(job, adapter, time)
        time && time > Time.now ? adapter.enqueue_at(job, time.to_f) : adapter.enqueue(job)
        error = job.try(:enqueue_error)
        raise error if error
      end

      # Fills in a payload that Active Job did not write, such as a schedule's, which may have only a class and arguments. +source+ is the
      # Message or the Job that carries it.
      def self.complete(data, source)
        data["job_id"] = data["job_id"].presence || source.id.presence || "#{source.queue}-#{source.seq}"
        data["provider_job_id"] ||= data["job_id"]
        data["exception_executions"] ||= {}
        data.update("queue_name" => source.queue, Entry::PLACED => true) if data["queue_name"].blank?
        data
      end
    end
  end
end
