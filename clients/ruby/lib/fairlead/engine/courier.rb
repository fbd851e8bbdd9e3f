# frozen_string_literal: true

require "json"

module Fairlead
  class Engine
    # Sends lists of settlements to the agent, for one thread.
    class Courier
      MAX_REQUEST = 2 << 20 # bytes: half of what the agent takes
      ENCODED = %i[output progress].freeze

      # Returns the body of a settle request, or of a pull that carries these settlements.
      def self.encode(settlements)
        entries = settlements.map do |settlement|
          encoded = settlement.slice(*ENCODED).map { |name, text| %(,"#{name}":#{text}) }
          "#{JSON.generate(settlement.except(*ENCODED)).chop}#{encoded.join}}"
        end
        "[#{entries.join(",")}]"
      end

      def initialize(settings, state)
        @connection = Connection.new(settings.path)
        @state = state
      end

      # Returns the status of each settlement: "unavailable" when the agent is.
      #
      # Invalid entries are sent again without the others, and a list that is refused is split. An ack that is refused alone loses its
      # output, because the job is done all the same.
      def ask(settlements)
        body = Courier.encode(settlements)
        return ask_halves(settlements) if body.bytesize > MAX_REQUEST && settlements.size > 1

        @connection.call("POST", "/v1/settle", body).json["results"].zip(settlements).map do |result, settlement|
          result["status"] == "invalid" && settlements.size > 1 ? ask([settlement]).first : result["status"]
        end
      rescue Error => e
        refused(settlements, e)
      end

      def close
        @connection.close
      end

      private

      def refused(settlements, error)
        invalid = [400, 413].include?(error.status)
        return ask_halves(settlements) if invalid && settlements.size > 1
        return ask_without_output(settlements.first, error) if invalid && settlements.first[:output]

        [error.status.between?(400, 499) ? error.code : "unavailable"] * settlements.size
      end

      def ask_halves(settlements)
        settlements.each_slice((settlements.size + 1) / 2).flat_map { |half| ask(half) }
      end

      def ask_without_output(settlement, error)
        @state.log(:warn, "a job's output is dropped, because the agent has refused it: #{error.message}")
        ask([settlement.except(:output).merge(output_dropped: true)])
      end
    end
  end
end
