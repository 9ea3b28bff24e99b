import { optionsFrom, orNull, unchecked } from './arguments/options.js'
import { jsonFrom, tagOf, textFrom, wrongType } from './arguments/values.js'
import type { Call } from './calls/call.js'
import type { Dispatcher } from './calls/dispatcher.js'
import {
  JSON_TYPE,
  millisecondsOf,
  READ,
  read,
  type ReadOptions,
  waiting,
  WRITE,
  write,
  type WriteOptions,
} from './options.js'
import { checkOperationsIn } from './transactions.js'

/** A `GET` takes the options of a read. Other methods take those of a write, and `body`. */
export interface RequestOptions extends ReadOptions, WriteOptions {
  /** It is sent as JSON. */
  body?: unknown
  headers?: Record<string, string>
}

const CONDITION = /^(If-|Raft-Fence$)/i

/** A spread would drop the entries of a `Headers` or `Map`, and with them perhaps a condition. */
const headers = orNull((value, argument) => {
  if (tagOf(value) !== 'Object') throw wrongType(argument, 'a plain object', value)
  return Object.fromEntries(Object.entries(value as object).map(([name, one]: [string, unknown]) => {
    if (one === undefined && CONDITION.test(name)) throw wrongType(`${argument}.${name}`, 'a string', one)
    const all = [one].flat()
      .map(part => part === undefined ? undefined : textFrom(part ?? 'null', `${argument}.${name}`))
    return [name, one === undefined ? undefined : all.join()]
  }))
})

const GET = { ...READ, headers }
const OTHER = { ...WRITE, headers, body: unchecked }

export async function request<T>(dispatcher: Dispatcher, method: string, given: string, options: RequestOptions) {
  const [verb, path] = [textFrom(method, 'method').toUpperCase(), textFrom(given, 'path')]
  options = optionsFrom(options, verb === 'GET' ? GET : OTHER, `a ${verb} request`)

  // Another beginning would change the host that gets the token.
  if (!path.startsWith('/')) throw new RangeError(`A path must begin with a slash: ${path}`)
  const body = options.body === undefined ? undefined : jsonFrom(options.body, 'options.body')
  checkOperationsIn(path, options.body, 'options.body')
  const call = verb === 'GET' ? read(path, options) : write(verb, path, options, { body })
  return dispatcher.json<T>({
    ...call,
    ...waitOf(path, options.timeout ?? dispatcher.timeout),
    headers: { Accept: 'application/json', ...call.headers, ...(body && JSON_TYPE), ...options.headers },
  })
}

/** Takes the parameter `wait` out of a request's target, so that each attempt can have its own. */
function waitOf(target: string, timeout: number): Partial<Call> {
  const [, before = '', text, after = ''] = /^([^?]*\?(?:.*&)?)wait=([^&]*)&?(.*)$/.exec(target) ?? []
  if (text === undefined) return {}
  return { path: (before + after).replace(/[?&]$/, ''), ...waiting(millisecondsOf(decodeURIComponent(text)), timeout) }
}
