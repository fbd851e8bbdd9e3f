# frozen_string_literal: true

require "digest/sha2"

module Fairlead
  module ActiveJob
    Tenant = Struct.new(:key, :weight, :plan, :plan_inherited)

    # Whose share a job runs on. Key, weight and plan may be nil. An inherited plan comes from the running job, not from the callable.
    class Tenant
      MAX_KEY = 128 # bytes, as the agent encodes a key
      KEPT_PREFIX = 64 # of those, for the beginning of a longer name
      DIGEST_DIGITS = 32

      # Returns the tenant that fair_share names, or else that of the running job. A retry keeps its own: the callable may depend on a
      # request that is over, or on arguments that could not be loaded.
      def self.of(job)
        remembered = job.take_fairlead_tenant if job.respond_to?(:take_fairlead_tenant)
        running = Execution.current
        return completed(new, running) if running&.runs?(job)

        completed(remembered || named_for(job), running)
      end

      # Returns the tenant that event_fair_share names, or else that of the running job. It works without Active Job too.
      def self.of_event(event)
        named = named_by(Fairlead.configuration.event_fair_share&.call(event), "event_fair_share", event.topic)
        completed(named, (Execution.current if defined?(Execution)))
      end

      # Fills in what a callable has left open from the running job, if there is one.
      def self.completed(named, running)
        inherited = running&.tenant || new
        return named unless named.key.nil? || named.key == inherited.key

        new(inherited.key, (named.weight if named.key) || inherited.weight, named.plan || inherited.plan, named.plan.nil?)
      end

      # Returns the tenant that fair_share names at this moment, with the plan that the setting +plan+ names.
      def self.named_for(job)
        named_by(Fairlead.configuration.fair_share&.call(job), "fair_share", job.class).tap { |tenant| tenant.plan = plan_for(job) }
      end

      def self.plan_for(job)
        plan = Fairlead.configuration.plan&.call(job)
        return plan.to_s.presence if plan.is_a?(String) || plan.is_a?(Symbol)

        raise ArgumentError, "plan must return a plan's name or nil, but for #{job.class} it returned #{plan.inspect[0, 100]}" if plan
      end

      def self.named_by(answer, setting, subject)
        key, weight, *rest = answer.is_a?(Array) ? answer : [answer]
        raise ArgumentError, "it has #{answer.size} elements" unless rest.empty?
        raise ArgumentError, "weight is #{weight.inspect}: use a number above 0, up to 1000" unless weight.nil? || weight?(weight)

        new(key_of(key), weight&.to_f)
      rescue ArgumentError => e
        raise ArgumentError, "#{setting} must return a key, [key, weight] or nil, but for #{subject} #{e.message}"
      end

      def self.key_of(value)
        return if !value || (value.respond_to?(:blank?) && value.blank? && !value.is_a?(Enumerable))
        return shorten(Draft.text("key", value)) unless value.respond_to?(:to_global_id)

        id = value.to_global_id
        shorten("#{id.model_name}/#{id.model_id}")
      end

      # Replaces the end of a name that is too long for a key with a digest. The adapters for Celery and Django give the same key.
      def self.shorten(name)
        return name if encoded_size(name) <= MAX_KEY

        room = KEPT_PREFIX
        prefix = name.each_char.take_while { |character| (room -= encoded_size(character)) >= 0 }.join
        "#{prefix}-#{Digest::SHA256.hexdigest(name)[0, DIGEST_DIGITS]}"
      end

      # The agent writes each byte other than these as three.
      def self.encoded_size(text)
        text.bytesize + (2 * text.b.count("^A-Za-z0-9_-"))
      end

      def self.weight?(value)
        value.is_a?(Numeric) && value.positive? && value <= 1000
      end

      private_class_method :completed, :named_by, :plan_for, :key_of, :shorten, :weight?
    end
  end
end
