# frozen_string_literal: true

require_relative "courier"
require_relative "pause"

module Fairlead
  class Engine
    # Tells the agent what became of one queue's jobs, all that ended meanwhile in one call, until it has heard.
    class Settler
      MAX_LIST = 160 # settlements in a request
      LINGER = 0.001 # seconds that a settlement waits for other handlers to end, so that many quick jobs cost one request

      def initialize(settings, state)
        @state = state
        @courier = Courier.new(settings, state)
        @ended = Queue.new
        @pause = Pause.new
      end

      def add(settlement)
        @ended << settlement
      end

      def close
        @ended.close
      end

      def run
        list = []
        until @state.over? || gather(list).empty?
          list = @state.sendable(list)
          list = @state.confirm(list, @courier.ask(list)) unless list.empty?
          list.empty? ? @pause.reset : @pause.take
        end
      ensure
        @courier.close
      end

      private

      def gather(list)
        if list.empty?
          list << (@ended.pop || (return list))
          sleep(LINGER) if @state.held.size > 1
        end
        list << @ended.pop until @ended.empty? || list.size >= MAX_LIST
        list
      end
    end
  end
end
