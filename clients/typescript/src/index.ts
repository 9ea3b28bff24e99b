export { RaftCluster, type ClientOptions, type RequestOptions } from './client.js'
export { RaftClusterError, type ErrorCode } from './errors.js'
export type { Change, FeedEvent, FeedOptions } from './feed.js'
export type { Comparison, Filter } from './filters.js'
export type { components, operations, paths } from './generated/api.js'
export type { Index, IndexDefinition, Indexes } from './indexes.js'
export type { Lock, LockOptions } from './locks.js'
export type { CallOptions, Consistency, Fence, ReadOptions, WriteOptions } from './options.js'
export type { PatchSteps } from './patches.js'
export type {
  KeyValues,
  Page,
  Patch,
  PutOptions,
  RangeOptions,
  Row,
  RowWriteOptions,
  Table,
  TableOptions,
  TableRangeOptions,
  TableSchema,
} from './rows.js'
export type { Outcome, Problem, Schemas } from './schemas.js'
export type { RowSteps } from './steps.js'
export type { UpdateOptions } from './update.js'
export type { ReadFrom } from './calls/balancer.js'
export { Session } from './calls/session.js'
export type { ClientStatus } from './calls/status.js'
export type { CurrentToken, TokenProvider } from './calls/tokens.js'
