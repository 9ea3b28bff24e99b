using System.Collections.Concurrent;
using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Runs anti-entropy: it compares this node's replica with each other replica, partition by partition, and so repairs
/// their differences. Without it, a replica that has missed a write could stay stale for as long as nobody reads that
/// row. <see cref="ReplicaComparison"/> does one comparison. This file runs it, and remembers the last one that has
/// finished for each partition and node. Two other parts read those records:
/// <list type="bullet">
/// <item>AntiEntropy.Schedule.cs finds the comparisons that are due: after a start, after a partition's owners change,
/// after another node has missed writes, and periodically.</item>
/// <item>AntiEntropy.Completeness.cs concludes whether this replica has all writes, so that reads may trust it.</item>
/// </list>
/// </summary>
/// <remarks>
/// A placed table has many partitions, each stored by some members: its owners, which its <see cref="ReplicaSet"/>
/// lists. Any other table is stored by all voters, and counts as one partition, whose id is the table's id.
/// </remarks>
internal sealed partial class AntiEntropy(LeaderlessServices services, ILogger logger)
{
    private readonly ConcurrentDictionary<(string Node, long Table), TableComparisons> _comparisons = new();

    /// <summary>For each node that was never compared, the timestamp of the first <see cref="AgeOf"/>.</summary>
    private readonly ConcurrentDictionary<string, long> _firstQueriedAt = new(StringComparer.Ordinal);

    /// <summary>
    /// For the metrics, the time since this replica was last fully compared with a node: the age of the oldest of the
    /// partitions' last comparisons. If none has finished, it counts from the first call for that node, so that it
    /// still grows while that node is unreachable.
    /// </summary>
    public TimeSpan AgeOf(string node)
    {
        var oldestEnd = _comparisons
            .Where(table => table.Key.Node == node && !services.Tables.IsGone(table.Key.Table))
            .SelectMany(table => table.Value.Finished)
            .Where(finished => !HasLeftEitherNode(node, partition: finished.Key))
            .Min(finished => (long?)finished.Value.EndedAt);
        return services.Time.GetElapsedTime(oldestEnd ?? _firstQueriedAt.GetOrAdd(node, services.Time.GetTimestamp()));
    }

    /// <summary>Whether this node and another one both own some placed partition that is not moving.</summary>
    public bool SharesPartitionsWith(string node) =>
        services.Tables.Placed.SelectMany(Partitions.Of).Any(partition => IsComparable(node, partition));

    public async Task<ComparisonResult> CompareNowAsync(string node, long partition, CancellationToken stop)
    {
        var result = await CompareAsync(node, partition, rateLimit: null, stop);

        // The result may make the next comparison due sooner than the schedule has planned.
        InvalidateSchedule();
        return result;
    }

    /// <summary>Discards the finished comparisons of a table, because this replica has lost its rows.</summary>
    public void DiscardComparisons(long table)
    {
        foreach (var pair in _comparisons.Keys.Where(pair => pair.Table == table))
        {
            _comparisons.TryRemove(pair, out _);
        }

        InvalidateSchedule();
    }

    public void Prune()
    {
        foreach (var pair in _comparisons.Keys)
        {
            if (services.Tables.IsGone(pair.Table) || !services.Gossip.MemberNames.Contains(pair.Node))
            {
                _comparisons.TryRemove(pair, out _);
                _firstQueriedAt.TryRemove(pair.Node, out _);
                ForgetScheduleOf(pair.Node);
            }
        }
    }

    private async Task<ComparisonResult> CompareAsync(
        string node,
        long partition,
        TokenBucket? rateLimit,
        CancellationToken stop
    )
    {
        var start = BeginComparison(node, StorageKeys.TableOf(partition));
        var replicaSetVersion = services.ReplicasOf(partition).Version;
        var comparison = new ReplicaComparison(services, node, rateLimit)
        {
            // A placed partition's comparison must stop if its owners change, because one of the two nodes may no
            // longer own it. With null, the comparison runs to its end.
            ReplicaSetVersion = StorageKeys.IsPlaced(partition) ? replicaSetVersion : null,
        };
        var result = await comparison.RunAsync(partition, stop);
        if (result.IsFinished)
        {
            RecordFinished(start, [(partition, replicaSetVersion)], result);

            // A replica that may have lacked writes counts for reads again once it was compared with enough others.
            // This does nothing for a placed partition, which a move refills instead.
            await UpdateCompletenessAsync(partition);
        }

        return result;
    }

    /// <summary>
    /// Compares several partitions of a placed table with a node at once: as many from the start of the list as fit
    /// into one page. It records those, and returns their number. A placed partition has no completeness to update.
    /// </summary>
    private async Task<int> CompareSmallAsync(string node, List<long> partitions, CancellationToken stop)
    {
        var start = BeginComparison(node, StorageKeys.TableOf(partitions[0]));
        var versions = partitions.ConvertAll(partition => (partition, services.ReplicasOf(partition).Version));
        var (count, result) = await new ReplicaComparison(services, node, services.CompareRateLimit).RunSmallAsync(
            versions,
            stop
        );
        if (count > 0)
        {
            RecordFinished(start, versions.Take(count), result);
        }

        return count;
    }

