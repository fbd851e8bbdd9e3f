# frozen_string_literal: true

require_relative "commit"
require_relative "fallback"

module Fairlead
  module ActiveJob
    # Publishes jobs to the agent's queue for their name, at a level that the queue has.
    class Routing
      LEVELS_MAX_AGE = 60 # seconds: a reload of the agent can add levels
      MAX_NAME = 48

      # Returns the agent's queue for an Active Job queue name.
      def self.queue(name)
        queue = (Fairlead.configuration.queue_names[name.to_s] || name).to_s.gsub(/[^A-Za-z0-9_-]/, "-")
        return queue if queue.size.between?(1, MAX_NAME)

        detail = "a queue's name must have 1 to #{MAX_NAME} characters: map #{name.to_s.inspect} to another with Fairlead's setting queue_names"
        raise Error.new("bad_request", detail, status: 400)
      end

      # Adds the app's own cure to the agent's refusal of a queue. +subject+ says who uses it.
      def self.explain(error, subject)
        return error unless error.code == "unknown_queue"

        cure = "#{subject}: declare it under queues in the agent's configuration, or map it to a declared one with Fairlead's setting queue_names. " \
               "A queue is just its name in a file with defaults: {preset: recommended}. " \
               "In any other file, write {name: NAME, preset: recommended}"
        Error.new(error.code, "#{error.detail.delete_suffix(".")}. #{cure}", status: error.status)
      end

      def initialize
        @levels = {}
        @fallback = Fallback.new
      end

      def publish(entry)
        publish_all([entry])
      end

      # Tries every job, and raises the first error if any was neither stored nor written to the outbox.
      def publish_all(entries)
        results = @fallback.around(entries) { entries.group_by(&:queue).flat_map { |queue, group| group.zip(store(queue, group)) } }
        results.each do |entry, result|
          entry.record(result.error, duplicate: result.duplicate)
          Commit.storing(entry.job)&.record(entry.job, result.error)
        end
        failures = results.filter_map { |entry, result| [entry, result.error] if result.error }
        raise failure(*failures.first, failures.size, entries.size) unless failures.empty?
      end

      private

      # Returns a BatchResult for each job. It tries again after each of the two refusals that #correct knows.
      def store(queue, entries)
        results = attempt(queue, entries)
        2.times do
          again = results.each_index.select { |index| correct(entries[index], results[index].error) }
          again.zip(attempt(queue, entries.values_at(*again))) { |index, result| results[index] = result } unless again.empty?
        end
        results
      end

      # Removes the likely cause of a refusal, and returns whether the job is worth another try. A level is out of range if the queue is
      # new, or has lost levels. Each queue has its own plans, so it may not know the plan that a job has inherited.
      def correct(entry, error)
        case error&.code
        when "priority_out_of_range"
          @levels.delete(entry.queue)
          true
        when "bad_request", "invalid_header" then entry.drop_inherited_plan
        end
      end

      def attempt(queue, entries)
        commit = Commit.storing(entries.first.job)
        commit ? commit.publish(entries.size) { transmit(queue, entries) } : transmit(queue, entries)
      end

      def transmit(queue, entries)
        messages = entries.map { |entry| entry.message { levels(queue) } }
        return Fairlead.publish_batch(queue, messages) unless messages.one?

        [BatchResult.new(duplicate: Fairlead.publish(queue, messages.first[:data], **messages.first.except(:data)).duplicate)]
      rescue Error => e
        [BatchResult.new(error: e)] * entries.size
      end

      def levels(queue)
        known = @levels[queue]
        known = @levels[queue] = [Fairlead.client.levels(queue), Duration.now] unless known && Duration.now < known.last + LEVELS_MAX_AGE
        known.first
      rescue Error
        known&.first # the publish may still work, or else says why not
      end

      def failure(entry, error, failed, all)
        error = Routing.explain(error, "#{entry.job.class} uses the queue #{entry.job.queue_name.to_s.inspect}")
        return error if all == 1

        Error.new(error.code, "#{failed} of #{all} jobs were not enqueued; the first: #{error.detail}", status: error.status, reason: error.reason)
      end
    end
  end
end
