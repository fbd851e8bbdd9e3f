# frozen_string_literal: true

module Fairlead
  VERSION = "0.9.0"
end
