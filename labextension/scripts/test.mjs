// Usage: node scripts/test.mjs
// Bundles test/*.test.ts and runs the tests in Node.js, without a browser or JupyterLab.
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';

const root = join(dirname(fileURLToPath(import.meta.url)), '..');
const names = readdirSync(join(root, 'test')).filter(name => name.endsWith('.test.ts'));
const outDir = mkdtempSync(join(tmpdir(), 'natslab-test-'));
let status = 1;
try {
  await build({
    absWorkingDir: root,
    entryPoints: names.map(name => `test/${name}`),
    outdir: outDir,
    outExtension: { '.js': '.mjs' },
    bundle: true,
    platform: 'node',
    mainFields: ['module', 'main'],
    // These JupyterLab packages need a browser, so replace them with a stub.
    alias: Object.fromEntries(['notebook', 'apputils'].map(name => [`@jupyterlab/${name}`, './test/jupyterlab.ts'])),
    format: 'esm',
    target: 'node20',
    sourcemap: 'inline',
    logLevel: 'warning'
  });
  const files = names.map(name => join(outDir, name.replace(/\.ts$/, '.mjs')));
  ({ status } = spawnSync(process.execPath, ['--enable-source-maps', '--test', '--test-reporter=tap', '--test-force-exit', ...files], { stdio: 'inherit' }));
} finally {
  rmSync(outDir, { recursive: true, force: true });
}
process.exit(status ?? 1);
