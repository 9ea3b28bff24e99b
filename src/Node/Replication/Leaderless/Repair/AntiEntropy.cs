using System.Collections.Concurrent;
using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Schedules anti-entropy: comparisons of this node's replica with the other replicas, partition by partition, which
/// repair their differences. A comparison is due after a start, after the partition's owners change, when hints
/// overflow, and periodically. The comparisons that finished under the current members also determine this replica's
/// <see cref="Completeness"/>.
/// </summary>
internal sealed partial class AntiEntropy(LeaderlessServices services, ILogger logger)
{
    /// <summary>How long to wait before sending rows again to a replica that rejected them.</summary>
    private static readonly TimeSpan _retryDelay = TimeSpan.FromSeconds(10);

    private readonly ConcurrentDictionary<(string Node, long Partition), FinishedComparison> _finished = new();
    private readonly ConcurrentDictionary<string, long> _requestedAt = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<string, long> _firstQueriedAt = new(StringComparer.Ordinal);

    /// <summary>Makes all comparisons with a node due again.</summary>
    public void RequestComparison(string node) => _requestedAt[node] = services.Time.GetTimestamp();

    /// <summary>
    /// The time since this replica was last fully compared with a node: the age of the oldest of the partitions' last
    /// comparisons. If none has finished, it is the time since the first call for that node.
    /// </summary>
    public TimeSpan AgeOf(string node) =>
        services.Time.GetElapsedTime(
            _finished.Where(finished => finished.Key.Node == node).Min(finished => (long?)finished.Value.EndedAt)
                ?? _firstQueriedAt.GetOrAdd(node, services.Time.GetTimestamp())
        );

    /// <summary>
    /// Whether this replica has compared itself with a majority under the current members, and so has every write that
    /// was acknowledged before they changed.
    /// </summary>
    public bool IsCaughtUp(ReplicaNodes members)
    {
        // A voter is itself part of the majority.
        var othersNeeded = members.Majority - (members.LocalIndex < 0 ? 0 : 1);
        return services.Tables.FullyReplicated.All(table =>
            services.Local.Open().Tables.CompletenessOf(table.Created) != Completeness.Incomplete
            && CountCompared(members, table.Created, WasWithUsableReplica) >= othersNeeded
        );

        static bool WasWithUsableReplica(FinishedComparison finished) =>
            finished.Result.Completeness != Completeness.Incomplete;
    }

    /// <summary>
    /// Whether a majority of the other voters have everything that this replica had at the timestamp
    /// <paramref name="since"/>.
    /// </summary>
    public bool HasDelivered(ReplicaNodes members, long since) =>
        services.Tables.FullyReplicated.All(table =>
            CountCompared(members, table.Created, finished => finished.StartedAt >= since && !finished.Result.IsOneWay)
            > (members.Nodes.Length - 1) / 2
        );

    /// <summary>
    /// The placed partitions that both this node and another one own. Moving partitions are left out: their move copies
    /// the rows.
    /// </summary>
    public IEnumerable<long> PartitionsSharedWith(string node)
    {
        var disk = services.Tables.Placed.Count == 0 ? 0 : services.Layouts.Settings.Of(node).Disk;
        return services
            .Tables.Placed.SelectMany(Partitions.Of)
            .Where(partition =>
                // The other node must still have the disk that the layout names.
                services.ReplicasOf(partition)
                    is { LocalIndex: >= 0, Next: 0 } replicaSet
                && replicaSet.Nodes.IndexOf(node) is >= 0 and var at
                && replicaSet.Disks[at] == disk
            );
    }

    /// <summary>Runs the due comparisons with a node, until one fails.</summary>
    /// <param name="node">The node.</param>
    /// <param name="includeVoterTables">Whether the tables that all voters store are compared too.</param>
    /// <param name="stop">Cancels the comparisons.</param>
    public async Task CompareDueAsync(string node, bool includeVoterTables, CancellationToken stop)
    {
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
        var disk = services.Local.Open().Origin;
        var time = services.Clock.Now;
        var comparison = new ReplicaComparison(services, node, isRateLimited ? services.CompareRateLimit : null)
        {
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
            // The other node still had the table, so this node's earlier writes without a majority preceded any drop.
            services.Isolated.ConfirmTableExisted(StorageKeys.TableOf(partition), time);
            if (result.Fetched + result.Sent > 0)
            {
                Log.Repaired(logger, node, result.Rows, result.Fetched, result.Sent);
            }

            await UpdateCompletenessAsync(partition).ConfigureAwait(false);
        }

        return result;
    }

