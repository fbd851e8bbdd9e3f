# frozen_string_literal: true

# A release adds its version, the binary, README.md and the licences, and builds this gem once for each platform.
Gem::Specification.new do |spec|
  spec.name = "fairlead-bin"
  spec.version = "0"
  spec.platform = ENV.fetch("GEM_PLATFORM") # "gem build --platform" leaves it out of the metadata in RubyGems 3.3
  spec.summary = "The fairlead command: a job queue for multi-tenant services"
  spec.authors = ["The Fairlead authors"]
  spec.license = "Apache-2.0"
  spec.homepage = "https://github.com/fairlead/fairlead"
  spec.metadata = { "rubygems_mfa_required" => "true" }
  spec.required_ruby_version = ">= 3.1"
  spec.files = %w[libexec/fairlead README.md LICENSE THIRD_PARTY_NOTICES.txt]
  spec.bindir = "exe"
  spec.executables = ["fairlead"]
end
