# frozen_string_literal: true

require "json"
require_relative "agent"

ENV["FAIRLEAD_ALLOW_UNSYNCED"] = "1" # this server does not sync

# A NATS server whose only user has the permissions that the agent prints for the queue "default", at first without those for schedules.
class RestrictedNats
  attr_reader :settings

  def initialize(server)
    @folder = new_folder
    File.write("#{@folder}/password", "secret", perm: 0o600)
    write_permissions(schedules: false)
    @program = Program.new(server, "-c", "#{@folder}/nats.conf").await_output("Server is ready")
    @settings = { url: "nats://#{@program.output[/client connections on (\S+)/, 1]}", user: "agent", password_file: "#{@folder}/password" }
  end

  def grant_schedules
    write_permissions(schedules: true)
    @program.signal("HUP")
    @program.await_output("Reloaded server configuration")
  end

  def kill = @program.kill

  private

  def write_permissions(schedules:)
    File.write("#{@folder}/fairlead.yaml", JSON.generate(nats: { url: "nats://127.0.0.1:1" }, queues: [{ name: "default" }])) # nothing connects
    lists = [[], ["--setup"]].map do |flags|
      JSON.parse(Program.new(Agent::BINARY, "permissions", "--config", "#{@folder}/fairlead.yaml", "-o", "json", *flags).finish)
    end
    permissions = { publish: "pub", subscribe: "sub" }.transform_values { |name| lists.flat_map { |list| list.dig(name, "allow") }.uniq }
    permissions.each_value { |subjects| subjects.reject! { |one| one.match?(/schedule/i) && !one.start_with?("$KV.") } } unless schedules
    users = [{ user: "agent", password: "secret", permissions: }]
    File.write("#{@folder}/nats.conf", JSON.generate(listen: "127.0.0.1:-1", jetstream: { store_dir: @folder }, authorization: { users: }))
  end
end