    /// <summary>Updates the completeness of this node's replica of a table from the finished comparisons.</summary>
    public async Task UpdateCompletenessAsync(long table)
    {
        var replica = services.Local.Open();
        if (replica.Tables.States.TryGetValue(table, out var before) && ComputeCompleteness(table, before) != before)
        {
            await replica
                .ChangeTablesAsync(tables =>
                    tables.States.TryGetValue(table, out var now)
                        ? tables.With(table, ComputeCompleteness(table, now))
                        : tables
                )
                .ConfigureAwait(false);
            if (before == Completeness.Incomplete)
            {
                Log.Filled(logger, table);
            }
        }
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

        var replicaSet = services.ReplicasOf(partition);
        return !replicaSet.Nodes.Contains(node) || replicaSet is { IsPlaced: true, LocalIndex: < 0 };
    }

    /// <summary>
    /// Computes a table's completeness from its current one, and from how many complete replicas this one has been
    /// compared with.
    /// </summary>
    private Completeness ComputeCompleteness(long table, Completeness completeness)
    {
        if (services.Abandoned.Blocks(table))
        {
            return completeness;
        }

        var members = services.Gossip.Membership;
        var completeReplicas = CountCompared(
            members,
            table,
            finished => finished.Result.Completeness == Completeness.Complete
        );
        if (members.LocalIndex < 0)
        {
            // Learners receive no writes, so they are at best newcomers.
            var isFilled = completeness != Completeness.Incomplete || completeReplicas >= members.Majority;
            return isFilled ? Completeness.Newcomer : completeness;
        }

        return completeness switch
        {
            // A newcomer is complete once it has compared itself with enough complete replicas to form a majority
            // together with them.
            Completeness.Newcomer when completeReplicas >= members.Majority - 1 => Completeness.Complete,
            // A write that a majority acknowledged is missing on at most (voters - majority) replicas. So comparing
            // with more complete replicas than that finds it. With 3 voters that takes both others, and with 5 it takes
            // 3.
            Completeness.Incomplete when completeReplicas > members.Nodes.Length - members.Majority =>
                Completeness.Complete,
            _ => completeness,
        };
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

        // A comparison was requested since, or the period has passed.
        if (
            last.StartedAt <= _requestedAt.GetValueOrDefault(node)
            || services.Time.GetElapsedTime(last.EndedAt) >= services.Options.CompareEvery
        )
        {
            return true;
        }

        // The other replica rejected rows, and may accept them by now.
        if (last.Result.IsOneWay && services.Time.GetElapsedTime(last.EndedAt) >= _retryDelay)
        {
            return true;
        }

        if (last.Result.Completeness == Completeness.Complete)
        {
            return false;
        }

        // The other replica was not complete. If it has been filled since, it may have rows that this one lacks.
        var responses = await services
            .Peers.RequestAllAsync(node, [ReplicaRequest.ForTable(ReplicaRequestKind.Ping, partition)], stop)
            .ConfigureAwait(false);
        return responses is [var response] && response.Completeness > last.Result.Completeness;
    }

    /// <summary>
    /// Counts the other voters with which this disk has compared a table under the current members, with a result that
    /// satisfies <paramref name="counts"/>.
    /// </summary>
    private int CountCompared(ReplicaNodes members, long table, Func<FinishedComparison, bool> counts) =>
        members.Others.Count(node =>
            _finished.TryGetValue((node, table), out var finished)
            && finished.SetVersion == members.Configuration
            && finished.Disk == services.Local.Open().Origin
            && counts(finished)
        );

    /// <summary>
    /// A finished comparison. It counts only as long as this disk has the id that it had at the start.
    /// </summary>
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
