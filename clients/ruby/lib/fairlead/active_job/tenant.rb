# frozen_string_literal: true

module Fairlead
  module ActiveJob
    Tenant = Struct.new(:key, :weight)

    # Whose share a job runs on. Key and weight may be nil.
    class Tenant
      # Returns the tenant that fair_share names, or else that of the running job. A retry keeps its own: the callable may depend on a
      # request that is over, or on arguments that could not be loaded.
      def self.of(job)
        running = Execution.current
        return running.tenant if running&.runs?(job)

        named = named_by(Fairlead.configuration.fair_share&.call(job), job)
        inherited = running&.tenant || new
        named.key.nil? || named.key == inherited.key ? new(inherited.key, (named.weight if named.key) || inherited.weight) : named
      end

      def self.named_by(answer, job)
        key, weight, *rest = answer.is_a?(Array) ? answer : [answer]
        raise ArgumentError, "it has #{answer.size} elements" unless rest.empty?
        raise ArgumentError, "weight is #{weight.inspect}: use a number above 0, up to 1000" unless weight.nil? || weight?(weight)

        new(key_of(key), weight&.to_f)
      rescue ArgumentError => e
        raise ArgumentError, "fair_share must return a key, [key, weight] or nil, but for #{job.class} #{e.message}"
      end

      def self.key_of(value)
        return if value.blank? && !value.is_a?(Enumerable)
        return Draft.text("key", value) unless value.respond_to?(:to_global_id)

        id = value.to_global_id
        "#{id.model_name}/#{id.model_id}"
      end

      def self.weight?(value)
        value.is_a?(Numeric) && value.positive? && value <= 1000
      end

      private_class_method :named_by, :key_of, :weight?
    end
  end
end
