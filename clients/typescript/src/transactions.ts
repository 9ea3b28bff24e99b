import { checkScopes } from './arguments/options.js'
import { isObject } from './arguments/values.js'

/**
 * JSON omits a `prefix` or `key` that is undefined. The operation would then cover the rows of all prefixes, or store
 * its row under a generated key. The node rejects whatever else is wrong.
 */
export function checkOperations(transaction: unknown, argument: string): void {
  for (const branch of ['then', 'else']) {
    for (const [at, operation] of listIn(transaction, branch).entries()) {
      if (!isObject(operation)) continue
      const [fields, path] = [operation as Record<string, unknown>, `${argument}.${branch}[${at}]`]
      checkScopes(fields, path, ['prefix', 'key'])
      if (fields.op === 'deleteRange' && fields.prefix === '') {
        throw new TypeError(`${path}.prefix is empty. To delete all rows, write all: true in its place.`)
      }
    }
  }
}

/** The same for the body of a request, which may be a transaction or a batch of them. */
export function checkOperationsIn(path: string, body: unknown, argument: string): void {
  if (!/^\/v1\/(txn|batch)\b/.test(path)) return
  checkOperations(body, argument)
  listIn(body, 'items').forEach((item, at) => checkOperations(item, `${argument}.items[${at}]`))
}

function listIn(object: unknown, name: string): unknown[] {
  const list = isObject(object) ? (object as Record<string, unknown>)[name] : undefined
  return Array.isArray(list) ? list : []
}
