import { checkDecisive } from './arguments/options.js'
import { isObject } from './arguments/values.js'

/**
 * JSON omits a field that is undefined. A transaction would then lose a condition, or write other rows than it names.
 * The node rejects whatever else is wrong.
 */
export function checkOperations(transaction: unknown, argument: string): void {
  if (isObject(transaction)) checkDecisive(transaction, argument)
  for (const branch of ['if', 'then', 'else']) {
    for (const [at, step] of listIn(transaction, branch).entries()) {
      if (!isObject(step)) continue
      const [fields, path] = [step as Record<string, unknown>, `${argument}.${branch}[${at}]`]
      checkDecisive(fields, path)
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
