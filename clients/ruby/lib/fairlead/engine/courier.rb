# frozen_string_literal: true

require "json"

module Fairlead
  class Engine
    # Sends lists of settlements to an agent of any version, for one thread.
    class Courier
      MAX_REQUEST = 2 << 20 # bytes: half of what the agent takes
      OLDER_MAX_DELAY = 365 * 86_400 # seconds: the limit of an agent up to 0.8.0
      BASIC = %i[token result delay reason lease].freeze
      ENCODED = %i[output progress].freeze

      # Returns the body of a settle request, or of a pull that carries these settlements.
      def self.encode(settlements)
        entries = settlements.map do |settlement|
          encoded = settlement.slice(*ENCODED).map { |name, text| %(,"#{name}":#{text}) }
          "#{JSON.generate(settlement.except(:own_snooze, *ENCODED)).chop}#{encoded.join}}"
        end
        "[#{entries.join(",")}]"
      end

      def initialize(settings, state)
        @connection = Connection.new(settings.path)
        @state = state
        @warned = false
      end

      # Returns the status of each settlement: "unavailable" when the agent is.
      #
      # An agent refuses a whole list for one entry: an older one knows no pause, snooze, cost, output or progress. The list is then split, and
      # only an entry that is refused by itself is reduced to what every agent takes.
      def ask(settlements)
        body = Courier.encode(settlements)
        return ask_halves(settlements) if body.bytesize > MAX_REQUEST && settlements.size > 1

        @connection.call("POST", "/v1/settle", body).json["results"].map { |result| result["status"] }
      rescue Error => e
        without_causes = settlements.map { |one| one.except(:cause) } # an agent up to 0.7.0 knows none, and may well accept the rest
        return ask(without_causes) if e.status == 400 && without_causes != settlements

        refused(settlements, e)
      end

      def close
        @connection.close
      end

      private

      def refused(settlements, error)
        reduced = [basic(settlements.first)]
        if settlements == reduced || ![400, 413].include?(error.status)
          return [error.status.between?(400, 499) ? error.code : "unavailable"] * settlements.size
        end
        return ask_halves(settlements) if settlements.size > 1

        advice = "The agent may need an upgrade; resending without cost, output and progress. " \
                 "A delay is cut to a year. A pause becomes a plain snooze. Any other snooze becomes a retry"
        @state.log(:warn, "#{error.message}. #{advice}") unless @warned
        @warned = true
        ask(reduced)
      end

      def ask_halves(settlements)
        settlements.each_slice((settlements.size + 1) / 2).flat_map { |half| ask(half) }
      end

      # An agent without pauses charges every run, so only the last run of a job with steps should pay. :own_snooze, which is not sent,
      # marks a pause that the handler has raised as a Snooze.
      def plain_snooze(pause)
        snooze = { scope: "job", **pause.slice(*BASIC, :cost) }
        pause[:own_snooze] ? snooze : { cost: 0, **snooze }
      end

      def too_long?(settlement) = Duration.seconds("delay", settlement[:delay] || 0) > OLDER_MAX_DELAY

      def basic(settlement)
        return settlement.merge(delay: Duration.spell(OLDER_MAX_DELAY)) if too_long?(settlement) # a sleep then pauses again for the rest
        return plain_snooze(settlement) if settlement[:pause]
        return settlement.merge(scope: "key") if settlement[:scope] == "queue" # which still uses no attempt

        settlement.slice(*BASIC).merge(result: settlement[:result].sub("snooze", "nack"))
      end
    end
  end
end
