using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>The errors with which requests for rows of tables without a leader are rejected.</summary>
/// <remarks>
/// A context is the token that a read returns with a row's versions. The client sends it back in <c>Raft-Resolve</c>,
/// to say which versions its write replaces. These tables store no outcomes under idempotency keys, so a retry can't
/// learn what its first attempt did. Where a second attempt could do harm, it is rejected with an unknown outcome.
/// </remarks>
internal static class ReplicaRejections
{
    /// <summary>Converts an unsuccessful outcome to the error for the client.</summary>
    /// <remarks>
    /// <c>Retryable</c> marks the errors after which nothing was done, and the same request may succeed later. The
    /// outcome is <c>Unknown</c> where this attempt or an earlier one may have been applied.
    /// </remarks>
    public static Problem Of(RowOutcome outcome) =>
        outcome switch
        {
            RowOutcome.Absent absent => new Problem(ProblemCode.Absent, "there is no row with this key")
            {
                Context = absent.Context,
                TombstoneRevision = absent.Revision,
            },
            RowOutcome.StaleContext => new Problem(
                ProblemCode.PreconditionFailed,
                "the table's columns have changed since the read, or the row has changed and is too large for the "
                    + "Raft-Resolve context to identify the changes; nothing was done. Read the row again, or send "
                    + "only the changes with PATCH",
                HeaderNames.Resolve
            ),
            RowOutcome.BehindContext => new Problem(
                ProblemCode.TooFewCopies,
                "the reachable replicas lack writes that the Raft-Resolve context refers to; nothing was done. Try "
                    + "another node, or read the row again"
            )
            {
                Retryable = true,
            },
            RowOutcome.RetryRejected { IsOvertaken: true } => new Problem(
                ProblemCode.CopiesTimeout,
                "the row was written after the first attempt began, so this retry was not applied. That later write "
                    + "has replaced whatever an earlier attempt wrote",
                HeaderNames.IdempotencyRepeat
            )
            {
                Outcome = ProblemOutcome.Unknown,
            },
            RowOutcome.Superseded => new Problem(
                ProblemCode.CopiesTimeout,
                "a retry under this Idempotency-Key has arrived before this attempt, which therefore was not "
                    + "applied. Read the row, and use a new Idempotency-Key for a new write"
            )
            {
                Outcome = ProblemOutcome.Unknown,
            },
            // An operator has declared this node's disk lost (--accept-loss), and the node has come back with it.
            RowOutcome.DiskAbandoned => new Problem(
                ProblemCode.TooFewCopies,
                "the table has continued without this node's disk (--accept-loss), so this node's rows are being "
                    + "quarantined; nothing was done. Retry"
            )
            {
                Retryable = true,
            },
            RowOutcome.RetryRejected => new Problem(
                ProblemCode.CopiesTimeout,
                "an earlier attempt may have been applied, and a second one could count twice or undo a later write, "
                    + "so this retry was not applied. Read the row before you write it again"
            )
            {
                Outcome = ProblemOutcome.Unknown,
            },
            RowOutcome.Unreadable => new Problem(
                ProblemCode.Internal,
                "the stored row can't be read. Retry with r=all, since another replica may be intact; a PUT or a "
                    + "DELETE replaces it"
            ),
            RowOutcome.TooFewReplicas few => new Problem(
                ProblemCode.TooFewCopies,
                $"{few.Responded} of {few.Total} replicas are reachable and have complete data, but {few.Needed} are "
                    + "needed; nothing was done. Smaller quorums, such as w=1 and r=1, use the available replicas, "
                    + "with weaker guarantees"
            )
            {
                Retryable = true,
            },
            RowOutcome.Busy => new Problem(
                ProblemCode.Overloaded,
                "this node has reached its limit of concurrent requests for large rows; nothing was done. Retry with "
                    + "fewer requests at once"
            )
            {
                Retryable = true,
            },
            RowOutcome.TableDropped => new Problem(
                ProblemCode.TooFewCopies,
                "the table was dropped, and its replicas are gone; nothing was done. Retry if a new table has its name"
            )
            {
                Retryable = true,
            },
            RowOutcome.Unconfirmed late => new Problem(
                ProblemCode.CopiesTimeout,
                $"the write is on {late.Acknowledged} of {late.Total} disks, but {late.Needed} were requested: it may "
                    + "reach the others later, or never. Read the row before you write it again, because a retry "
                    + "counts as a new write"
            )
            {
                Outcome = ProblemOutcome.Unknown,
            },
            RowOutcome.ConflictOpen open => new Problem(
                ProblemCode.ConflictOpen,
                $"the row has {open.Open} conflicting versions from concurrent writes; nothing was done. GET it with "
                    + "conflicts=true, and send the context back as Raft-Resolve"
            ),
            RowOutcome.TooManyVersions many => new Problem(
                ProblemCode.TooManyVersions,
                $"the row has {many.Max} conflicting versions, which is the maximum; nothing was done. GET it with "
                    + "conflicts=true, and send the context back as Raft-Resolve"
            ),
            RowOutcome.WrongContext => Problem.Malformed(
                HeaderNames.Resolve,
                "Raft-Resolve is not a valid context for this row: send back the context from the response to its "
                    + "GET; nothing was done"
            ),
            RowOutcome.QuorumTooLarge beyond => Problem.Malformed(
                beyond.Option,
                $"{beyond.Option} requests more replicas than there are: the table has {beyond.Total}; nothing was done"
            ),
            RowOutcome.WrongReplicaCount other => Problem.Malformed(
                "n",
                $"n must be {other.Total}, the table's number of replicas, and can't be changed for one request. Use "
                    + "w and r to choose how many replicas a request waits for; nothing was done"
            ),
            RowOutcome.FormerHistory => new Problem(
                ProblemCode.TooFewCopies,
                "this node has not finished checking its leaderless replicas after a cluster recovery; nothing was "
                    + "done. Retry"
            )
            {
                Retryable = true,
            },
            RowOutcome.BelowFloor below => FloorWait.Rejection(below.Why),
            RowOutcome.CatchingUp => new Problem(
                ProblemCode.TooFewCopies,
                "this node is still catching up with the cluster, and does not know the table's replicas yet; nothing "
                    + "was done. Retry, or try another node"
            )
            {
                Retryable = true,
            },
            // A row records a limited number of writer ids (origins). Stand-ins, the members that take a write while
            // the row's owners are down, may use only half of them. At the full limit, no new node can write the row.
            // At the stand-ins' limit (the next case), an owner still can.
            RowOutcome.TooManyWriters { Max: ReplicaRecord.MaxOrigins } many => new Problem(
                ProblemCode.TooLarge,
                $"the row was written through {many.Max} disks and stand-ins, which is the maximum number of writers "
                    + "that a row can track; nothing was done. Delete it, and write it again after twice the "
                    + "--compare-every interval, or use another key",
                "key"
            ),
            RowOutcome.TooManyWriters => new Problem(
                ProblemCode.TooFewCopies,
                "no replica of the row responds, and the row has reached its limit of writes through fallback nodes "
                    + "(stand-ins); nothing was done"
            )
            {
                Retryable = true,
            },
            RowOutcome.NotLoaded => new Problem(
                ProblemCode.TooFewCopies,
                "this table's rows have not been loaded since the restore; nothing was done. Run 'raftctl backup "
                    + "load FILE' first"
            ),
            RowOutcome.TooManyItems many => new Problem(
                ProblemCode.TooLarge,
                $"the sets and maps of a row may have at most {many.Max} entries in total with this node's memory; "
                    + "nothing was done. Spread them over more rows, or give the nodes more memory",
                "body"
            ),
            RowOutcome.PathMismatch failed => PatchRejections.Of(failed.Mismatch),
            RowOutcome.SumTooLong => new Problem(
                ProblemCode.Conflict,
                "a sum would have more than 1,000 digits before or after the decimal point; nothing was done. "
                    + "If the row already has such a number, set a shorter one first"
            ),
            RowOutcome.TooLarge => new Problem(
                ProblemCode.TooLarge,
                $"the row is too large: all its versions together may have at most {ReplicaRecord.MaxBytes} bytes, "
                    + $"and a merged row at most {ReplicaRecord.MaxColumns} columns with names of up to "
                    + $"{ReplicaRecord.MaxColumnNameLength} characters, and no more than --max-value; nothing was "
                    + "done. Resolve the row's conflict, or spread it over more rows",
                "body"
            ),
            RowOutcome.Corrupt(var why) => new Problem(ProblemCode.TooFewCopies, why),
            RowOutcome.DiskStalled => new Problem(
                ProblemCode.TooFewCopies,
                "the disk of this node's leaderless tables is stalled; nothing was done. Try another node"
            )
            {
                Retryable = true,
            },
            RowOutcome.DiskLow => new Problem(
                ProblemCode.DiskFull,
                "this node's free disk space is below the reserve (--disk-reserve); nothing was done. Try another "
                    + "node, give the disk more space, or delete rows"
            )
            {
                Retryable = true,
            },
            _ => throw Expect.Unhandled(outcome),
        };

