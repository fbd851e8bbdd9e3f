# frozen_string_literal: true

module Fairlead
  VERSION = "0.8.0"
end
