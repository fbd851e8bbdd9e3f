# frozen_string_literal: true

require_relative "duration"

module Fairlead
  # The agent refused a call, or could not be asked.
  #
  # +code+ is one of the agent's, such as "queue_full", or "no_agent" (nothing was done), or "outcome_unknown" (a job may have been
  # stored). +status+ is the HTTP status, or 0. +reason+ says which limit a full queue has reached.
  class Error < StandardError
    attr_reader :code, :detail, :status, :reason

    # For the client: set if the connection broke before the agent had read the request.
    attr_writer :unread

    # Builds an error from the agent's JSON.
    def self.from(error, status = 0)
      new(error["code"], error["message"], status:, reason: error["reason"])
    end

    def initialize(code, detail, status: 0, reason: nil)
      super("#{code}: #{detail}")
      @code = code
      @detail = detail
      @status = status
      @reason = reason
    end

    # Whether asking again cannot help.
    def final?
      code == "forbidden" || status == 400 || status == 404
    end

    # Whether the call certainly changed nothing, because no agent could serve it.
    def without_effect?
      code == "no_agent" || status == 503 || @unread == true
    end
  end

  # Ends a run at a step, so that the job goes on after +delay+ seconds without using an attempt. Message#step and Message#sleep raise
  # it. It is not a StandardError, so that a plain +rescue+ lets it pass.
  class Paused < Exception # rubocop:disable Lint/InheritException
    attr_reader :delay

    def initialize(delay, reason)
      super(reason)
      @delay = delay
    end
  end

  # What a handler raises to decide what becomes of its job. It also counts as the cause of another exception.
  class Verdict < StandardError; end

  # Makes the job a dead letter now, with this reason.
  class Reject < Verdict; end

  # A verdict that brings the job back after +delay+ seconds.
  class Postponement < Verdict
    LONGEST = 3654 * 86_400 # the agent's limit of ten years, with their leap days

    attr_reader :delay

    def initialize(delay, reason = nil)
      @delay = Duration.time_left("delay", delay)
      raise ArgumentError, "delay is #{delay.inspect}: use 0 seconds to ten years" if @delay > LONGEST

      super(reason || format("again after %g s", @delay))
    end
  end

  # Retries the job after this long instead of the queue's backoff. It uses an attempt; to wait out a rate limit, raise Snooze.
  class RetryAfter < Postponement; end

  # Runs the job again after this long without using an attempt. With <tt>scope: :key</tt>, its whole tenant waits;
  # with <tt>scope: :queue</tt>, all tenants do.
  class Snooze < Postponement
    attr_reader :scope

    def initialize(delay, reason = nil, scope: :job)
      raise ArgumentError, "scope is #{scope.inspect}: use :job, :key or :queue" unless %w[job key queue].include?(scope.to_s)

      super(delay, reason)
      @scope = scope.to_sym
    end
  end
end
