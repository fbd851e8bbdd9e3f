# frozen_string_literal: true

require_relative "solid_queue_files"

module Fairlead
  module ActiveJob
    # Finds and reads the files of Sidekiq and its schedulers. Like Solid Queue's, they lie below the app's root, and depend on its environment.
    module SidekiqFiles
      SETTINGS = %w[config/sidekiq.yml config/sidekiq.yml.erb].freeze
      ENVIRONMENTS = %i[development test staging production].freeze

      class << self
        def root = SolidQueueFiles.rails&.root || Pathname.pwd

        # Returns the path of Sidekiq's own file, or nil.
        def settings_path = SETTINGS.map { |name| root.join(name) }.find(&:file?)

        # Returns a file's list, or its hash with this environment's section merged in and the other sections left out.
        def read(path)
          require "erb"
          require "yaml"
          all = YAML.safe_load(ERB.new(path.read, trim_mode: "-").result, permitted_classes: [Symbol], aliases: true) || {}
          return all.map(&:deep_symbolize_keys) if all.is_a?(Array)

          all = all.deep_symbolize_keys
          all.except(*environments).merge(all[SolidQueueFiles.environment.to_sym] || {})
        end

        # Returns the block's warnings about a file, each beginning with its path, or a warning that the block could not read it.
        def check(path)
          yield(read(path)).compact.map { |text| "#{path} #{text}" }
        rescue StandardError, ScriptError => e
          ["cannot read #{path}, so its settings are not checked: #{e.message}"]
        end

        private

        def environments
          [*ENVIRONMENTS, SolidQueueFiles.environment.to_sym, *root.glob("config/environments/*.rb").map { |file| file.basename(".rb").to_s.to_sym }]
        end
      end
    end
  end
end
