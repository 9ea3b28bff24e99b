// The updates that a node joins, cuts and splits mean to Yjs what the stored ones mean.
import assert from 'node:assert/strict'
import { WebsocketProvider } from 'y-websocket'
import * as Y from 'yjs'
import { startNotes } from './notes.js'

process.setMaxListeners(0)
setTimeout(() => assert.fail('no end'), 900_000)
const notes = await startNotes()
const contentOf = doc => [doc.getText('t').toDelta(), doc.getArray('l').toJSON(), doc.getMap('m').toJSON()]
const rows = name => `/v1/tables/notes/rows?prefix=${name}%23`

async function open (name, doc = new Y.Doc()) {
  const { url, protocols } = notes.place
  const provider = new WebsocketProvider(url, name, doc, { protocols, disableBc: true })
  provider.on('closed', ({ code, reason }) => assert.fail(`${name} was closed with ${code}: ${reason}`))
  await new Promise(resolve => provider.once('sync', resolve))
  return provider
}

async function load (name, doc = new Y.Doc()) {
  (await open(name, doc)).destroy()
  assert.equal(doc.store.pendingStructs, null)
  return doc
}

function saved (provider) {
  const ask = () => provider.synced && provider.ws.send(Uint8Array.of(102, 0))
  provider.on('sync', ask)
  ask()
  return new Promise(resolve => { provider.messageHandlers[102] = resolve }).finally(() => provider.off('sync', ask))
}

function edit (doc, random) {
  const [text, list, map] = [doc.getText('t'), doc.getArray('l'), doc.getMap('m')]
  const edits = [
    () => text.insert(text.length, 'é😀x'),
    () => text.insert(0, 'ab', { bold: random(2) === 0 }),
    () => text.delete(0, text.length),
    () => list.insert(random(list.length + 1), [random(9), { a: ['b', null] }, 'c']),
    () => list.push([1.5, 'd']),
    () => list.push([new Y.Text('inner'), Uint8Array.of(1)]),
    () => list.length > 1 && list.delete(random(list.length - 1), 2),
    () => map.set(`k${random(2)}`, random(9))
  ]
  for (let times = 1 + random(3), one = edits[random(edits.length)]; times > 0; times--) one()
}

// Rows overlap, as after folds at two sites, and a returning editor has any part of the history.
async function overlapping (seed) {
  let state = seed
  const random = below => (state = (Math.imul(state, 1103515245) + 12345) >>> 0, (state >>> 16) % below)
  const docs = [1, 2, 3].map(clientID => Object.assign(new Y.Doc({ gc: clientID > 1 }), { clientID }))
  const [updates, earlier, whole] = [[], [], new Y.Doc()]
  for (let step = 0; step < 80; step++) {
    const doc = docs[random(3)]
    edit(doc, random)
    if (random(3) === 0) Y.applyUpdate(docs[random(3)], Y.encodeStateAsUpdate(doc))
    if (random(8) === 0) earlier.push(Y.encodeStateAsUpdate(doc))
    if (random(8) === 0) updates.push(Y.encodeStateAsUpdate(doc))
  }
  updates.push(...docs.map(doc => Y.encodeStateAsUpdate(doc)))
  updates.forEach(update => Y.applyUpdate(whole, update))
  const then = updates.map((update, at) => ({
    op: 'put', table: 'notes', key: `seed${seed}#${at}`, value: { updates: [Buffer.from(update).toString('base64')] }
  }))
  await notes.request('POST', '/v1/txn', { then })

  for (const known of [null, ...earlier.slice(0, 4)]) {
    const doc = new Y.Doc()
    if (known) Y.applyUpdate(doc, known)
    assert.deepEqual(contentOf(await load(`seed${seed}`, doc)), contentOf(whole), `seed ${seed}`)
  }
}

// Yjs joins what is appended into one item, which is longer than a row.
async function long () {
  const author = await open('long')
  const isFolded = async () =>
    (await notes.request('GET', `${rows('long')}&keys=true`)).items.some(({ key }) => key.startsWith('long#~'))
  for (let part = 0; part < 4; part++) {
    author.doc.getText('t').insert(author.doc.getText('t').length, `${part}${'😀é'.repeat(160_000)}`)
    await saved(author)
  }
  while (!await isFolded()) await saved(author)
  await saved(author)
  assert.ok((await load('long')).getText('t').toString() === author.doc.getText('t').toString())
}

try {
  for (let seed = 1; seed <= 20; seed++) await overlapping(seed)
  await long()
  console.log('ok: Yjs reads joined and split updates as it reads the stored ones')
} finally {
  await notes.stop()
}
process.exit(0)
