# frozen_string_literal: true

require "json"
require "socket"
require "time"
require "uri"
require_relative "mock_agent"

# An agent whose pulls and settle requests the test answers. Jobs are named by their sequence, which is also their token.
class ScriptedAgent
  # A request that waits for its answer. +body+ is parsed, and the names of the +headers+ are in lower case.
  Request = Struct.new(:socket, :query, :headers, :body) do
    def reply(text)
      socket.write(text)
      socket.close
    end

    def deliver(seqs, prefetch: nil)
      frames = seqs.map do |seq|
        meta = JSON.generate(token: seq.to_s, seq:, queue: "q", key: "", priority: 0, attempt: 1, deadline: (Time.now + 3600).iso8601)
        [4 + meta.bytesize, meta.bytesize, meta].pack("NNa*")
      end
      reply(MockAgent.answer(200, frames.join).sub("\r\n", prefetch ? "\r\nFairlead-Prefetch: #{prefetch}\r\n" : "\r\n"))
    end

    def confirm(status = "ok") = reply(MockAgent.answer(200, JSON.generate(results: body.map { |one| { token: one["token"], status: } })))
    def refuse = reply(MockAgent.refusal(400, "bad_request"))
  end

  def initialize
    @server = UNIXServer.new("#{new_folder}/script.sock")
    @requests = %w[pull settle session].to_h { |name| [name, Queue.new] }
    @sessions = 0
    Thread.new { loop { serve(@server.accept) } }
  end

  def path = @server.path
  def pull = receive("pull")
  def settle = receive("settle")
  def end_session = receive("session").socket.close

  private

  def receive(name) = eventually("a #{name} request comes") { @requests[name].pop unless @requests[name].empty? }

  def serve(socket)
    start, *lines = socket.gets("\r\n\r\n")&.split("\r\n")
    return socket.close unless start

    target = URI(start.split[1])
    headers = lines.to_h { |line| line.split(": ", 2) }.transform_keys(&:downcase)
    body = socket.read(headers["content-length"].to_i)
    route(File.basename(target.path), Request.new(socket, URI.decode_www_form(target.query.to_s).to_h, headers, body.empty? ? [] : JSON.parse(body)))
  end

  # Extensions come at any time, so the test does not see them.
  def route(name, request)
    return request.confirm if name == "settle" && request.body.all? { |one| one["result"] == "extend" }

    if name == "session"
      event = "#{JSON.generate(session: "s#{@sessions += 1}")}\n"
      request.socket.write("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n#{event.bytesize.to_s(16)}\r\n#{event}\r\n")
    end
    @requests.key?(name) ? @requests[name] << request : request.reply(MockAgent.answer(200, "{}"))
  end
end
