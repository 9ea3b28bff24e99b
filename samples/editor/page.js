import { EditorView, keymap, lineNumbers } from '@codemirror/view'
import { minimalSetup } from 'codemirror'
import * as decoding from 'lib0/decoding'
import * as encoding from 'lib0/encoding'
import { yCollab, yUndoManagerKeymap } from 'y-codemirror.next'
import { IndexeddbPersistence } from 'y-indexeddb'
import { WebsocketProvider } from 'y-websocket'
import * as Y from 'yjs'

const SAVED = 102
const FIRST_TIMEOUT = 3000
const MAXIMUM_TIMEOUT = 60_000
const colors = ['#0969da', '#8250df', '#bf3989', '#1a7f37', '#9a6700']
const logIn = async () => (await fetch('/login', { method: 'POST' })).json()
const show = text => { document.querySelector('#state').textContent = text }

const { name, nodes, token } = await logIn()
const addresses = nodes.map(node => `${node.replace('http', 'ws')}/v1/documents/notes`)
const doc = new Y.Doc()
let turn = doc.clientID

// Edits made offline stay in the browser until a node has them.
new IndexeddbPersistence('team/plan', doc)

// Without disableBc, the tabs of one browser would also sync directly.
const provider = new WebsocketProvider(addresses[turn % addresses.length], 'team/plan', doc,
  { protocols: ['raftcluster', `bearer.${token}`], disableBc: true })

// A frozen node closes nothing, so the page leaves a node that is slow to connect or to save. The timeout doubles each
// time, so that a slow link gets through too.
let timeout = FIRST_TIMEOUT
let timer
function expectResponse () {
  timer ??= setTimeout(() => {
    timeout = Math.min(timeout * 2, MAXIMUM_TIMEOUT)
    provider.disconnect()
    provider.connect()
  }, timeout)
}
function stopTimer () {
  clearTimeout(timer)
  timer = undefined
}
expectResponse()
provider.on('status', ({ status }) => status === 'connecting' && expectResponse())

// Any node will do. In production a load balancer chooses one.
provider.on('connection-close', () => {
  stopTimer()
  provider.serverUrl = addresses[++turn % addresses.length]
  show('Offline: edits are kept in this browser')
})
provider.on('closed', async ({ code, reason }) => {
  show(`Closed: ${reason}`)
  if (code === 4401) {
    provider.protocols = ['raftcluster', `bearer.${(await logIn()).token}`]
    provider.connect()
  }
})

// Message 102 comes back when all that was sent before it is on a majority of disks.
let asked = 0
function askSaved () {
  if (provider.wsconnected) {
    show('Saving')
    expectResponse()
    provider.ws.send(encoding.encode(encoder => {
      encoding.writeVarUint(encoder, SAVED)
      encoding.writeVarString(encoder, `${++asked}`)
    }))
  }
}
provider.messageHandlers[SAVED] = (_, decoder) => {
  stopTimer()
  if (decoding.readVarString(decoder) === `${asked}`) {
    timeout = FIRST_TIMEOUT
    show('Saved')
  } else {
    expectResponse()
  }
}
provider.on('sync', isSynced => isSynced && askSaved())
doc.on('update', (_, origin) => origin !== provider && askSaved())

provider.awareness.on('change', () => {
  const users = [...provider.awareness.getStates().values()].flatMap(state => state.user ?? [])
  document.querySelector('#people').replaceChildren(...users.map(user => {
    const badge = Object.assign(document.createElement('span'), { textContent: user.name })
    badge.style.backgroundColor = user.color
    return badge
  }))
})
const color = colors[doc.clientID % colors.length]
provider.awareness.setLocalStateField('user', { name, color, colorLight: `${color}33` })

new EditorView({
  parent: document.querySelector('#editor'),
  extensions: [
    lineNumbers(),
    EditorView.lineWrapping,
    EditorView.contentAttributes.of({ 'aria-label': 'The shared text' }),
    keymap.of(yUndoManagerKeymap),
    minimalSetup,
    yCollab(doc.getText('t'), provider.awareness)
  ]
}).focus()
