// Prints updates of a Yjs version with the clocks that Yjs itself finds in them, one a line:
//   node make.mjs PATH-OF-YJS-MODULE > yjs13.ndjson
const Y = await import(process.argv[2])
const isOld = 'Text' in Y
const make = client => Object.assign(new Y.Doc(), { clientID: client })
const [one, two] = [make(isOld ? 4000000000 : 2 ** 53 - 1), make(7)]

function print (name, update) {
  const { structs, ds } = Y.decodeUpdate(update)
  const items = structs.filter(item => item.constructor.name !== 'Skip')
    .map(item => [item.id.client, item.id.clock, item.length])
  const removals = [...ds.clients].flatMap(([client, ranges]) =>
    (ranges.getIds?.() ?? ranges).map(range => [client, range.clock, range.len]))
  console.log(JSON.stringify({ name, update: Buffer.from(update).toString('base64'), items, removals }))
}

const made = []
function edit (name, doc, change) {
  doc.once('update', update => made.push(update))
  doc.transact(change)
  print(name, made.at(-1))
  Y.applyUpdate(doc === one ? two : one, made.at(-1))
}

const text = doc => isOld ? doc.getText('t') : doc.get('t')
const list = doc => isOld ? doc.getArray('l') : doc.get('l')
const set = (doc, key, value) => isOld ? doc.getMap('m').set(key, value) : doc.get('m').setAttr(key, value)
const values = [1, -70000, 2 ** 40, 0.5, 0.1, true, false, null, 'é', { a: [1, { b: undefined }] }, { n: 5n }]

edit('text', one, () => text(one).insert(0, 'hello'))
edit('surrogates', two, () => text(two).insert(2, '\ufeffa😀é漢'))
edit('format', one, () => text(one).format(0, 2, { bold: true, link: { to: 'x' } }))
edit('removal', one, () => text(one).delete(0, 4))
edit('values', one, () => list(one).insert(0, values))
edit('binary', two, () => list(two).insert(1, [Uint8Array.of(0, 255)]))
edit('map', one, () => set(one, 'k', 'first'))
edit('overwritten', two, () => set(two, 'k', { bytes: Uint8Array.of(1) }))
edit('subdocument', one, () => set(one, 'sub', new Y.Doc({ guid: 'g', autoLoad: true })))
if (isOld) {
  edit('embed', two, () => text(two).insertEmbed(1, { image: 'a.png' }))
  edit('types', one, () => list(one).push([new Y.Map([['a', 1]]), new Y.Text('inner'), Y.Array.from([1])]))
  edit('xml', two, () => {
    const paragraph = new Y.XmlElement('p')
    two.getXmlFragment('x').insert(0, [paragraph, new Y.XmlHook('hook')])
    paragraph.setAttribute('class', 'c')
    paragraph.insert(0, [new Y.XmlText('words')])
  })
} else {
  edit('types', one, () => list(one).push([new (Y.Type ?? Y.Node)('p'), new (Y.Type ?? Y.Node)()]))
}
edit('collected', two, () => list(two).delete(0, list(two).length))
print('gap', Y.mergeUpdates([made[0], made[4]]))
print('state', Y.encodeStateAsUpdate(one))
print('difference', Y.encodeStateAsUpdate(one, Y.encodeStateVector(new Map([[one.clientID, 2]]))))
print('empty', Y.encodeStateAsUpdate(new Y.Doc()))
