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
            RowOutcome.Absent absent => new Problem(ProblemCode.Absent, "there is no row of this key")
            {
                Context = absent.Context,
                TombstoneRevision = absent.Revision,
            },
            RowOutcome.StaleContext => new Problem(
                ProblemCode.PreconditionFailed,
                "the table's columns have changed since the read, "
                    + "or the row has changed and is too large for a context to "
                    + "tell how; "
                    + "nothing was done. Read the row again, or say what is to change with PATCH",
                HeaderNames.Resolve
            ),
            RowOutcome.BehindContext => new Problem(
                ProblemCode.TooFewCopies,
                "the replicas that are reachable lack writes that the context shows; nothing was done. "
                    + "Try another node, or read "
                    + "the row again"
            )
            {
                Retryable = true,
            },
            RowOutcome.RetryRejected { IsOvertaken: true } => new Problem(
                ProblemCode.CopiesTimeout,
                "the row was written after the first attempt began, so this one did nothing. That later write has "
                    + "replaced whatever an earlier attempt wrote",
                HeaderNames.IdempotencyRepeat
            )
            {
                Outcome = ProblemOutcome.Unknown,
            },
            RowOutcome.Superseded => new Problem(
                ProblemCode.CopiesTimeout,
                "a retry under this Idempotency-Key has arrived before this attempt, which therefore did nothing. Read "
                    + "the row, and give a new write a new key"
            )
            {
                Outcome = ProblemOutcome.Unknown,
            },
            // An operator has declared this node's disk lost (--accept-loss), and the node has come back with it.
            RowOutcome.DiskAbandoned => new Problem(
                ProblemCode.TooFewCopies,
                "the table has continued without this node's disk, whose rows are now set aside; "
                    + "nothing was done. Retry"
            )
            {
                Retryable = true,
            },
            RowOutcome.RetryRejected => new Problem(
                ProblemCode.CopiesTimeout,
                "an earlier attempt may have been applied, "
                    + "and a second one could count twice or undo a later write, so "
                    + "this one did nothing. Read the row before you write it again"
            )
            {
                Outcome = ProblemOutcome.Unknown,
            },
            RowOutcome.Unreadable => new Problem(
                ProblemCode.Internal,
                "the stored row can't be read. Retry with r=all, since another replica may be sound; a PUT or a DELETE "
                    + "replaces it"
            ),
            RowOutcome.TooFewReplicas few => new Problem(
                ProblemCode.TooFewCopies,
                $"{few.Responded} of {few.Total} replicas respond and are complete, "
                    + $"and {few.Needed} are needed; nothing was done. "
                    + "Smaller numbers, w=1 and r=1, use the available replicas, with weaker guarantees"
            )
            {
                Retryable = true,
            },
            RowOutcome.Busy => new Problem(
                ProblemCode.Overloaded,
                "this node works on as many long rows as it can; nothing was done. Retry with fewer requests at once"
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
                $"the write is on {late.Acknowledged} of {late.Total} disks, "
                    + $"and {late.Needed} were requested: it may reach the others later, or never. "
                    + "Read the row before you write it again: that would be a new write"
            )
            {
                Outcome = ProblemOutcome.Unknown,
            },
            RowOutcome.ConflictOpen open => new Problem(
                ProblemCode.ConflictOpen,
                $"the row has {open.Open} versions whose writers did not know of each other; nothing was done. "
                    + "GET it with conflicts=true, and send the context back as Raft-Resolve"
            ),
            RowOutcome.TooManyVersions many => new Problem(
                ProblemCode.TooManyVersions,
                $"the row has {many.Max} versions side by side, and may have no more; nothing was done. "
                    + "GET it with conflicts=true, and send the context back as Raft-Resolve"
            ),
            RowOutcome.WrongContext => Problem.Malformed(
                HeaderNames.Resolve,
                "Raft-Resolve holds no context of this row: "
                    + "send back the context from the response to its GET; nothing was done"
            ),
            RowOutcome.QuorumTooLarge beyond => Problem.Malformed(
                beyond.Option,
                $"{beyond.Option} requests more replicas than there are: the table has {beyond.Total}; nothing was done"
            ),
            RowOutcome.WrongReplicaCount other => Problem.Malformed(
                "n",
                $"n is {other.Total}: the table has that many replicas, where later requests look for a row. "
                    + "Choose with w and r how many a request waits for; nothing was done"
            ),
            RowOutcome.FormerHistory => new Problem(
                ProblemCode.TooFewCopies,
                "this node has yet to sort out its replicas from before a recovery; nothing was done. Retry"
            )
            {
                Retryable = true,
            },
            // A row records a limited number of writer ids (origins). Stand-ins, the members that take a write while
            // the row's owners are down, may use only half of them. At the full limit, no new node can write the row.
            // At the stand-ins' limit (the next case), an owner still can.
            RowOutcome.TooManyWriters { Max: ReplicaRecord.MaxOrigins } many => new Problem(
                ProblemCode.TooLarge,
                $"the row was written through {many.Max} disks and stand-ins, and has no slot for another; nothing was "
                    + "done. Delete it, and write it again after two times --compare-every, or use another key",
                "key"
            ),
            RowOutcome.TooManyWriters => new Problem(
                ProblemCode.TooFewCopies,
                "no owner of the row responds, and the row has no slot for writes through more stand-ins; "
                    + "nothing was done"
            )
            {
                Retryable = true,
            },
            RowOutcome.NotLoaded => new Problem(
                ProblemCode.TooFewCopies,
                "the restore left this table's rows out; nothing was done. Run 'raftctl backup load FILE' first"
            ),
            RowOutcome.TooManyItems many => new Problem(
                ProblemCode.TooLarge,
                $"the sets and maps of a row may have {many.Max} elements and members together with this "
                    + $"node's memory; "
                    + $"nothing was done. "
                    + "Spread them over more rows, or give the nodes more memory",
                "body"
            ),
            RowOutcome.PathMismatch => new Problem(ProblemCode.Conflict, StateMachine.Json.PathPatch.Mismatch),
            RowOutcome.SumTooLong => new Problem(
                ProblemCode.Conflict,
                "a sum would have more than 1,000 digits before the point; nothing was done"
            ),
            RowOutcome.TooLarge => new Problem(
                ProblemCode.TooLarge,
                $"all versions of a row together may have {ReplicaRecord.MaxBytes} bytes, "
                    + $"and a merged row {ReplicaRecord.MaxColumns} columns with names of "
                    + $"{ReplicaRecord.MaxColumnNameLength} characters, and no more than --max-value; "
                    + $"nothing was done. "
                    + "Resolve the row's conflict, or spread it over more rows",
                "body"
            ),
            RowOutcome.Corrupt(var why) => new Problem(ProblemCode.TooFewCopies, why),
            RowOutcome.DiskLow => new Problem(
                ProblemCode.DiskFull,
                "this node's disk is below its reserve (--disk-reserve); nothing was done. "
                    + "Try another node, give the disk more space, or delete rows"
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
            "an earlier attempt may have made a row, and a second one would make another, so this one did nothing. "
                + "PUT the row under a key of your own, which can be retried"
        )
        {
            Outcome = ProblemOutcome.Unknown,
        };

    /// <summary>
    /// The error for a retry that finds no row. No outcome is stored, so it is unknown what the earlier attempt found.
    /// </summary>
    public static Problem AbsentAfterAttempt() =>
        new(ProblemCode.Absent, "there is no row of this key now, but an earlier attempt may have found one")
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
            $"a PATCH without changes moves the row's expiry, and {table.Name} has no default: state it, "
                + $"as in ttl=30m; "
                + $"nothing was done"
        );

    /// <summary>Rejects a context that comes with a patch; null when there is none.</summary>
    public static Problem? RejectContext(RequestContext request) =>
        request.Options.Replicas?.Resolve is null
            ? null
            : Problem.Malformed(
                HeaderNames.Resolve,
                "Raft-Resolve goes with PUT and DELETE: a patch says by itself what it changes; nothing was done"
            );
}
