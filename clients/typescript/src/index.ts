export { RaftCluster, type ClientOptions } from './client.js'
export type { AgainOptions, TakenEvent } from './claim.js'
export type { ElectedLeader, Elections, Leadership } from './elections.js'
export { RaftClusterError, type ErrorCode } from './errors.js'
export type { Change, FeedEvent, FeedOptions } from './feed.js'
export type { Comparison, Filter, Operands } from './filters.js'
export type { components, operations, paths } from './generated/api.js'
export type { HistoryItem, HistoryOptions, HistoryPage } from './history.js'
export type { Index, IndexDefinition, Indexes } from './indexes.js'
export type { KeyValues } from './kv.js'
export type { Lease, LeaseOptions, Leases } from './leases.js'
export type { Lock, LockOptions } from './locks.js'
export type {
  CallOptions,
  Consistency,
  Fence,
  PutOptions,
  ReadOptions,
  RowWriteOptions,
  WriteOptions,
} from './options.js'
export type { Patch, PatchSteps } from './patches.js'
export type { ColumnOptions, Folder, Page, PartialItem, RangeOptions, TableRangeOptions } from './ranges.js'
export type { RequestOptions } from './request.js'
export type { Row, Table, TableOptions, TableSchema } from './rows.js'
export type { Outcome, Problem, Schemas } from './schemas.js'
export type { RowSteps } from './steps.js'
export type { Subscription, TakeOptions } from './subscriptions.js'
export type { UpdateOptions } from './update.js'
export type { ReadFrom } from './calls/balancer.js'
export { Session } from './calls/session.js'
export type { ClientStatus } from './calls/status.js'
export type { CurrentToken, TokenProvider } from './calls/tokens.js'
