# frozen_string_literal: true

# signatures.rb FILE… validates the RBS files, and checks that they declare every method that the Ruby files define.

require "rbs"
require "rbs/cli"

signatures, sources = ARGV.partition { |file| file.end_with?(".rbs") }
options = ["-r", "socket", *signatures.flat_map { |file| ["-I", file] }]
RBS::CLI.new(stdout: $stdout, stderr: $stderr).run([*options, "validate", "--silent"])

loader = RBS::EnvironmentLoader.new
loader.add(library: "socket")
signatures.each { |file| loader.add(path: Pathname(file)) }
environment = RBS::Environment.from_loader(loader).resolve_type_names
builder = RBS::DefinitionBuilder.new(env: environment)

# What a class inherits from Object does not count as its signature.
declared = lambda do |owner, member|
  name = TypeName(owner)
  next false unless environment.class_decls.key?(name)

  found = (member.singleton? ? builder.build_singleton(name) : builder.build_instance(name)).methods[member.name]
  found && (found.defined_in == name || found.defined_in.interface?)
end

undeclared = lambda do |members, owner|
  members.flat_map do |member|
    case member
    when RBS::AST::Declarations::Class, RBS::AST::Declarations::Module then undeclared.call(member.members, "#{owner}::#{member.name}")
    when RBS::AST::Members::MethodDefinition then declared.call(owner, member) ? [] : ["#{member.name} of #{owner} has no signature"]
    else []
    end
  end
end

problems = sources.flat_map do |file|
  prototype = RBS::Prototype::RB.new
  prototype.parse(File.read(file, encoding: "UTF-8"))
  undeclared.call(prototype.decls, "").map { |problem| "#{file}: #{problem}" }
end
abort problems.join("\n") unless problems.empty?
