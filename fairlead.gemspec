# frozen_string_literal: true

# Bundler does not look as deep as clients/ruby in a git repository. This is that gem, as seen from here.
folder = "clients/ruby"
Gem::Specification.load(File.join(__dir__, folder, "fairlead.gemspec")).dup.tap do |spec|
  spec.required_ruby_version = ">= 3.1"
  spec.bindir = "#{folder}/exe"
  spec.require_paths = ["#{folder}/lib"]
  spec.files = Dir.glob(%W[#{folder}/lib/**/*.rb LICENSE], base: __dir__)
end
