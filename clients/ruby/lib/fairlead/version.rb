# frozen_string_literal: true

module Fairlead
  VERSION = "1.0.0"
end
