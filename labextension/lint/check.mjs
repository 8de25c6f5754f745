// Usage: node lint/check.mjs [--fix]
// Runs ESLint and Prettier on every TypeScript file of the extension that exempt.txt does not list.
// To end an exemption, put # before the path. tests/test_typescript.py rejects any other change to the list.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import js from '@eslint/js';
import { ESLint } from 'eslint';
import { format } from 'prettier';
import typescript from 'typescript-eslint';

const STYLE = { printWidth: 120, singleQuote: true, trailingComma: 'none', arrowParens: 'avoid' };
// Rules that need types are left out: they would require the extension's own node_modules.
const RULES = [js.configs.recommended, ...typescript.configs.strict, { rules: { curly: 'error', eqeqeq: 'error' } }];

/** Return the paths of the TypeScript files under a folder, except installed packages and tsc's output. */
function findSources(folder) {
  return readdirSync(folder, { withFileTypes: true }).flatMap(entry => {
    const path = join(folder, entry.name);
    if (entry.name === 'node_modules' || entry.name.startsWith('.') || path === 'lib') {
      return [];
    }
    return entry.isDirectory() ? findSources(path) : /\.([cm]?ts|tsx)$/.test(path) ? [path] : [];
  });
}

/** Print a problem, and make the run fail. */
function fail(message) {
  console.error(message);
  process.exitCode = 1;
}

process.chdir(join(import.meta.dirname, '..'));
const fix = process.argv.includes('--fix');
const exempt = new Set(readFileSync('lint/exempt.txt', 'utf8').split(/\r?\n/));
const files = findSources('.').filter(path => !exempt.has(path));

const eslint = new ESLint({ overrideConfigFile: true, overrideConfig: RULES, fix, passOnNoPatterns: true });
const results = await eslint.lintFiles(files);
await ESLint.outputFixes(results);
if (results.some(result => result.messages.length)) {
  fail(await (await eslint.loadFormatter()).format(results));
}

// ESLint has already reported the files that cannot be parsed.
for (const { filePath } of results.filter(result => !result.fatalErrorCount)) {
  const source = readFileSync(filePath, 'utf8');
  const formatted = await format(source, { ...STYLE, filepath: filePath });
  if (formatted !== source && fix) {
    writeFileSync(filePath, formatted);
  } else if (formatted !== source) {
    fail(`${filePath} is not formatted with Prettier. Run: make format`);
  }
}
console.log(`TypeScript files checked by ESLint and Prettier: ${files.length}`);
