# frozen_string_literal: true

module Fairlead
  # Where the agent is, and how names are written in its URLs.
  module Address
    DEFAULT = "/run/fairlead/agent.sock"

    class << self
      # Returns the path in unix:///path, or the path itself.
      def path(address)
        text = address.to_s
        path = text.delete_prefix("unix://")
        return path unless path.include?("://") || (path != text && !path.start_with?("/"))

        raise ArgumentError, "#{text.inspect} is not the address of a Unix socket: write unix:///path, with three slashes"
      end

      # Returns the path that the caller or FAIRLEAD_SOCKET names. With nil, each connection looks for the agent when it opens.
      def configured(address)
        given = [address, ENV.fetch("FAIRLEAD_SOCKET", nil)].find { |one| !one.to_s.empty? }
        given && path(given)
      end

      # Returns the default socket, or else that of this user's dev agent. A process that has seen the default socket stays with it,
      # so that it does not drift to a dev agent while the real one restarts.
      def discover
        @default_seen ||= File.exist?(DEFAULT)
        (dev_socket unless @default_seen) || DEFAULT
      end

      def escape(text)
        text.to_s.b.gsub(/[^A-Za-z0-9_.~-]/n) { |byte| format("%%%02X", byte.ord) }
      end

      def queue(name)
        "/v1/queues/#{escape(name)}"
      end

      def query(parameters)
        parameters.compact.map { |name, value| "#{name}=#{escape(value)}" }.join("&")
      end

      private

      # Returns the socket that a dev agent has announced, unless another user could have planted it.
      def dev_socket
        temporary = ENV.fetch("TMPDIR", "")
        folder = File.join(temporary.empty? ? "/tmp" : temporary, "fairlead-dev-#{Process.euid}")
        info = File.lstat(folder)
        return unless info.directory? && info.owned? && info.mode.nobits?(0o077)

        target = File.readlink(File.join(folder, "agent.sock"))
        target if File.absolute_path?(target) && File.stat(target).owned?
      rescue SystemCallError
        nil
      end
    end
  end
end
