using System.Collections.Concurrent;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Schedules anti-entropy: comparisons of this node's replica with the other replicas, partition by partition, which
/// repair their differences (<see cref="ReplicaComparison"/>). A comparison is due after a start, after the partition's
/// owners change, when <see cref="HintedHandoff"/> has lost track of missed writes, and periodically.
/// AntiEntropy.Completeness.cs concludes from the finished comparisons which writes this replica is certain to have.
/// </summary>
internal sealed partial class AntiEntropy(LeaderlessServices services, ILogger logger)
{
    /// <summary>How long to wait before sending rows again to a replica that rejected them.</summary>
    private static readonly TimeSpan _retryDelay = TimeSpan.FromSeconds(10);

    /// <summary>The last finished comparison of each partition with each node.</summary>
    private readonly ConcurrentDictionary<(string Node, long Partition), FinishedComparison> _finished = new();

    /// <summary>For each node, the timestamp of the last <see cref="RequestComparison"/>.</summary>
    private readonly ConcurrentDictionary<string, long> _requestedAt = new(StringComparer.Ordinal);

    /// <summary>For each node that was never compared, the timestamp of the first <see cref="AgeOf"/>.</summary>
    private readonly ConcurrentDictionary<string, long> _firstQueriedAt = new(StringComparer.Ordinal);

    /// <summary>Makes all comparisons with a node due again.</summary>
    public void RequestComparison(string node) => _requestedAt[node] = services.Time.GetTimestamp();

    /// <summary>
    /// For the metrics, the time since this replica was last fully compared with a node: the age of the oldest of the
    /// partitions' last comparisons. If none has finished, it counts from the first call for that node, so that it
    /// still grows while that node is unreachable.
    /// </summary>
    public TimeSpan AgeOf(string node) =>
        services.Time.GetElapsedTime(
            _finished.Where(finished => finished.Key.Node == node).Min(finished => (long?)finished.Value.EndedAt)
                ?? _firstQueriedAt.GetOrAdd(node, services.Time.GetTimestamp())
        );

    /// <summary>
    /// The placed partitions that both this node and another one own. Moving partitions are left out: their move copies
    /// the rows.
    /// </summary>
    public IEnumerable<long> PartitionsSharedWith(string node)
    {
        // The id of the other node's present disk. Without placed tables it is not needed, and is not looked up.
        var disk = services.Tables.Placed.Count == 0 ? 0 : services.Layouts.Settings.Of(node).Disk;
        return services.Tables.Placed.SelectMany(Partitions.Of).Where(IsShared);

        bool IsShared(long partition)
        {
            // A node's index among the owners is -1 if it is none of them.
            var owners = services.ReplicasOf(partition);
            if (owners.LocalIndex < 0 || owners.IsMoving)
            {
                return false;
            }

            // A node that has lost the disk which the layout names is no owner until a move has refilled its new one.
            var otherIndex = owners.Nodes.IndexOf(node);
            return otherIndex >= 0 && owners.Disks[otherIndex] == disk;
        }
    }

    /// <summary>Runs the due comparisons with a node, until one fails.</summary>
    /// <param name="node">The node.</param>
    /// <param name="includeVoterTables">
    /// Whether the tables that all voters store are compared too. A learner has only placed tables to compare, unless
    /// it is about to get a vote.
    /// </param>
    /// <param name="stop">Cancels the comparisons.</param>
    public async Task CompareDueAsync(string node, bool includeVoterTables, CancellationToken stop)
    {
        // A table that all voters store has one partition, whose id is the revision that created the table.
        var voterTables = services.Tables.FullyReplicated.Where(_ => includeVoterTables).Select(table => table.Created);
        foreach (var partition in voterTables.Concat(PartitionsSharedWith(node)))
        {
            if (!await IsDueAsync(node, partition, stop).ConfigureAwait(false))
            {
                continue;
            }

            var result = await CompareAsync(node, partition, isRateLimited: true, stop).ConfigureAwait(false);
            if (!result.IsFinished)
            {
                return;
            }
        }
    }

    /// <summary>Compares a partition with a node now, and records the comparison if it finishes.</summary>
    public async Task<ComparisonResult> CompareAsync(
        string node,
        long partition,
        bool isRateLimited,
        CancellationToken stop
    )
    {
        var startedAt = services.Time.GetTimestamp();
        var setVersion = services.ReplicasOf(partition).Version;
        // A replica's origin is also the id of its disk.
        var disk = services.Local.Open().Origin;
        var clockAtStart = services.Clock.Now;
        var comparison = new ReplicaComparison(services, node, isRateLimited ? services.CompareRateLimit : null)
        {
            // The comparison of a placed partition stops if its owners change: one of the two may no longer own it.
            SetVersion = StorageKeys.IsPlaced(partition) ? setVersion : null,
        };
        var result = await comparison.RunAsync(partition, stop).ConfigureAwait(false);
        if (result.IsFinished)
        {
            _finished[(node, partition)] = new FinishedComparison(
                startedAt,
                services.Time.GetTimestamp(),
                setVersion,
                disk,
                result
            );

            // IsolatedWrites tracks writes that reached no majority, in case their table was already dropped. The other
            // node still had the table when this comparison started, so the writes from before then were in time.
            services.Isolated.ConfirmTableExisted(StorageKeys.TableOf(partition), clockAtStart);
            if (result.Fetched + result.Sent > 0)
            {
                Log.Repaired(logger, node, result.Rows, result.Fetched, result.Sent);
            }

            // A replica that may have lacked writes counts for reads again once it was compared with enough others.
            // This does nothing for a placed partition, which a move refills instead.
            await UpdateCompletenessAsync(partition).ConfigureAwait(false);
        }

        return result;
    }

