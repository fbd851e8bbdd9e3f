# frozen_string_literal: true

require "concurrent/map"
require "securerandom"
require_relative "lock"
require_relative "mail"
require_relative "tenant"

module Fairlead
  module ActiveJob
    # A job as it was when it was enqueued, ready to be published.
    class Entry
      WEIGHT = "fairlead_weight" # a delivery does not carry its weight, so the payload does
      PLAN = "fairlead_plan" # nor its plan
      PLACED = "fairlead_placed" # marks a payload whose queue_name is the agent's, which queue_names must not map
      RETRY_HEADERS = { "x-fairlead-retry" => "1" }.freeze # lets an operator wake the delayed job
      ONCE_HEADER = "x-fairlead-once"
      MAX_KIND = 128 # bytes
      MAX_LEVELS = 100
      MERGING = Concurrent::Map.new # the queues that this process has warned of, because they merge priorities

      attr_reader :job, :queue

      # The payload, as a hash.
      attr_reader :data

      # +timestamp+ is the Unix time before which it must not start, or nil.
      #
      # As in Solid Queue, the job is serialized before its concurrency key is computed, because serialize may add to its arguments.
      def initialize(job, timestamp)
        Execution.current&.check_retry(job)
        @job = job
        place = Execution.current&.place_of(job)
        @queue = place ? place.queue : Routing.queue(job.queue_name)
        @priority = priority_of(job) || place&.priority
        job.provider_job_id = job.job_id
        @tenant = tenant = Tenant.of(job)
        @data = job.serialize.merge({ WEIGHT => tenant.weight, PLAN => tenant.plan, PLACED => (true if place) }.compact)
        identity = identity_of(job, timestamp)
        job.provider_job_id = @data["provider_job_id"] = identity[:id]
        @message = {
          data: JSON.generate(data, max_nesting: false), content_type: "application/json", **retry_mark(job, timestamp),
          **identity, kind: Failure.cut(kind_of(job), MAX_KIND), at: timestamp, **tenant.to_h.slice(:key, :weight, :plan)
        }
      end

      # Returns the data and the options of a publish. The block returns the queue's number of levels, or nil if that is unknown.
      def message
        return @message.merge(priority: @priority) unless @priority.is_a?(Numeric)

        levels = (yield if @priority >= 1) || MAX_LEVELS
        level = @priority.clamp(0, levels - 1).floor
        warn_of_merge(level) unless @priority >= 0 && @priority < levels
        @message.merge(priority: level)
      end

      # Gives the job a token, by which the agent recognises a repeat of this enqueue instead of by the job's id.
      def add_token
        @message[:headers] = { ONCE_HEADER => SecureRandom.uuid }.merge(@message[:headers] || {})
      end

      # Returns the job as a row of the outbox. The agent may be down, so the row leaves the level and an inherited plan for it to resolve.
      # A relay may repeat a row, so it has a token. For an agent that ignores tokens, its id must make a repeat a duplicate.
      def row
        add_token
        options = @message.except(:data).merge(priority: @priority.is_a?(Numeric) ? @priority.clamp(-1, MAX_LEVELS).floor : @priority)
        options[:dedup] = :window if options[:dedup] == :none
        marks = {}
        marks[:priority_scale] = "nearest" if @priority.is_a?(Numeric) && options[:priority].nonzero? # every queue has the level 0
        marks[:plan_optional] = true if @tenant.plan && @tenant.plan_inherited
        Row.build(queue, Draft.new(@message[:data], **options), marks)
      end

      # Leaves an inherited plan out of the publish, and returns whether there was one. The payload keeps it for the job's own children.
      def drop_inherited_plan
        @tenant.plan_inherited && !@message.delete(:plan).nil?
      end

      # Whether on_conflict: :discard has dropped the job.
      def discarded? = @discarded || false

      # Notes on the job whether it was stored, where Active Job has the attributes for it.
      def record(error, duplicate: false)
        @discarded = duplicate
        job.logger&.info("Discarded #{job.class} (Job ID: #{job.job_id}), because an unfinished job has its concurrency key") if duplicate
        job.successfully_enqueued = error.nil? && !duplicate if job.respond_to?(:successfully_enqueued=)
        job.enqueue_error = error if job.respond_to?(:enqueue_error=)
      end

      private

      def warn_of_merge(level)
        return unless MERGING.put_if_absent(queue, true).nil?

        Fairlead.logger.warn("the queue #{queue} has no level for the priority #{@priority} of #{job.class}, so it shares level #{level} with " \
                             "other priorities. Raise the queue's priority_levels, or map priorities to levels with Fairlead's setting priority")
      end

      # Retries share the job's id, so it must not make them duplicates.
      def identity_of(job, timestamp)
        { id: job.job_id, dedup: :none, **Lock.options(job, queue, delayed: timestamp.to_f > Time.now.to_f) }
      end

      def kind_of(job) = (Mail.kind(job.class, data["arguments"]) if Fairlead.configuration.mailer_kinds) || job.class.name.to_s

      def retry_mark(job, timestamp) = timestamp && Execution.current&.runs?(job) ? { headers: RETRY_HEADERS } : {}

      def priority_of(job)
        priority = job.priority
        priority && Fairlead.configuration.priority ? Fairlead.configuration.priority.call(priority) : priority
      end
    end
  end
end
