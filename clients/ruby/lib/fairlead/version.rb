# frozen_string_literal: true

module Fairlead
  VERSION = "1.1.0"
end
