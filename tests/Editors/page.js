// A y-prosemirror editor with a strict schema. prosemirror.js calls what this puts into the window.
import { Schema } from 'prosemirror-model'
import { schema as basic } from 'prosemirror-schema-basic'
import { EditorState } from 'prosemirror-state'
import { EditorView } from 'prosemirror-view'
import { ySyncPlugin } from 'y-prosemirror'
import { WebsocketProvider } from 'y-websocket'
import * as Y from 'yjs'

const schema = new Schema({
  marks: basic.spec.marks,
  nodes: basic.spec.nodes.append({
    figure: { group: 'block', content: 'paragraph caption?', toDOM: () => ['figure', 0] },
    caption: { content: 'text*', toDOM: () => ['figcaption', 0] }
  })
})
const node = (type, ...inner) =>
  schema.node(type, null, inner.map(one => typeof one === 'string' ? schema.text(one) : one))

// Only in the order of their making do these edits keep to the schema.
const stories = {
  figure: [
    tr => tr.insert(0, node('figure', node('paragraph', 'The results'), node('caption', 'old'))),
    tr => tr.delete(1 + tr.doc.child(0).child(0).nodeSize, tr.doc.child(0).nodeSize - 1),
    tr => tr.insert(tr.doc.child(0).nodeSize - 1, node('caption', 'new'))
  ],
  quote: [
    tr => tr.insert(0, node('blockquote', node('paragraph', 'old'))),
    tr => tr.insert(tr.doc.content.size, node('paragraph', 'the end')),
    tr => tr.replaceWith(1, 6, node('code_block', 'long '.repeat(400)))
  ]
}

const doc = new Y.Doc()
const fragment = doc.getXmlFragment('x')
let provider
let view

Object.assign(window, {
  /** Each state that the server has made this editor show. */
  shown: [],
  open ({ url, name, protocols }) {
    provider = window.provider = new WebsocketProvider(url, name, doc, { protocols, disableBc: true })
    view = new EditorView(document.body, { state: EditorState.create({ schema, plugins: [ySyncPlugin(fragment)] }) })
    doc.on('update', (_, origin) => origin === provider && window.shown.push(fragment.toString()))
  },
  edit: (story, step) => view.dispatch(stories[story][step](view.state.tr)),
  content: () => fragment.toString()
})
