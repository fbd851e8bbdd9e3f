# frozen_string_literal: true

require "active_support/core_ext/object/deep_dup"
require_relative "checkpoints"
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
        @job_data = StoredJob.complete(parse(message), message)
        @checkpoints = Checkpoints.new(message, @job_data)
        @given_up = @giving_way = false
        @job = nil # the delivered job, once it is performed
        @inner_jobs = 0 # the jobs that it is performing itself
      end

      # In a Rails app, ActiveJob::Base.execute enters the reloader and the executor.
      #
      # An error that Active Job does not handle fails the attempt, and Fairlead retries it. One that has used up its retry_on makes a
      # dead letter, or else the two counts of attempts would add up. The payload does not know of Fairlead's attempts, so they are added
      # to its executions; retry_on has counts of its own. A dead letter's payload has the counts with which it was given up, so they start
      # again when an operator retries it.
      def run
        outer = Execution.current
        Thread.current.thread_variable_set(CURRENT, self)
        data = @job_data.merge(@checkpoints.newest)
        data = data.merge(NO_ATTEMPTS).deep_dup if @message.dead_retry?
        ::ActiveJob::Base.execute(data.merge("executions" => data["executions"].to_i + @message.attempt - 1))
      rescue Exception => e # rubocop:disable Lint/RescueException -- retry_on takes any class
        Outcome.with_cause(e, "unknown_kind") if lacks_class?(e)
        raise unless @given_up || resumed_too_often?(e)

        reject(Failure.describe(e), "error")
      ensure
        Thread.current.thread_variable_set(CURRENT, outer)
      end

      # Runs a job's callbacks and its perform. If the delivered job pauses, this returns, and the worker snoozes it.
      def perform(job, &)
        return perform_inner(&) unless runs?(job)

        begin
          @job = job
          yield
        rescue Exception => e # rubocop:disable Lint/RescueException -- the job may have wrapped the pause in any class
          raise unless interrupted?

          @message.step_run.note_escaped(e)
          raise unless @message.step_run.paused?
        end
      end

      def tenant
        Tenant.new(@message.key.presence, *@job_data.values_at(Entry::WEIGHT, Entry::PLAN))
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

      # Makes the job's ack count as a failure, after retry_on, discard_on or rescue_from has dealt with its error.
      def note_handled(job, error)
        @message.handled_failure = Failure.describe(error) if runs?(job)
      rescue StandardError # the error's methods are the app's code, and its retry is already stored
        @message.handled_failure = "#{error.class}, which cannot be described"
      end

      def stopping?
        @message.revoked? || give_way? || @worker.stopping?
      end

      # Whether the job's steps have paused or failed this run.
      def interrupted? = @message.step_run&.interrupted? || false

      # Keeps a job in its queue if it gives way or its worker stops, given the options of its retry_job. Returns false for any other retry.
      def resume_in_place(job, options)
        return false unless @giving_way && job.equal?(@job) && !interrupted? && options.except(:wait).compact.empty?

        @checkpoints.give_way(job)
      end

      # A revoked job is either cancelled, or Fairlead retries it, as it does a job that its steps have paused or failed. A retry by
      # Active Job would revive or double it.
      def check_retry(job)
        return unless runs?(job)
        raise Error.new("revoked", "#{@message} is not enqueued again: #{@message.revoked_reason}") if @message.revoked?
        raise Error.new("interrupted", "#{@message} is not enqueued again: a step has paused or failed it") if interrupted?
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

      def perform_inner
        @inner_jobs += 1
        yield
      ensure
        @inner_jobs -= 1
      end

      # Only the delivered job gives way. A job inside perform_now would be enqueued, and its caller would go on as if it were done.
      def give_way?
        return false unless @job && @inner_jobs.zero? && Checkpoints.interruptible?(@job)

        @giving_way = @message.should_give_way?
      end

      # Whether the job's own class is missing. Any other missing constant is a bug.
      def lacks_class?(error)
        @job.nil? && error.is_a?(NameError) && !error.is_a?(NoMethodError) && "::#{@job_data["job_class"]}::".include?("::#{error.name}::")
      end

      def resumed_too_often?(error)
        defined?(::ActiveJob::Continuation) && error.is_a?(::ActiveJob::Continuation::ResumeLimitError)
      end

      def reject(reason, cause = nil)
        raise Outcome.with_cause(Reject.new(reason), cause)
      end
    end
  end
end
