# frozen_string_literal: true

module Fairlead
  module ActiveJob
    # Action Mailer's jobs, whose first two arguments are the names of a mailer and of its action.
    module Mail
      BUILT_IN = /\AActionMailer::.*DeliveryJob\z/

      class << self
        # Whether the class is one of Action Mailer's own.
        def built_in?(job_class) = BUILT_IN.match?(job_class.name)

        # Whether the class is built in, or a subclass of one that is.
        def delivery?(job_class) = job_class.ancestors.any? { |ancestor| built_in?(ancestor) }

        # Returns the loaded mailers that have an action.
        def mailers = ::ActionMailer::Base.descendants.select { |mailer| mailer.name && mailer.action_methods.any? }

        # Returns "Mailer#action" for a job that delivers mail, and nil for any other. +arguments+ are the job's, serialized.
        def kind(job_class, arguments)
          names = Array(arguments).first(2)
          names.join("#") if delivery?(job_class) && names.size == 2 && names.all?(String)
        end
      end
    end
  end
end
