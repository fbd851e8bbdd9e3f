# frozen_string_literal: true

require_relative "mail"

module Fairlead
  module ActiveJob
    # Finds the queues of the app's loaded job classes and mailers.
    module Inventory
      class << self
        # Returns the names of the classes that use each queue.
        #
        # It counts the classes on Fairlead's adapter. If there are none, the app is moving to another adapter and its workers are
        # draining what is left, so it counts all.
        def queues
          uses = (on_fairlead.presence || classes).flat_map { |job_class| uses_of(job_class) }
          uses.group_by(&:first).transform_values { |pairs| pairs.map(&:last).uniq.sort }
        end

        # Returns the loaded job classes that use Fairlead's adapter.
        def on_fairlead
          classes.select { |job_class| job_class.queue_adapter.is_a?(::ActiveJob::QueueAdapters::FairleadAdapter) }
        end

        # An app without any job on Fairlead is moving away. Its workers only finish what is left, and the other backend is running.
        # With +eager+, it first loads all classes of a Rails app.
        def app_on_fairlead?(eager: false)
          Rails.application&.eager_load! if eager && defined?(Rails.application)
          ::ActiveJob::Base.queue_adapter_name == "fairlead" || on_fairlead.any? { |job_class| job_class.name != "Fairlead::ActiveJob::CommandJob" }
        end

        private

        def classes
          ::ActiveJob::Base.descendants.select { |job_class| job_class.name && performs?(job_class) }
        end

        def performs?(job_class)
          job_class.instance_method(:perform).owner != ::ActiveJob::Execution
        end

        def uses_of(job_class)
          Mail.built_in?(job_class) ? mailer_uses(job_class) : own_uses(job_class)
        rescue StandardError
          Fairlead.logger.warn("the queue of #{job_class} depends on its arguments: make sure that a worker serves it, with --queue")
          []
        end

        # A subclass of Action Mailer's job may need a mailer and an action to find its queue.
        def own_uses(job_class)
          [[job_class.new.queue_name.to_s, job_class.name]]
        rescue StandardError
          raise unless Mail.delivery?(job_class)

          Mail.mailers.flat_map do |mailer|
            mailer.action_methods.map { |action| [job_class.new(mailer.name, action, "deliver_now", { args: [] }).queue_name.to_s, mailer.name] }
          end
        end

        def mailer_uses(job_class)
          Mail.mailers.map { |mailer| [job_class.queue_name_from_part(mailer.deliver_later_queue_name).to_s, mailer.name] }
        end
      end
    end
  end
end
