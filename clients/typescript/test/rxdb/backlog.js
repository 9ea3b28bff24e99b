// node backlog.js: the store of notes does no work for the entries that only wait.
import assert from 'node:assert/strict'
import { Store } from '../../dist/rxdb/store.js'

const pages = new Map()
const written = []
const state = {
  checkpointKey: 'key',
  events: { canceled: { getValue: () => false } },
  input: {
    metaInstance: {
      findDocumentsById: ([id]) => pages.has(id) ? [pages.get(id)] : [],
      bulkWrite([{ document }]) {
        pages.set(document.id, document)
        written.push(document.itemId)
        return { error: [] }
      },
    },
  },
}
let visits = 0
const open = () => new Store('n', () => state, note => ++visits && !note.refusal)

const notes = open()
for (let at = 0; at < 20_000; at++) notes.set(`${at}`, { refusal: at < 10_000 })
await notes.save()
assert.equal(written.length, 200)

for (const store of [notes, open()]) {
  if (store !== notes) await store.load()
  visits = 0
  assert.deepEqual(store.firstDue(2), ['10000', '10001'])
  assert.equal(visits, 0)

  // A new entry takes the place of a deleted one.
  written.length = 0
  store.delete(store === notes ? '0' : '1')
  store.set(store === notes ? 'one' : 'other', { refusal: true })
  await store.save()
  assert.deepEqual(written, ['n0'])
}
