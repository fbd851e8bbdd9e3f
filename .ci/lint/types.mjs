// Checks the JSDoc types of the files on the command line. Unlike tsc, it does not report on the older files that they import.
import { resolve } from 'node:path';
import ts from 'typescript';

const files = process.argv.slice(2);
const options = {
  allowJs: true,
  checkJs: true,
  noEmit: true,
  strict: true,
  skipLibCheck: true,
  target: ts.ScriptTarget.ES2023,
  module: ts.ModuleKind.Preserve,
  typeRoots: [resolve('.ci/lint/node_modules/@types')],
  paths: { fairlead: [resolve('clients/node/index.d.ts')] },
};
const host = ts.createCompilerHost(options);
const program = ts.createProgram(files, options, host);
const problems = files.flatMap((file) => ts.getPreEmitDiagnostics(program, program.getSourceFile(file)));
process.stdout.write(ts.formatDiagnostics(problems, host));
process.exitCode = problems.length > 0 ? 1 : 0;
