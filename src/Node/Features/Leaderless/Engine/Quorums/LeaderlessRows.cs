using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Coordinates the reads and writes of single rows in tables without a leader, as in the ABD register algorithm. A
/// write first reads the row from a quorum, stamps the new version later than any that it found, and then writes it to
/// a quorum. A read queries a quorum, and if the replicas differ, writes the newest version back to a majority before
/// it responds. So with majority quorums each row is linearizable, whatever the clocks say.
/// </summary>
/// <remarks>
/// A record is the stored form of a row: its versions, encoded. This file has reads. The other parts are
/// <c>.Write.cs</c> (puts, deletes and patches), <c>.Expiry.cs</c> (changing a TTL), <c>.Checks.cs</c> (the reasons to
/// reject a request), <c>.Phases.cs</c> (the calls to the replicas) and <c>.Concurrent.cs</c> (adding a version next to
/// concurrent ones).
/// </remarks>
/// <param name="voteTransition">Knows whether the leader is waiting to give this node a vote, or to remove it.</param>
internal sealed partial class LeaderlessRows(
    LeaderlessServices services,
    Quorums quorums,
    VoteTransition voteTransition
)
{
    public const int MaxVersions = 32;

    /// <summary>Tells the replicas of a retried write, so that they reject its earlier attempts.</summary>
    private readonly RetryAnnouncer _retries = new(services);

    /// <summary>Reads a row from a quorum, and repairs the replicas that lack its newest version.</summary>
    public async ValueTask<RowOutcome> ReadAsync(
        Table table,
        byte[] key,
        RowOptions options,
        CancellationToken cancellation
    )
    {
        var storageKey = Partitions.StorageKeyOf(table, key);
        var replica = await services.OpenAsync(table, cancellation);
        var members = services.Gossip.Membership;
        if (services.CheckRequest(table, options) is { } invalid)
        {
            return CountInMetrics(invalid);
        }

        options = WidenIfLosingVote(table, options.WithDefaultsOf(table), members);
        using var reservation = new RecordReservation(
            services.Memory,
            table.Definition.Conflicts,
            replica.LengthOf(storageKey)
        );
        var records = await ReadQuorumAsync(replica, storageKey, options, isWrite: false, reservation, cancellation);
        if (records is null)
        {
            // The wait for memory to hold the records has timed out.
            return CountInMetrics(new RowOutcome.Busy());
        }

        // Each of the first three steps returns an error, or null to continue.
        return CountInMetrics(
            services.RejectIfDropped(table)
                ?? TooFewToRead(records)
                ?? await ReadRepairAsync(replica, storageKey, records, cancellation)
                ?? OutcomeOfRead(table, storageKey, records.MergedRecord)
        );
    }

    private RowOutcome CountInMetrics(RowOutcome outcome) => services.Metrics.CountOutcome(outcome);

    /// <summary>
    /// Raises r=1 to two replicas, if a second one is reachable (sloppy), while this voter is about to become a
    /// learner. A learner gets no writes, and this node may learn late that it is one. With r=1 it would meanwhile read
    /// only its own replica, which is getting stale.
    /// </summary>
    private RowOptions WidenIfLosingVote(Table table, RowOptions options, ReplicaNodes members)
    {
        var hasLocalReplica = members.LocalIndex >= 0;
        var readsOnlyLocally = options.R == 1 && !Partitions.IsPlaced(table) && hasLocalReplica;
        return readsOnlyLocally && voteTransition.IsPending(members)
            ? new RowOptions(R: 2, Sloppy: true) { Meter = options.Meter }
            : options;
    }

    /// <summary>
    /// Decodes the merge of the replicas' records into a response, with the context that a later write sends back.
    /// </summary>
    private RowOutcome OutcomeOfRead(Table table, byte[] storageKey, ReadOnlyMemory<byte> record)
    {
        if (services.Metrics.DecodeOrCountUnreadable(record) is not { } row)
        {
            return new RowOutcome.Unreadable();
        }

        var now = services.Clock.Now;

        // The versions that are neither deleted nor expired, the newest first.
        var live = RowView.Live(row, now);

        // In these tables a revision is a write's time. A missing row reports that of its delete or expired write.
        var latest = Tombstones.Latest(row.Seen);
        if (table.Definition.Conflicts == ConflictRule.Merge)
        {
            // With merged columns even a missing row has a context, by which a put says that it found no row.
            var unexpired = MergedRowExpiry.At(row.Merged ?? MergedRow.None, now);
            var context = ReadContext.Of(unexpired, table.Definition.Forms).Write(storageKey);
            return live.Count == 0
                ? new RowOutcome.Absent(context) { Revision = latest }
                : new RowOutcome.Found(live[0], live, context);
        }

        if (live.Count == 0)
        {
            return new RowOutcome.Absent { Revision = latest };
        }

        // A context is needed only where a write must say which concurrent versions it replaces.
        var token = table.Definition.Conflicts.KeepsConcurrentVersions()
            ? ContextToken.Write(row.Seen, storageKey)
            : "";
        return new RowOutcome.Found(live[0], live, token);
    }
}
