// Values of every type, each with what a caller means by it: as a key or name (`text`), inside JSON (`json`), as a
// value of kv (`body`), and as a number in an option (`number`). Where it has no meaning, the call must throw.
import { runInNewContext } from 'node:vm'

class Account {
  owner = 'ada'
  save = () => undefined
  get label() { return this.owner }
}

class Sealed {
  #amount = 5
  get amount() { return this.#amount }
}

class Wallet {
  owner = 'ada'
  #cents = 5
  balance() { return this.#cents }
}

/** Its private members hold no data of an instance. */
class Colour {
  static #count = 0
  hex = '#fff'
  get #isLight() { return this.hex === '#fff' }
  #describe() { return this.#isLight ? 'light' : Colour.#count }
  describe() { return this.#describe() }
}

class Id {
  #hex = 'c0ffee'
  toString() { return this.#hex }
  toJSON() { return this.#hex }
}

const circular = {}
circular.self = circular
const foreign = code => runInNewContext(`(${code})`)
const same = value => ({ value, json: value })
const text = value => ({ value, text: value, json: value, body: value })
const number = value => ({ value, text: String(value), json: value, number: value })
const bytes = (value, ...body) => ({ value, body: Uint8Array.from(body) })
const time = '2027-03-01T00:00:00.000Z'

export const SAMPLES = [
  ...['a', 'a/b ?#%+é😀', '\ufeff\u0000\ufffd'].map(text),
  { ...text('12'), number: 12 },
  ...[42, 4.5, 2 ** 53 - 1].map(number),
  { value: 2 ** 53, json: 2 ** 53, number: 2 ** 53 },
  { value: 7n, text: '7', json: 7, number: 7 },
  { value: true, text: 'true', json: true },
  { value: Object('boxed'), text: 'boxed', json: 'boxed' },
  { value: Object(3), text: '3', json: 3, number: 3 },
  { value: new Id(), text: 'c0ffee', json: 'c0ffee' },
  { value: new URL('http://a/b'), text: 'http://a/b', json: 'http://a/b' },
  { value: new URLSearchParams('a=b'), text: 'a=b' },
  { value: new Date(time), json: time },
  { value: foreign(`new Date('${time}')`), json: time },
  { value: new Account(), json: { owner: 'ada' } },
  { value: new Colour(), json: { hex: '#fff' } },
  { value: { kept: 1, absent: undefined, [Symbol('mark')]: 2 }, json: { kept: 1 } },
  { value: Object.assign(Object.create(null), { a: 1 }), json: { a: 1 } },
  { value: { [Symbol.toStringTag]: 'Money', cents: 5 }, json: { cents: 5 } },
  { value: foreign('{ a: [1, {}] }'), json: { a: [1, {}] } },
  { value: { toJSON: () => ({ a: 1 }), hidden: new Map() }, json: { a: 1 } },
  { value: { a: 1, one() {}, async two() {}, three: function () {} }, json: { a: 1 } },
  ...[null, {}, { port: 80 }, ['a', null], ['a', {}], [['a'], 'b'], ['a'], ['a', 'b'], [256], [-1], [1.5]].map(same),
  { ...bytes([0, 255], 0, 255), json: [0, 255] },
  { ...bytes([]), json: [] },
  { ...bytes(Buffer.from('hé'), 104, 195, 169), text: 'hé' },
  bytes(Buffer.of(255), 255),
  bytes(Uint8Array.of(1, 2, 3).subarray(1), 2, 3),
  bytes(Uint8Array.of(1).buffer, 1),
  bytes(Int8Array.of(-1), 255),
  bytes(Uint8ClampedArray.of(9), 9),
  bytes(new SharedArrayBuffer(1), 0),
  bytes(foreign('Uint8Array.of(4)'), 4),
  bytes(foreign('new ArrayBuffer(2)'), 0, 0),
  ...[
    undefined,
    NaN,
    Object(NaN),
    Symbol('s'),
    () => 1,
    'cut\ud83d',
    '\ude00cut',
    { '\ud83d': 1 },
    new Date(NaN),
    new Map([['a', 1]]),
    foreign('new Map([[1, 2]])'),
    new Set([1]),
    new WeakMap(),
    /a/,
    Promise.resolve(1),
    Object.assign(new Error('e'), { code: 1 }),
    new Blob(['a']),
    new Headers({ a: 'b' }),
    Uint16Array.of(256),
    Float64Array.of(1.5),
    BigInt64Array.of(1n),
    new DataView(new ArrayBuffer(1)),
    [1].values(),
    [undefined],
    new Array(2),
    [() => 1],
    { total: () => 1 },
    { id: same },
    { nested },
    { toJSON: () => NaN },
    circular,
    new Sealed(),
    new Wallet(),
    new class extends Wallet {}(),
    Object.assign(['a'], { total: 1 }),
    { ...JSON.rawJSON('0.10000000000000000001') },
    Object.create({ inherited: 1 }),
  ].map(value => ({ value })),
  ...[Infinity, -Infinity].map(value => ({ value, number: value })),
]

/** Puts a sample inside random arrays and objects. `path` leads to it. */
export function nested(sample, random) {
  let { value, json } = sample
  let path = ''
  for (let depth = 1 + random(4); depth > 0; depth--) {
    const isArray = random(2) === 0 || value === undefined
    const wrap = inner => isArray ? [0, inner] : { first: 0, inner }
    ;[value, json, path] = [wrap(value), wrap(json), (isArray ? '[1]' : '.inner') + path]
  }
  return { value, path, ...('json' in sample && { json }) }
}
