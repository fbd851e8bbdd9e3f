# frozen_string_literal: true

# A controller would set the account for each request.
class Current < ActiveSupport::CurrentAttributes
  attribute :account
end
