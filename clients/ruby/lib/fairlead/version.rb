# frozen_string_literal: true

module Fairlead
  VERSION = "0.6.0"
end
