# frozen_string_literal: true

module Fairlead
  VERSION = "0.4.0"
end
