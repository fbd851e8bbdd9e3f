# frozen_string_literal: true

require "json"
require_relative "program"
require_relative "../../lib/fairlead"

# The real agent, with an embedded NATS server.
class Agent
  BINARY = ENV.fetch("FAIRLEAD_BINARY", "fairlead")

  attr_reader :socket, :client

  # Each queue has the settings that are given for it. +nats+ has the settings for an external server.
  def initialize(nats = nil, **queues)
    @nats = nats
    @folder = new_folder
    @socket = "#{@folder}/agent.sock"
    @client = Fairlead::Client.new(socket:)
    configure(queues)
    start
  end

  # Gives the running agent other queues.
  def reload(**queues)
    before = @program.output.scan("was reloaded").size
    configure(queues)
    @program.signal("HUP")
    eventually("the agent reloads") { @program.output.scan("was reloaded").size > before }
  end

  def start
    @program = Program.new(BINARY, "run", "--config", "#{@folder}/fairlead.yaml")
    @queues.each_key do |name|
      eventually("the agent serves #{name}") { queue(name) }
    rescue Minitest::Assertion => e
      raise e, "#{e.message}\n#{@program.output}"
    end
  end

  def stop = @program.stop
  def kill = @program.kill
  def admin_socket = "#{@folder}/admin.sock"
  def plan(name, key) = get("admin", "/v1/queues/#{name}/keys/#{Fairlead::Address.escape(key)}/plan")["plan"]
  def env = { "FAIRLEAD_SOCKET" => "unix://#{socket}" }
  def dead(name) = get("admin", "/v1/queues/#{name}/dead?max=1000")["dead"]
  def schedules(name) = get("admin", "/v1/queues/#{name}/schedules")["schedules"]
  def workers = get("admin", "/v1/workers")["workers"]
  def dead_letter(name, seq) = JSON.parse(get("admin", "/v1/queues/#{name}/dead/#{seq}")["data"])
  def capsules = get("admin", "/v1/status")["capsules"]
  def wake_all(name) = request("admin", "POST", "/v1/queues/#{name}/wake", JSON.generate(all: true))["woken"]
  def control_kind(name, kind, action) = request("admin", "POST", "/v1/queues/#{name}/kinds/#{kind}/#{action}", "")
  def retry_dead(name, id) = request("admin", "POST", "/v1/queues/#{name}/dead/retry", JSON.generate(id:))

  def queue(name)
    get("agent", "/v1/queues/#{name}")
  rescue Fairlead::Error
    nil
  end

  def await_empty(name)
    eventually("#{name} is empty") { queue(name)&.values_at("waiting", "in_flight", "delayed")&.sum&.zero? }
  end

  private

  def configure(queues)
    @queues = queues
    listen = { socket:, probes_http: "", dashboard_http: "" }
    nats = @nats || { embedded: { store_dir: "#{@folder}/data", sync_interval: "2m" } }
    settings = { nats:, listen:, queues: queues.map { |name, more| { name:, **more } } }
    File.write("#{@folder}/fairlead.yaml", JSON.generate(settings.merge(agent: { drain_timeout: "100ms" })))
  end

  def get(which, target) = request(which, "GET", target)

  def request(which, ...)
    connection = Fairlead::Connection.new("#{@folder}/#{which}.sock")
    connection.call(...).json
  ensure
    connection.close
  end
end

# A logger that tests can read.
class Log < Array
  def info(text) = push(text)
  def warn(text) = push(text)
  def error(text) = push(text)
end

# Runs a worker in this process while the block runs.
def working(worker)
  I18n.eager_load! if defined?(I18n) # Ruby 3.1 can crash if several jobs load the translations at once
  thread = Thread.new { worker.run }
  yield
ensure
  worker.stop
  thread.join
end