    private ComparisonStart BeginComparison(string node, long table) =>
        new(
            node,
            table,
            ComparisonsOf(node, table),
            Timestamp: services.Time.GetTimestamp(),
            Disk: services.Local.Open().Origin,
            ClockTime: services.Clock.Now
        );

    /// <summary>Records a finished comparison for each partition that it has covered, and logs its repairs.</summary>
    private void RecordFinished(
        ComparisonStart start,
        IEnumerable<(long Partition, long ReplicaSetVersion)> partitions,
        ComparisonResult result
    )
    {
        var endedAt = services.Time.GetTimestamp();
        foreach (var (partition, replicaSetVersion) in partitions)
        {
            var finished = new FinishedComparison(start.Timestamp, endedAt, replicaSetVersion, start.Disk, result);
            start.Comparisons.Finished[partition] = finished;
        }

        // IsolatedWrites tracks this node's writes that reached no majority, in case the cluster had already dropped
        // their table. The other node still had the table, so the writes from before this comparison need no more
        // tracking.
        services.Isolated.ConfirmTableExisted(start.Table, start.ClockTime);
        if (result.Fetched + result.Sent > 0)
        {
            Log.Repaired(logger, start.Node, result.Rows, result.Fetched, result.Sent);
        }
    }

    private TableComparisons ComparisonsOf(string node, long table) =>
        _comparisons.GetOrAdd((node, table), static _ => new TableComparisons());

    private FinishedComparison? LastComparison(string node, long partition) =>
        _comparisons.GetValueOrDefault((node, StorageKeys.TableOf(partition)))?.Finished.GetValueOrDefault(partition);

    /// <summary>
    /// Whether a partition is to be compared with a node. A placed one is if both own it, and it is not moving: a move
    /// copies the rows. For a table that all voters store, the caller of <see cref="CompareDueAsync"/> decides.
    /// </summary>
    private bool IsComparable(string node, long partition)
    {
        if (!StorageKeys.IsPlaced(partition))
        {
            return true;
        }

        var owners = services.ReplicasOf(partition);
        if (!owners.IncludesThisNode || owners.IsMoving)
        {
            return false;
        }

        // The other node must be listed, with the disk that it has now. If it has lost the listed disk, it is no owner
        // until a move has refilled its new one.
        var otherIndex = owners.Nodes.IndexOf(node);
        return otherIndex >= 0 && owners.Disks[otherIndex] == services.Layouts.Settings.Of(node).Disk;
    }

    /// <summary>
    /// Whether the other node or this one no longer stores a partition, so that its last comparison is obsolete.
    /// </summary>
    private bool HasLeftEitherNode(string node, long partition)
    {
        // For a table that all voters store, this node need not be a replica: a learner compares it to get its vote.
        var replicaSet = services.ReplicasOf(partition);
        var isPlacedOnlyElsewhere = replicaSet is { IsPlaced: true, IncludesThisNode: false };
        return !replicaSet.Nodes.Contains(node) || isPlacedOnlyElsewhere;
    }

    private sealed class TableComparisons
    {
        /// <summary>The last finished comparison of each partition.</summary>
        public ConcurrentDictionary<long, FinishedComparison> Finished { get; } = new();

        /// <summary>The period in which the schedule skips the table; null until it has checked it.</summary>
        public IdlePeriod? Idle { get; set; }
    }

    /// <summary>What a comparison notes before it starts, so that it can be recorded when it finishes.</summary>
    /// <param name="Comparisons">
    /// Where it will be recorded. If <see cref="DiscardComparisons"/> discards this object meanwhile, it does not
    /// count.
    /// </param>
    /// <param name="Timestamp">The monotonic time, for the schedule.</param>
    /// <param name="Disk">
    /// The id of this node's replica (<c>Origin</c>), which changes when it may have lost rows.
    /// </param>
    /// <param name="ClockTime">The time of the clock that stamps writes.</param>
    private sealed record ComparisonStart(
        string Node,
        long Table,
        TableComparisons Comparisons,
        long Timestamp,
        ulong Disk,
        long ClockTime
    );

    /// <summary>
    /// A finished comparison. It counts only as long as the replica set and this node's disk stay the same.
    /// </summary>
    /// <param name="ReplicaSetVersion">
    /// The <see cref="ReplicaSet.Version"/> at its start: a number that rises when the partition's owners change. For a
    /// table that all voters store, it rises when the members change.
    /// </param>
    /// <param name="Disk">The id of this node's disk at its start.</param>
    private sealed record FinishedComparison(
        long StartedAt,
        long EndedAt,
        long ReplicaSetVersion,
        ulong Disk,
        ComparisonResult Result
    );

    private static partial class Log
    {
        [LoggerMessage(
            1912,
            LogLevel.Information,
            "compared {Rows} rows of a leaderless table with {Node}: fetched {Fetched}, sent {Sent}"
        )]
        public static partial void Repaired(ILogger logger, string node, long rows, long fetched, long sent);

        [LoggerMessage(
            1913,
            LogLevel.Information,
            "this node's replica of the leaderless table created at revision {Table} has been filled from the other "
                + "replicas"
        )]
        public static partial void Filled(ILogger logger, long table);
    }
}
