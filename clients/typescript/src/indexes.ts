/* eslint-disable prefer-rest-params -- Rest parameters would change the public types. */
import { stringify } from './arguments/numbers.js'
import { optionsFrom, rejectSurplus } from './arguments/options.js'
import { segment } from './calls/call.js'
import type { Dispatcher } from './calls/dispatcher.js'
import { backoff, sleep } from './calls/time.js'
import { hasCode, RaftClusterError } from './errors.js'
import { json, READ, read, type ReadOptions, WRITE, writeForResult, type WriteOptions } from './options.js'
import type { Schemas } from './schemas.js'

/** A later release may add states. */
export type Index = Omit<Schemas['Index'], 'state'> & { state: 'building' | 'ready' | 'failed' | (string & {}) }

export interface IndexDefinition<T> {
  /** They are in the order in which they sort. */
  columns: readonly (keyof T & string)[]
  /** A write that repeats the values of another row fails with `unique-violation`, unless one of them is null. */
  unique?: boolean
}

/** The indexes of one table. */
export class Indexes<T> {
  readonly #dispatcher: Dispatcher
  readonly #path: string

  /** @internal */
  constructor(dispatcher: Dispatcher, path: string) {
    this.#dispatcher = dispatcher
    this.#path = path
  }

  /**
   * Creates the index unless it exists, and waits until it is built. It fails with `index-failed` if the rows don't
   * fit it. `timeout` applies to each request, and `signal` ends the wait but not the build.
   */
  async create(name: string, definition: IndexDefinition<T>, options: WriteOptions = {}): Promise<Index> {
    rejectSurplus(arguments, 3, 'indexes.create')
    options = optionsFrom(options, WRITE, 'indexes.create')
    const path = `${this.#path}/${segment(name, 'name')}`
    const call = writeForResult('PUT', path, options, json(definition, 'definition'))
    let index = await this.#dispatcher.json<Index>(call)
      .catch(async (error: unknown) => {
        // Only an administrator may create an index, but any reader may find it.
        const found = hasCode(error, 'forbidden') ? await this.#list(options).catch(() => []) : []
        const same = found.find(one => one.name === name && one.unique === (definition.unique ?? false))
        if (!same || JSON.stringify(same.columns) !== JSON.stringify(definition.columns)) throw error
        return same
      })
    for (let round = 0; index.state === 'building'; round++) {
      await sleep(backoff(round), options.signal)
      index = await this.#dispatcher.json<Index>(read(path, options))
    }
    if (index.state !== 'failed') return index
    const keys = index.duplicates ? `: ${stringify(index.duplicates)}` : ''
    throw new RaftClusterError('index-failed', 'applied', `the index ${name} has failed: ${index.error}${keys}`, {})
  }

  async list(options: ReadOptions = {}): Promise<Index[]> {
    rejectSurplus(arguments, 1, 'indexes.list')
    return this.#list(optionsFrom(options, READ, 'indexes.list'))
  }

  async #list(options: ReadOptions): Promise<Index[]> {
    return (await this.#dispatcher.json<{ items: Index[] }>(read(this.#path, options))).items
  }

  /** Returns whether there was such an index. */
  async drop(name: string, options: WriteOptions = {}): Promise<boolean> {
    rejectSurplus(arguments, 2, 'indexes.drop')
    options = optionsFrom(options, WRITE, 'indexes.drop')
    try {
      await this.#dispatcher.send(writeForResult('DELETE', `${this.#path}/${segment(name, 'name')}`, options))
      return true
    } catch (error) {
      if (hasCode(error, 'no-such-index')) return false
      throw error
    }
  }
}
