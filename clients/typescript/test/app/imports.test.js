import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'

/** The modules that a module's code or declarations import. */
const importsOf = url => [url, url.replace(/js$/, 'd.ts')]
  .flatMap(file => [...readFileSync(new URL(file), 'utf8').matchAll(/from '(\.[^']+)'/g)])
  .map(([, path]) => new URL(path, url).href)

test('no module of the client imports itself through others', () => {
  const finished = new Set()
  function visit(url, importers) {
    assert.ok(!importers.includes(url), [...importers, url].join('\n'))
    if (finished.has(url)) return
    for (const imported of importsOf(url)) visit(imported, [...importers, url])
    finished.add(url)
  }
  visit(import.meta.resolve('raftcluster'), [])
  assert.ok([...finished].some(url => url.endsWith('/arguments/options.js')))
})
