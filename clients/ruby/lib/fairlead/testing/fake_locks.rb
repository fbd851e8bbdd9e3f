# frozen_string_literal: true

module Fairlead
  module Testing
    # Checks locks for a FakeAgent, as an agent does.
    module FakeLocks
      class << self
        # Returns the lock of a draft as members of a Message, or raises Error.
        def read(draft)
          lock, limit = draft.fields.values_at(:lock, :lock_limit)
          refuse("a lock limit needs a lock: add a lock, or remove the limit") if limit && !lock
          return {} unless lock

          refuse("the lock's name has #{lock.bytesize} bytes, but the limit is #{Draft::MAX_LOCK}") if lock.bytesize > Draft::MAX_LOCK
          { lock:, lock_limit: limit ? number(limit) : 1 }
        end

        private

        def number(text)
          limit = Integer(text, 10, exception: false)
          return limit if limit&.between?(1, Draft::MAX_LOCK_LIMIT)

          refuse("the lock limit #{text} is not valid: use a whole number from 1 to #{Draft::MAX_LOCK_LIMIT}")
        end

        def refuse(detail) = raise(Error.new("bad_request", detail, status: 400))
      end
    end
  end
end
