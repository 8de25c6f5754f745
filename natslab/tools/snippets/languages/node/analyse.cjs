// Reads snippet.txt without running it, and writes the fields of an Analysis (analysis.py) to analysis.json.
'use strict';

const fs = require('node:fs');
const { isBuiltin } = require('node:module');

const [download, language, ...packages] = process.argv.slice(2);
const { library, removeTypes, parse } = require('./types.cjs')(download);

function analyse(code) {
  let tree = language === 'javascript' && parse(code);
  if (!tree) {
    try {
      code = removeTypes(code); // also for "JavaScript": not every type is recognised when it is pasted
    } catch (error) {
      return { code, error: error.message.replace(/ \(\d+:\d+\)$/, ''), error_line: error.loc?.line ?? 1 };
    }
    if (!(tree = parse(code))) return { code }; // Node.js will say why
  }
  const options = { ecmaVersion: 2022, sourceType: 'module', optimistic: true, ignoreEval: true };
  const references = library('eslint-scope').analyze(tree, options).globalScope.through;
  const listNames = some => [...new Set(some.map(each => each.identifier.name))].filter(name => !(name in globalThis));
  const undeclared = listNames(references);
  const exported = name => [name, undeclared.filter(each => Object.hasOwn(library(name), each))];
  return {
    code,
    is_module: tree.sourceType === 'module',
    imports: tree.body.map(statement => statement.source?.value).filter(name => name && !isBuiltin(name)),
    undeclared,
    assigned: listNames(references.filter(each => each.isWrite())),
    exports: Object.fromEntries(packages.map(exported)),
  };
}

fs.writeFileSync('analysis.json', JSON.stringify(analyse(fs.readFileSync('snippet.txt', 'utf8'))));
