# frozen_string_literal: true

require_relative "inventory"
require_relative "routing"

module Fairlead
  module ActiveJob
    # Refuses the uses of +limits_concurrency+ that locks cannot enforce. Its checks raise Error.
    module Limits
      class << self
        def solid_queue? = defined?(::ActiveJob::ConcurrencyControls) ? true : false

        # Whether the class, or one of its ancestors, calls limits_concurrency.
        def declared?(job_class) = job_class.try(solid_queue? ? :concurrency_key : :fairlead_limited).present?

        # Checks all loaded job classes that use Fairlead.
        def check
          classes = limited
          refuse(classes.flat_map { |job_class| problems_of(job_class) } + groups(classes).filter_map { |members| group_problem(members) })
        end

        # Checks a class and its group before the first job, because an app that loads classes lazily has none of them at boot.
        def check_once(job_class)
          return if job_class.instance_variable_get(:@fairlead_limit_checked)

          members = groups(limited).find { |group| group.include?(job_class) }
          refuse([*problems_of(job_class), members && group_problem(members)].compact)
          job_class.instance_variable_set(:@fairlead_limit_checked, true)
        end

        # Checks what does not depend on a class's queue, which it may not have set yet.
        def check_options(job_class) = refuse(option_problems(job_class))

        def discards?(job_class) = job_class.try(:concurrency_on_conflict).to_s == "discard"

        # Returns the agent's queue for the jobs of a class, or nil if that depends on their arguments.
        def queue_of(job_class)
          Routing.queue(job_class.new.queue_name)
        rescue StandardError
          nil
        end

        private

        def limited = Inventory.on_fairlead.select { |job_class| declared?(job_class) }

        def refuse(problems)
          raise Error.new("unsupported_setting", problems.join("\n"), status: 400) unless problems.empty?
        end

        def problems_of(job_class)
          return option_problems(job_class) if queue_of(job_class)

          [*option_problems(job_class), "limits_concurrency in #{job_class}: a lock belongs to one queue, so queue_as must not need arguments"]
        end

        def option_problems(job_class)
          limit = job_class.concurrency_limit || 1
          conflict = job_class.concurrency_on_conflict
          {
            "key: must be a string, a symbol or a proc" => name?(job_class.concurrency_key),
            "group: must be a string, a symbol or a proc" => job_class.concurrency_group.nil? || name?(job_class.concurrency_group),
            "to: is #{limit.inspect}; use a whole number from 1 to #{Draft::MAX_LOCK_LIMIT}" => limit?(limit),
            "on_conflict: is #{conflict.inspect}; use :block or :discard" => %w[block discard].include?(conflict.to_s),
            "on_conflict: :discard works only with to: 1" => limit == 1 || !discards?(job_class)
          }.filter_map { |problem, fine| "limits_concurrency in #{job_class}: #{problem}" unless fine }
        end

        def name?(option) = [String, Symbol, Proc].any? { |type| option.is_a?(type) }
        def limit?(limit) = limit.is_a?(Integer) && limit.between?(1, Draft::MAX_LOCK_LIMIT)

        def groups(classes) = classes.group_by { |job_class| group_of(job_class) }.values

        # If the group depends on a job's arguments, the classes that share its proc count as one group.
        def group_of(job_class)
          job_class.new.send(:concurrency_group).to_s
        rescue StandardError
          job_class.concurrency_group
        end

        def group_problem(members)
          queues = members.filter_map { |job_class| queue_of(job_class) }.uniq.sort
          subject = "limits_concurrency in #{members.map(&:name).sort.join(", ")}: their group"
          return "#{subject} spans the queues #{queues.join(", ")}, but a lock belongs to one queue. Give them the same queue" if queues.size > 1

          "#{subject} mixes on_conflict: :block and :discard. Give them the same value" if members.map { |one| discards?(one) }.uniq.size > 1
        end
      end
    end
  end
end
