# frozen_string_literal: true

require_relative "draft"
require_relative "pool"

module Fairlead
  # The call of a Client that assigns plans. It uses the agent's admin socket.
  module Plans
    # Returns the key, the plan and the queue as text. The last two may be nil.
    def self.names(key, plan, queue)
      { key:, plan:, queue: }.map do |name, value|
        next if value.nil? && name != :key

        Draft.text(name, value).tap { |text| raise ArgumentError, "the #{name} for set_plan is empty" if text.empty? }
      end
    end

    # Assigns a plan to the tenant +key+, or removes the assignment if +plan+ is nil. Without +queue+, it acts on every queue that defines
    # the plan or has an assignment for the tenant. It returns the names of the queues, and can be repeated after an error.
    # +socket+ is the address of the admin socket, by default that in FAIRLEAD_ADMIN_SOCKET.
    def set_plan(key, plan, queue: nil, socket: nil)
      key, plan, queue = Plans.names(key, plan, queue)
      target = "#{queue ? Address.queue(queue) : "/v1"}/keys/#{Address.escape(key)}/plan"
      answer = call_admin(socket, plan ? "PUT" : "DELETE", target, plan ? JSON.generate(plan:) : "")
      queue ? [queue] : answer.json["queues"].to_a
    end

    private

    def call_admin(socket, *request)
      address = socket || ENV.fetch("FAIRLEAD_ADMIN_SOCKET", "")
      raise Error.new("no_agent", "set_plan needs the agent's admin socket: set FAIRLEAD_ADMIN_SOCKET to its path") if address.to_s.empty?

      begin
        Pool.for(Address.path(address)).call(*request)
      rescue Error => e
        raise unless e.code == "no_agent" # whose usual advice is about FAIRLEAD_SOCKET

        raise Error.new(e.code, "no agent answers on the admin socket #{address}: check FAIRLEAD_ADMIN_SOCKET")
      end
    end
  end
end
