// Checks the manifests one folder up, without a cluster: types, ranges and required fields by the schemas of Kubernetes, and by its
// types in TypeScript that there is no field which Kubernetes does not know, for the schemas let those through.
import { spawnSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseAllDocuments } from 'yaml';

const here = import.meta.dirname;
const folder = process.argv[2] ?? join(here, '..');
const faults = [];
const objects = [];

for (const name of readdirSync(folder).filter((name) => name.endsWith('.yaml') && name !== 'kustomization.yaml')) {
  for (const document of parseAllDocuments(readFileSync(join(folder, name), 'utf8'))) {
    document.errors.forEach((error) => faults.push(`${name}: ${error.message}`));
    const object = document.toJS();
    objects.push({ name: `${name}: ${object.kind} ${object.metadata?.name}`, object });
  }
}

const source = [];
for (const { name, object } of objects) {
  const module = `kubernetes-models/${object.apiVersion}/${object.kind}`;
  try {
    const kind = (await import(module))[object.kind];
    new kind(object).validate();
  } catch (error) {
    faults.push(`${name}: ${error.message}`);
    continue;
  }

  source.push(`import { I${object.kind} as T${source.length} } from "${module}";`
    + ` export const o${source.length}: T${source.length} = ${JSON.stringify(object)}; // ${name}`);
}

// Below this folder, so that the types are found.
mkdirSync(join(here, 'obj'), { recursive: true });
writeFileSync(join(here, 'obj/manifests.ts'), source.join('\n'));
const options = ['--noEmit', '--strict', '--skipLibCheck', '--module', 'nodenext', '--pretty', 'false'];
const tsc = spawnSync(process.execPath, ['node_modules/typescript/bin/tsc', ...options, 'obj/manifests.ts'], { cwd: here, encoding: 'utf8' });
if (tsc.status !== 0) {
  // A diagnostic goes on in indented lines.
  for (const diagnostic of `${tsc.error ?? tsc.stdout + tsc.stderr}`.trim().split(/\n(?=\S)/)) {
    const [, line, message] = /^obj\/manifests\.ts\((\d+),\d+\): error TS\d+: (.*)/s.exec(diagnostic) ?? [];
    faults.push(line ? `${source[line - 1].split('// ').at(-1)}: ${message}` : `types: ${diagnostic}`);
  }
}

faults.forEach((fault) => console.error(fault));
if (objects.length === 0 || faults.length > 0) {
  console.error(`${objects.length} objects, ${faults.length} faults`);
  process.exit(1);
}

console.log(`${objects.length} objects, no fault`);