    /// <summary>
    /// Rejects the retry of a write whose key the node generates, because it could create a second row.
    /// </summary>
    public static Problem RetryWithGeneratedKey() =>
        new(
            ProblemCode.CopiesTimeout,
            "an earlier attempt may have created a row, and a second one would create another, so this retry was not "
                + "applied. PUT the row under a key of your own, which can be retried"
        )
        {
            Outcome = ProblemOutcome.Unknown,
        };

    /// <summary>
    /// The error for a retry that finds no row. No outcome is stored, so it is unknown what the earlier attempt found.
    /// </summary>
    public static Problem AbsentAfterAttempt() =>
        new(ProblemCode.Absent, "there is no row with this key now, but an earlier attempt may have found one")
        {
            Outcome = ProblemOutcome.Unknown,
        };

    /// <summary>Rejects a patch of a table that does not merge.</summary>
    public static Problem NoPatch(Table table) =>
        Problem.Malformed(
            "method",
            $"PATCH needs a table with a leader, or \"conflicts\":\"merge\": in {table.Name} two patches at once could "
                + $"undo each other; "
                + "GET the row and PUT the complete row"
        );

    /// <summary>Rejects a change of a row's expiry when neither the request nor the table specifies a TTL.</summary>
    public static Problem NoTtl(Table table) =>
        Problem.Malformed(
            "ttl",
            $"a PATCH without changes renews the row's TTL, but {table.Name} has no default TTL: specify one, as in "
                + "ttl=30m; nothing was done"
        );

    /// <summary>Rejects a context that comes with a patch; null when there is none.</summary>
    public static Problem? RejectContext(RequestContext request) =>
        request.Options.Replicas?.Resolve is null
            ? null
            : Problem.Malformed(
                HeaderNames.Resolve,
                "Raft-Resolve is allowed only with PUT and DELETE, not with PATCH; nothing was done"
            );
}
