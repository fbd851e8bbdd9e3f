# frozen_string_literal: true

module Fairlead
  VERSION = "0.7.0"
end
