// Checks the JSDoc types of the files on the command line. Unlike tsc, it does not report on the older files that they import.
import { spawnSync } from 'node:child_process';
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';

const files = process.argv.slice(2).map((file) => resolve(file));
const compilerOptions = {
  allowJs: true,
  checkJs: true,
  noEmit: true,
  strict: true,
  skipLibCheck: true,
  module: 'preserve',
  target: 'esnext',
  typeRoots: [resolve('.ci/lint/node_modules/@types')],
  types: ['node'],
  paths: { fairlead: [resolve('clients/node/index.d.ts')] },
};
using folder = mkdtempDisposableSync(join(tmpdir(), 'types-'));
writeFileSync(join(folder.path, 'tsconfig.json'), JSON.stringify({ compilerOptions, files }));
const tsc = spawnSync('.ci/lint/node_modules/.bin/tsc', ['--pretty', 'false', '--project', folder.path], { encoding: 'utf8', maxBuffer: Infinity });
if (tsc.error || tsc.stderr) throw tsc.error ?? new Error(tsc.stderr);

// A problem begins with its place, if it has one. Its further lines are indented.
const problems = tsc.stdout.split(/^(?=\S)/m).filter((problem) => {
  const script = /^(.+?\.[cm]?js)\(\d+,\d+\): /.exec(problem)?.[1];
  return script ? files.includes(resolve(script)) : problem !== '';
});
process.stdout.write(problems.join(''));
process.exitCode = problems.length > 0 ? 1 : 0;
