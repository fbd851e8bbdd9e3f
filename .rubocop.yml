# RuboCop's defaults, with the line length and the function sizes of the rest of the repository.
AllCops:
  TargetRubyVersion: 3.1
  NewCops: enable
  SuggestExtensions: false

Layout/LineLength: {Max: 150}
Style/StringLiterals: {EnforcedStyle: double_quotes}
Style/StringLiteralsInInterpolation: {EnforcedStyle: double_quotes}
Style/Documentation: {Exclude: ["**/test/**/*"]}

Metrics/AbcSize: {Max: 35}
Metrics/ClassLength: {Max: 250}
Metrics/CyclomaticComplexity: {Max: 12}
Metrics/MethodLength: {Max: 25}
Metrics/ParameterLists: {CountKeywordArgs: false}
Metrics/PerceivedComplexity: {Max: 12}
