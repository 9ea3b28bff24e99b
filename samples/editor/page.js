import { EditorView, keymap, lineNumbers } from '@codemirror/view'
import { minimalSetup } from 'codemirror'
import * as decoding from 'lib0/decoding'
import * as encoding from 'lib0/encoding'
import { RaftCluster } from 'raftcluster'
import { yCollab, yUndoManagerKeymap } from 'y-codemirror.next'
import { IndexeddbPersistence } from 'y-indexeddb'
import { WebsocketProvider } from 'y-websocket'
import * as Y from 'yjs'
import { signIn } from '../local/sign-in.js'

const SAVED = 102
const EXPIRED = 4401
const FIRST_TIMEOUT = 3000
const MAXIMUM_TIMEOUT = 60_000
const colors = ['#0969da', '#8250df', '#bf3989', '#1a7f37', '#9a6700']
const show = text => { document.querySelector('#state').textContent = text }

const config = await (await fetch('/config.json')).json()
const { user, currentToken } = await signIn(config)
const client = new RaftCluster({ nodes: config.nodes, currentToken, shareCurrentToken: true })

// The rules in setup.json give each user the first of these, and each member of the group "writers" the second.
const name = location.search === '?private' ? `users/${user}/notes` : 'teams/writers/plan'
document.querySelector('h1').textContent = name
const addresses = config.nodes.map(node => `${node.replace('http', 'ws')}/v1/documents/notes`)
const doc = new Y.Doc()
let turn = doc.clientID

// Edits made offline stay in the browser until a node has them.
new IndexeddbPersistence(`${user}:${name}`, doc)

// Without disableBc, the tabs of one browser would also sync directly.
let jwt = await client.token()
const provider = new WebsocketProvider(addresses[turn % addresses.length], name, doc,
  { protocols: ['raftcluster', `bearer.${jwt}`], disableBc: true })

// A frozen node closes nothing, so the page leaves a node that is slow to connect or to save. The timeout doubles each
// time, so that a slow link gets through too.
let timeout = FIRST_TIMEOUT
let timer
function expectResponse () {
  timer ??= setTimeout(() => {
    const isLoading = provider.wsconnected && !provider.synced
    timeout = isLoading ? timeout * 2 : Math.min(timeout * 2, MAXIMUM_TIMEOUT)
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

// The document is one message, and y-websocket would give up on it after 30 seconds.
setInterval(() => {
  if (!provider.synced) provider.wsLastMessageReceived = Date.now()
}, 1000)

// Any node will do. In production a load balancer chooses one.
provider.on('connection-close', event => {
  stopTimer()
  if (event?.code === EXPIRED) return
  provider.serverUrl = addresses[++turn % addresses.length]
  show('Offline: edits are kept in this browser')
})
provider.on('closed', ({ code, reason }) => code === EXPIRED ? renew() : show(`Closed: ${reason}`))

// At most once a second, in case the nodes reject every JWT or the identity provider is down.
let renewedAt = 0
async function renew () {
  await new Promise(resolve => setTimeout(resolve, Math.max(0, renewedAt + 1000 - Date.now())))
  renewedAt = Date.now()
  try {
    jwt = await client.token(jwt)
    if (!jwt) return show('Signed out: edits are kept in this browser. Reload to sign in')
    provider.protocols = ['raftcluster', `bearer.${jwt}`]
    provider.connect()
  } catch {
    show('Signing in: edits are kept in this browser')
    renew()
  }
}

// Message 102 comes back when all that was sent before it is on a majority of disks.
let asked = 0
function askSaved () {
  if (document.querySelector('#state').textContent === 'Saved') show('Saving')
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

// A user's color is a private row.
const picker = document.querySelector('#color')
function setColor (color) {
  picker.value = color
  provider.awareness.setLocalStateField('user', { name: user, color, colorLight: `${color}33` })
}
setColor(colors[doc.clientID % colors.length])
client.kv.get(`users/${user}/color`).then(row => row && setColor(row.value), console.warn)
picker.onchange = () => {
  setColor(picker.value)
  client.kv.put(`users/${user}/color`, picker.value).catch(console.warn)
}

new EditorView({
  parent: document.querySelector('#editor'),
  extensions: [
    lineNumbers(),
    EditorView.lineWrapping,
    EditorView.contentAttributes.of({ 'aria-label': 'The text' }),
    keymap.of(yUndoManagerKeymap),
    minimalSetup,
    yCollab(doc.getText('t'), provider.awareness)
  ]
}).focus()
