# frozen_string_literal: true

require_relative "limits"

module Fairlead
  module ActiveJob
    # Gives job classes +limits_concurrency+ in an app without Solid Queue. The names are Solid Queue's, so the adapter reads a limit in the
    # same way with and without that gem. If the gem is loaded later, its methods take precedence.
    module ConcurrencyControls
      CLASS_NAME = proc { self.class.name }

      def self.included(base)
        base.extend(ClassMethods)
        base.class_attribute :concurrency_key, :concurrency_limit, :concurrency_group, :concurrency_on_conflict, instance_accessor: false
        base.class_attribute :fairlead_limited, instance_accessor: false # an app may use the names above for something else
      end

      # The declaration in a job class.
      module ClassMethods
        # Lets at most +to+ jobs with the same +group+ and +key+ run at once. Both are a string, a symbol, or a proc that takes the job's
        # arguments. +duration+ has no effect, because a lock never expires.
        def limits_concurrency(key:, to: 1, group: CLASS_NAME, duration: nil, on_conflict: :block) # rubocop:disable Lint/UnusedMethodArgument
          self.concurrency_key = key
          self.concurrency_limit = to
          self.concurrency_group = group
          self.concurrency_on_conflict = on_conflict
          self.fairlead_limited = !key.nil?
          Limits.check_options(self)
        end
      end

      # Returns the name of the job's lock, or nil.
      def concurrency_key
        key = self.class.concurrency_key
        [concurrency_group, concurrency_part(key)].compact.join("/") if key
      end

      private

      def concurrency_group = concurrency_part(self.class.concurrency_group)

      # A record is named by its class and its id.
      def concurrency_part(option)
        value = option.is_a?(Proc) ? instance_exec(*arguments, &option) : option
        return if value.nil?

        record = ->(part) { part.respond_to?(:to_global_id) || (defined?(::ActiveRecord::Base) && part.is_a?(::ActiveRecord::Base)) }
        [value].flatten.map { |part| record.call(part) ? [part.class.name, *part.id] : part }.join("/")
      end
    end
  end
end
