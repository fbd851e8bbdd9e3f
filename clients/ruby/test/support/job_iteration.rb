# frozen_string_literal: true

# A stand-in for job-iteration, which Debian does not package. After each row, a job asks the callable that is registered for its adapter.
module JobIteration
  module InterruptionAdapters
    class << self
      def register(name, callable) = registry[name.to_sym] = callable
      def lookup(name) = registry.fetch(name.to_sym, -> { false })

      private

      def registry = @registry ||= {}
    end
  end

  module Iteration
    def serialize = super.merge("cursor_position" => @next_row)
    def deserialize(data) = super.tap { @next_row = data["cursor_position"] }
    def enumerator_builder = self
    def array(rows, cursor:) = rows.drop(cursor)

    def perform(*arguments)
      build_enumerator(*arguments, cursor: @next_row ||= 0).each do |row|
        each_iteration(row, *arguments)
        @next_row += 1
        break retry_job(wait: nil) if InterruptionAdapters.lookup(self.class.queue_adapter_name).call
      end
    end
  end
end
