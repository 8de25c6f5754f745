// Removes TypeScript's types. Every line keeps its number.
'use strict';

const { createRequire } = require('node:module');
const path = require('node:path');

// Return functions that use the libraries in natslab's download. Each library is loaded on first use.
module.exports = download => {
  const library = createRequire(path.join(download, 'package.json'));

  function removeTypes(code, filePath, ...transforms) {
    const options = { transforms: ['typescript', ...transforms], disableESTransforms: true, preserveDynamicImport: true };
    return library('sucrase').transform(code, { ...options, filePath }).code;
  }

  // Return the syntax tree of a CommonJS script, or else of a module; undefined if it is neither.
  function parse(code) {
    for (const sourceType of ['script', 'module']) {
      const options = { sourceType, ecmaVersion: 'latest', ranges: true, allowReturnOutsideFunction: true };
      try {
        return library('acorn').parse(code, options);
      } catch (error) {
        if (!(error instanceof SyntaxError)) throw error;
      }
    }
  }

  return { library, removeTypes, parse };
};
