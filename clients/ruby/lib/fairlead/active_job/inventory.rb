# frozen_string_literal: true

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
          return mailer_uses(job_class) if job_class.name.match?(/\AActionMailer::.*DeliveryJob\z/)

          [[job_class.new.queue_name.to_s, job_class.name]]
        rescue StandardError
          Fairlead.logger.warn("the queue of #{job_class} depends on its arguments: make sure that a worker serves it, with --queue")
          []
        end

        def mailer_uses(job_class)
          mailers = ::ActionMailer::Base.descendants.select { |mailer| mailer.name && mailer.action_methods.any? }
          mailers.map { |mailer| [job_class.queue_name_from_part(mailer.deliver_later_queue_name).to_s, mailer.name] }
        end
      end
    end
  end
end