    /// <summary>Discards the finished comparisons of a table, because this replica has lost its rows.</summary>
    public void Forget(long table)
    {
        foreach (var pair in _finished.Keys.Where(pair => StorageKeys.TableOf(pair.Partition) == table))
        {
            _finished.TryRemove(pair, out _);
        }
    }

    /// <summary>Discards the state of dropped tables and former members.</summary>
    public void Prune()
    {
        foreach (var pair in _finished.Keys.Where(pair => IsNoLongerShared(pair.Node, pair.Partition)))
        {
            _finished.TryRemove(pair, out _);
            _firstQueriedAt.TryRemove(pair.Node, out _);
        }
    }

    /// <summary>Whether a partition's table was dropped, or the other node or this one no longer stores it.</summary>
    private bool IsNoLongerShared(string node, long partition)
    {
        if (services.Tables.IsGone(StorageKeys.TableOf(partition)))
        {
            return true;
        }

        // For a table that all voters store, this node need not be a replica: a learner compares it to get its vote.
        var replicaSet = services.ReplicasOf(partition);
        var isPlacedOnlyElsewhere = replicaSet is { IsPlaced: true, LocalIndex: < 0 };
        return !replicaSet.Nodes.Contains(node) || isPlacedOnlyElsewhere;
    }

    /// <summary>Whether a partition must be compared with a node, judged by their last finished comparison.</summary>
    private async Task<bool> IsDueAsync(string node, long partition, CancellationToken stop)
    {
        if (!_finished.TryGetValue((node, partition), out var last))
        {
            return true;
        }

        // The owners or this node's disk have changed since.
        if (last.SetVersion != services.ReplicasOf(partition).Version || last.Disk != services.Local.Open().Origin)
        {
            return true;
        }

        // A request during the last comparison counts too: that one may already have passed the rows in question.
        var isRequested = last.StartedAt <= _requestedAt.GetValueOrDefault(node);
        if (isRequested || services.Time.GetElapsedTime(last.EndedAt) >= services.Options.CompareEvery)
        {
            return true;
        }

        // One way means that the other replica rejected the rows that it was sent, as on a low disk. Try again.
        if (last.Result.IsOneWay && services.Time.GetElapsedTime(last.EndedAt) >= _retryDelay)
        {
            return true;
        }

        // The result has the other replica's completeness. If that was complete, nothing is left to fetch from it.
        if (last.Result.Completeness == Completeness.Complete)
        {
            return false;
        }

        // If it has been filled since, it may have rows that this one lacks. Every response reports the completeness,
        // in the order Incomplete < Newcomer < Complete, so a ping tells.
        var responses = await services
            .Peers.RequestAllAsync(node, [ReplicaRequest.ForTable(ReplicaRequestKind.Ping, partition)], stop)
            .ConfigureAwait(false);
        return responses is [var response] && response.Completeness > last.Result.Completeness;
    }

    /// <summary>
    /// A finished comparison. It counts only as long as the replica set and this node's disk stay the same.
    /// </summary>
    /// <param name="StartedAt">The timestamp of its start.</param>
    /// <param name="EndedAt">The timestamp of its end.</param>
    /// <param name="SetVersion">
    /// The <see cref="ReplicaSet.Version"/> at its start: a number that rises when the partition's owners change. For a
    /// table that all voters store, it rises when the members change.
    /// </param>
    /// <param name="Disk">The id of this node's disk at its start.</param>
    /// <param name="Result">What it found.</param>
    private sealed record FinishedComparison(
        long StartedAt,
        long EndedAt,
        long SetVersion,
        ulong Disk,
        ComparisonResult Result
    );

    private static partial class Log
    {
        [LoggerMessage(
            1912,
            LogLevel.Information,
            "compared {Rows} rows of a table without a leader with {Node}: fetched {Fetched}, sent {Sent}"
        )]
        public static partial void Repaired(ILogger logger, string node, long rows, long fetched, long sent);

        [LoggerMessage(
            1913,
            LogLevel.Information,
            "the others have filled this node's replica of the leaderless table made at revision {Table}"
        )]
        public static partial void Filled(ILogger logger, long table);
    }
}
