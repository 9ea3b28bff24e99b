// Unchanged y-websocket editors at two nodes: node editors.cjs HOST:PORT HOST:PORT
const assert = require('node:assert')
const Y = require('yjs')
const { WebsocketProvider } = require('y-websocket')

const [first, second] = process.argv.slice(2)
let step = 'the start'
setTimeout(() => assert.fail(`no end of ${step}`), 300_000)

async function until (what, holds) {
  step = what
  while (!await holds()) await new Promise(resolve => setTimeout(resolve, 10))
}

async function open (node, name) {
  const doc = new Y.Doc()
  const provider = new WebsocketProvider(`ws://${node}/v1/documents/notes`, 'team/plan', doc, { disableBc: true })
  provider.on('closed', ({ code, reason }) => assert.fail(`${name} was closed with ${code}: ${reason}`))
  provider.awareness.setLocalStateField('name', name)
  await until(`${name}'s sync`, () => provider.synced)
  const names = () => [...provider.awareness.getStates().values()].map(state => state.name).sort().join()
  return { doc, provider, names, text: doc.getText('t') }
}

function saved ({ provider }) {
  step = 'saving'
  return new Promise(resolve => {
    provider.messageHandlers[102] = resolve
    provider.ws.send(Uint8Array.of(102, 1, 7))
  })
}

async function rows () {
  const answer = await fetch(`http://${first}/v1/tables/notes/rows?prefix=team/plan%23&count=true`)
  return (await answer.json()).count
}

async function main () {
  const [ada, bob] = [await open(first, 'ada'), await open(second, 'bob')]
  ada.text.insert(0, 'Hello 😀')
  await until('the first words', () => bob.text.toString() === 'Hello 😀')
  await until('presence', () => ada.names() === 'ada,bob' && bob.names() === 'ada,bob')

  bob.provider.disconnect()
  await until('leaving', () => ada.names() === 'ada')
  bob.text.delete(0, 1)
  bob.text.insert(0, 'J')
  ada.text.delete(5, 3)
  ada.text.insert(5, '!')
  await saved(ada)
  bob.provider.connect()
  await until('the merge', () => [ada, bob].every(({ text }) => text.toString() === 'Jello!'))
  await until('presence after a reconnect', () => ada.names() === 'ada,bob')

  for (let count = 0; count < 600; count++) {
    const editor = count % 2 ? ada : bob
    editor.text.insert(count % 5, 'é', { bold: count % 3 === 0 })
    if (count % 4 === 0) editor.doc.getMap('m').set('last', { count })
    if (count % 10 === 0) await saved(editor)
  }
  await saved(ada)
  await saved(bob)
  await until('a fold', async () => await rows() < 500 &&
    /^raftcluster_document_folds_total [1-9]/m.test(await (await fetch(`http://${first}/metrics`)).text()))

  const later = await open(second, 'eve')
  assert.equal(later.text.length, 606)
  await until('equal texts', () => [ada, bob].every(({ text }) => text.toString() === later.text.toString()))
  assert.deepEqual(later.doc.getMap('m').toJSON(), { last: { count: 596 } })

  // Offline edits that need several rows reach another editor as one change.
  bob.provider.disconnect()
  bob.text.delete(0, 6)
  bob.text.insert(0, '😀'.repeat(1_000_000))
  bob.doc.getMap('m').set('image', new Uint8Array(1_000_000))
  const lengths = new Set()
  ada.doc.on('update', () => lengths.add(`${ada.text.length} ${ada.doc.getMap('m').has('image')}`))
  bob.provider.connect()
  await until('the long edits', () => ada.text.toString() === bob.text.toString())
  assert.deepEqual([...lengths], ['2000600 true'])
  process.exit(0)
}

main()
