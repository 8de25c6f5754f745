import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findPythonKernel } from '../src/templates';

test('findPythonKernel prefers the default kernel if it runs Python', () => {
  const spec = (language: string, display_name: string) => ({ language, display_name });
  const kernelspecs = { ir: spec('R', 'R'), conda: spec('python', 'My Python'), python3: spec('python', 'Python 3') };
  assert.deepEqual(findPythonKernel({ default: 'ir', kernelspecs } as never), { name: 'conda', display: 'My Python' });
  assert.equal(findPythonKernel({ default: 'python3', kernelspecs } as never).name, 'python3');
  assert.deepEqual(findPythonKernel(null), { name: 'python3', display: 'python3' });
});
