# frozen_string_literal: true

require "pathname"

module Fairlead
  module ActiveJob
    # Finds and reads Solid Queue's two files, queue.yml and recurring.yml, as Solid Queue does.
    module SolidQueueFiles
      # The variable that names each file, and its usual place.
      PLACES = { "SOLID_QUEUE_CONFIG" => "config/queue.yml", "SOLID_QUEUE_RECURRING_SCHEDULE" => "config/recurring.yml" }.freeze
      OFF = ["", "0", "f", "F", "false", "FALSE", "off", "OFF"].freeze # every other value of a variable is true for Active Model

      class << self
        def rails = (Rails.application if defined?(Rails.application))
        def environment = rails ? Rails.env.to_s : ENV.fetch("RAILS_ENV", "development")
        def path(variable) = (rails&.root || Pathname.pwd).join(ENV.fetch(variable, PLACES.fetch(variable)))
        def skip_recurring? = !OFF.include?(ENV.fetch("SOLID_QUEUE_SKIP_RECURRING", ""))

        # Returns this environment's section of a file. If there is none, it returns the whole file, or what the block selects of it.
        def read(path)
          return {} unless path.file?

          require "active_support/configuration_file"
          all = ActiveSupport::ConfigurationFile.parse(path).deep_symbolize_keys
          all[environment.to_sym] || (block_given? ? yield(all) : all)
        end
      end
    end
  end
end
