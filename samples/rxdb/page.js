import { RaftCluster } from 'raftcluster'
import { replicateRaftCluster } from 'raftcluster/rxdb'
import { createRxDatabase } from 'rxdb'
import { getRxStorageLocalstorage } from 'rxdb/plugins/storage-localstorage'
import { signIn } from '../local/sign-in.js'

const config = await (await fetch('/config.json')).json()
const { user, currentToken, signOut } = await signIn(config)
const onStatus = status => { document.querySelector('#connection').textContent = status }
const client = new RaftCluster({ nodes: config.nodes, currentToken, shareCurrentToken: true, onStatus })
document.querySelector('#sign-out').onclick = signOut

const database = await createRxDatabase({ name: `todos-${user}`, storage: getRxStorageLocalstorage() })
const properties = { id: { type: 'string', maxLength: 100 }, title: { type: 'string' }, done: { type: 'boolean' } }
const { todos } = await database.addCollections({
  todos: { schema: { version: 0, primaryKey: 'id', type: 'object', properties } }
})

// The rule in setup.json gives each user this prefix, and no other.
replicateRaftCluster({
  client,
  collection: todos,
  table: 'todos',
  prefix: `${user}/`,
  onRefused ({ code }, { title }) {
    document.querySelector('#state').textContent = `Your change of "${title}" was not saved: ${code}`
  }
})

const element = (tag, members) => Object.assign(document.createElement(tag), members)
todos.find().$.subscribe(docs => document.querySelector('ul').replaceChildren(...docs.map(doc => {
  const onchange = ({ target }) => doc.incrementalPatch({ done: target.checked })
  const box = element('input', { type: 'checkbox', checked: doc.done, onchange })
  const item = element('li')
  item.appendChild(element('label')).append(box, doc.title)
  return item
})))

const form = document.querySelector('form')
form.onsubmit = event => {
  event.preventDefault()
  todos.insert({ id: `${Date.now()}-${crypto.randomUUID()}`, title: form.elements.title.value, done: false })
  form.reset()
}
form.hidden = false
document.querySelector('h1').textContent = `To do for ${user}`
