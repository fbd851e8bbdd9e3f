# frozen_string_literal: true

require "digest/sha2"
require_relative "limits"

module Fairlead
  module ActiveJob
    # Turns a job's +limits_concurrency+ into options of its publish.
    module Lock
      DIGEST_DIGITS = 32
      PLAIN_ID = /\A[!-~]{1,128}\z/
      ADDRESS = /#<[\w:]+:0x\h+/ # what Object#to_s returns

      class << self
        # Returns the options, which are empty for a job without a limit.
        #
        # A retry keeps the lock of its running attempt: the key may depend on a record that has changed, or that could not be loaded.
        #
        # With on_conflict: :discard, the lock's name is also the job's id, which makes the agent drop duplicates. A delayed job keeps its
        # own id instead. As in Solid Queue, it must not be in conflict with other jobs before it is due.
        def options(job, queue, delayed:)
          running = Execution.current
          return retry_options(job, running.message, delayed) if running&.runs?(job)

          name = name_of(job)
          return {} unless name

          warn_of_queue(job.class, queue)
          lock = { lock: name, lock_limit: job.class.concurrency_limit || 1 }
          return lock if delayed || !Limits.discards?(job.class)

          lock.merge(id: PLAIN_ID.match?(name) ? name : digest(name), dedup: :unfinished)
        end

        private

        # With on_conflict: :discard, an immediate retry keeps the id too, so that other jobs are still discarded while it waits.
        def retry_options(job, message, delayed)
          return {} unless message.lock

          { lock: message.lock, lock_limit: message.lock_limit, id: (message.id if Limits.discards?(job.class) && !delayed) }.compact
        end

        # Solid Queue also limits a class that only defines concurrency_key. Without that gem, such a method is the app's own.
        def name_of(job)
          if Limits.declared?(job.class)
            Limits.check_once(job.class)
            job.send(:deserialize_arguments_if_needed)
          elsif !Limits.solid_queue?
            return
          end
          name = job.concurrency_key.presence
          name && fit(job, Draft.utf8("the concurrency key", name.to_s))
        end

        # Replaces the end of a long name with a digest. The adapters for Celery and Django give the same name.
        def fit(job, name)
          raise ArgumentError, "limits_concurrency in #{job.class}: the key #{name} differs for each object. Use an id" if ADDRESS.match?(name)
          return name if name.bytesize <= Draft::MAX_LOCK

          "#{name.byteslice(0, Draft::MAX_LOCK - DIGEST_DIGITS - 1).scrub("")}-#{digest(name)}"
        end

        def digest(name) = Digest::SHA256.hexdigest(name)[0, DIGEST_DIGITS]

        def warn_of_queue(job_class, queue)
          return if job_class.instance_variable_get(:@fairlead_queue_warned) || [nil, queue].include?(usual = Limits.queue_of(job_class))

          job_class.instance_variable_set(:@fairlead_queue_warned, true)
          Fairlead.logger.warn("a job of #{job_class} goes to the queue #{queue} instead of #{usual}: limits_concurrency applies per queue")
        end
      end
    end
  end
end
