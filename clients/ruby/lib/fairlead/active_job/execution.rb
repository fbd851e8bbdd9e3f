# frozen_string_literal: true

require "active_support/core_ext/object/deep_dup"
require_relative "entry"
require_relative "stored_job"

module Fairlead
  module ActiveJob
    # One run of a job on a worker.
    class Execution
      CURRENT = :fairlead_execution
      # The counts that a job starts with.
      NO_ATTEMPTS = { "executions" => 0, "exception_executions" => {}, "resumptions" => 0 }.freeze

      # The run that this thread is in, or nil.
      def self.current
        Thread.current.thread_variable_get(CURRENT)
      end

      attr_reader :message

      def initialize(message, worker)
        @message = message
        @worker = worker
        @job_data = complete(parse(message))
        @given_up = false
      end

      # In a Rails app, ActiveJob::Base.execute enters the reloader and the executor.
      #
      # An error that Active Job does not handle fails the attempt, and Fairlead retries it. One that has used up its retry_on makes a
      # dead letter, or else the two counts of attempts would add up. The payload does not know of Fairlead's attempts, so they are added
      # to its executions; retry_on has counts of its own.
      def run
        outer = Execution.current
        Thread.current.thread_variable_set(CURRENT, self)
        ::ActiveJob::Base.execute(@job_data.merge("executions" => @job_data["executions"].to_i + @message.attempt - 1))
      rescue Exception => e # rubocop:disable Lint/RescueException -- retry_on takes any class
        raise unless @given_up || resumed_too_often?(e)

        reject(Failure.describe(e))
      ensure
        Thread.current.thread_variable_set(CURRENT, outer)
      end

      def tenant
        Tenant.new(@message.key.presence, @job_data[Entry::WEIGHT])
      end

      # Whether this is a run of that job, and not of one that it performs or enqueues.
      def runs?(job)
        job.job_id == @job_data["job_id"]
      end

      # Returns the running Message if this job is its retry, and has no other queue than the one it was delivered from. Else nil.
      def place_of(job)
        @message if @job_data[Entry::PLACED] && runs?(job) && job.queue_name == @message.queue
      end

      def give_up(job)
        @given_up = true if runs?(job)
      end

      def stopping?
        @worker.stopping? || @message.revoked?
      end

      # A revoked job is either cancelled, or Fairlead retries it. A retry by Active Job would revive or double it.
      def check_retry(job)
        raise Error.new("revoked", "#{@message} is not enqueued again: #{@message.revoked_reason}") if runs?(job) && @message.revoked?
      end

      private

      def parse(message)
        data = begin
          message.json(max_nesting: false)
        rescue JSON::ParserError, EncodingError
          nil
        end
        data.is_a?(Hash) && data["job_class"] ? data : reject("the job was not enqueued by Active Job: give other publishers their own queue")
      end

      # A dead letter's payload has the counts with which it was given up, so they start again when an operator retries it.
      def complete(data)
        data = StoredJob.complete(data, @message)
        @message.dead_retry? ? data.merge(NO_ATTEMPTS.deep_dup) : data
      end

      def resumed_too_often?(error)
        defined?(::ActiveJob::Continuation) && error.is_a?(::ActiveJob::Continuation::ResumeLimitError)
      end

      def reject(reason)
        Fairlead.logger.error("#{@message} becomes a dead letter: #{reason}")
        raise Reject, reason
      end
    end
  end
end
