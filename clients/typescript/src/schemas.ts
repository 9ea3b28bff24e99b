import type { components } from './generated/api.js'

/** The bodies of the HTTP API, by their names in `openapi.json`. */
export type Schemas = components['schemas']

/** The body of a node's rejection. */
export type Problem = Schemas['Problem']

/** What became of a write that did not succeed. */
export type Outcome = Problem['outcome']
