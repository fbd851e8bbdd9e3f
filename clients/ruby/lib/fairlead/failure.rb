# frozen_string_literal: true

require "rbconfig"

module Fairlead
  # Describes an exception within the size of a reason, keeping what helps most to find its cause.
  module Failure
    MAX_REASON = 4096 # bytes that an agent keeps
    MAX_TITLE = 1000 # bytes of it for the exception's own text
    MAX_LINE = 300 # bytes for a cause's text, or for a frame
    MAX_CAUSES = 4
    MAX_CHAIN = 16 # an exception can override +cause+, and so form a ring
    GAP_SIZE = 32 # bytes kept free for the line that counts omitted frames
    LIBRARY = Regexp.union("/gems/", "<internal:", *RbConfig::CONFIG.values_at("rubylibdir", "vendordir").grep(/./))

    class << self
      # Returns the exception's text and frames, followed by those of its causes. Each gets an equal share of the room.
      def describe(error, heading = title(error, MAX_TITLE))
        causes = chain(error).drop(1)
        causes = causes.first(MAX_CAUSES - 1) << causes.last if causes.size > MAX_CAUSES
        titles = [heading, *causes.map { |cause| "Caused by #{title(cause, MAX_LINE)}" }]
        share = (MAX_REASON - titles.sum { |text| text.bytesize + 1 }) / titles.size
        titles.zip([error, *causes]).flat_map { |text, one| [text, *frames(one, share)] }.join("\n")
      end

      # Returns the whole text of a Reject or a RetryAfter. If another exception has caused it, the frames and causes that fit follow.
      def describe_verdict(verdict)
        text = cut(verdict.message, MAX_REASON)
        begin
          verdict.cause ? cut(describe(verdict, text), MAX_REASON) : text
        rescue Exception # rubocop:disable Lint/RescueException -- a cause that cannot be described must not undo the verdict
          text
        end
      end

      # Returns where a JSON::ParserError has found a text invalid, or "". Older versions of json only quote the rest of the text.
      def position_in(text, error)
        said = error.message.b
        rest = said[/\A[^']* at '(.*)'\z/m, 1]
        return " at byte #{text.bytesize - rest.bytesize}" if rest && text.b.end_with?(rest)

        said[/ at line \d+,? column \d+\z/].to_s.dup.force_encoding(Encoding::UTF_8)
      end

      # Returns an exception and its causes, the outermost first.
      def chain(error)
        Enumerator.produce(error, &:cause).lazy.take_while(&:itself).first(MAX_CHAIN)
      end

      # Returns at most so many bytes of a text, as valid UTF-8.
      def cut(text, size)
        text = text.dup.force_encoding(Encoding::UTF_8) if text.encoding == Encoding::BINARY
        text.encode(Encoding::UTF_8, invalid: :replace, undef: :replace).byteslice(0, size).scrub("")
      end

      private

      def title(error, size)
        cut("#{error.class}: #{cut(error.message.to_s, size)}", size)
      end

      # Keeps the innermost frame, then the app's, then those of libraries.
      def frames(error, room)
        lines = (error.backtrace || []).reject { |frame| frame.start_with?(__dir__) }.map { |frame| cut("  #{frame}", MAX_LINE) }
        ranked = lines.each_index.sort_by { |index| [index.positive? && LIBRARY.match?(lines[index]) ? 1 : 0, index] }
        kept = ranked.take_while { |index| (room -= lines[index].bytesize + 1) >= GAP_SIZE }.sort
        lines.values_at(*kept) + (kept.size < lines.size ? ["  (#{lines.size - kept.size} frames left out)"] : [])
      end
    end
  end
end
