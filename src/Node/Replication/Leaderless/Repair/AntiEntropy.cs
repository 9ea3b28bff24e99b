using System.Collections.Concurrent;
using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine.Copies;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Schedules anti-entropy: comparisons of this node's replica with the other replicas, partition by partition, which
/// repair their differences. A comparison is due after a start, after the partition's owners change, when hints
/// overflow, and periodically. The comparisons that finished under the current members also determine this replica's
/// <see cref="Completeness"/>.
/// </summary>
internal sealed partial class AntiEntropy(CopyParts parts, ILogger logger)
{
    /// <summary>How long to wait before sending rows again to a replica that rejected them.</summary>
    private static readonly TimeSpan _again = TimeSpan.FromSeconds(10);

    private readonly ConcurrentDictionary<(string Node, long Partition), Pass> _passes = new();
    private readonly ConcurrentDictionary<string, long> _demanded = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<string, long> _met = new(StringComparer.Ordinal);

    /// <summary>Makes all comparisons with a node due again.</summary>
    public void Demand(string node) => _demanded[node] = parts.Time.GetTimestamp();

    /// <summary>
    /// The time since the least recent of the last comparisons with a node finished. If none has, the time since this
    /// was first queried.
    /// </summary>
    public TimeSpan AgeOf(string node) => parts.Time.GetElapsedTime(
        _passes.Where(pass => pass.Key.Node == node).Min(pass => (long?)pass.Value.Ended) ?? _met.GetOrAdd(node, parts.Time.GetTimestamp()));

    /// <summary>
    /// Whether this replica has compared itself with a majority under the current members, and so has every write that
    /// was acknowledged before they changed.
    /// </summary>
    public bool IsSettled(CopyHolders all) => parts.Tables.OfVoters.All(table =>
        parts.Own.Open().Tables.CompletenessOf(table.Created) != Completeness.Incomplete
        && Count(all, table.Created, pass => pass.Result.Completeness != Completeness.Incomplete) >= all.Majority - (all.Own < 0 ? 0 : 1));

    /// <summary>
    /// Whether a majority of the other voters have everything that this replica had at the timestamp
    /// <paramref name="since"/>.
    /// </summary>
    public bool HasDelivered(CopyHolders all, long since) => parts.Tables.OfVoters.All(table =>
        Count(all, table.Created, pass => pass.Begun >= since && !pass.Result.IsOneWay) > (all.Nodes.Length - 1) / 2);

    /// <summary>
    /// The placed partitions that both this node and another one own. Moving partitions are left out: their move copies
    /// the rows.
    /// </summary>
    public IEnumerable<long> SharedWith(string node)
    {
        var disk = parts.Tables.Placed.Count == 0 ? 0 : parts.Layouts.Settings.Of(node).Disk;
        return parts.Tables.Placed.SelectMany(Partitions.Of).Where(partition =>
            parts.HoldersOf(partition) is { Own: >= 0, Next: 0 } holders
            && holders.Nodes.IndexOf(node) is >= 0 and var at && holders.Disks[at] == disk);
    }

    /// <summary>Runs the due comparisons with a node, until one fails.</summary>
    /// <param name="node">The node.</param>
    /// <param name="asVoters">Whether the tables that all voters store are compared too.</param>
    /// <param name="stop">Cancels the comparisons.</param>
    public async Task CompareDueAsync(string node, bool asVoters, CancellationToken stop)
    {
        foreach (var partition in parts.Tables.OfVoters.Where(_ => asVoters).Select(table => table.Created).Concat(
            SharedWith(node)))
        {
            if (await IsDueAsync(node, partition, stop).ConfigureAwait(false)
                && !(await CompareAsync(node, partition, isPaced: true, stop).ConfigureAwait(false)).IsWhole)
            {
                return;
            }
        }
    }

    /// <summary>Compares a partition with a node now.</summary>
    public async Task<Compared> CompareAsync(string node, long partition, bool isPaced, CancellationToken stop)
    {
        var begun = parts.Time.GetTimestamp();
var step = parts.HoldersOf(partition).Step;
        var disk = parts.Own.Open().Origin;
        var time = parts.Clock.Now;
        var comparison = new CopyComparison(parts, node, isPaced ? parts.ComparePace : null)
        {
            Step = CopyKey.IsPlaced(partition) ? step : null,
        };
        var result = await comparison.RunAsync(partition, stop).ConfigureAwait(false);
        if (result.IsWhole)
        {
            _passes[(node, partition)] = new Pass(begun, parts.Time.GetTimestamp(), step, disk, result);
            parts.Isolated.Confirm(CopyKey.TableOf(partition), time);
            if (result.Fetched + result.Sent > 0)
            {
                Log.Repaired(logger, node, result.Rows, result.Fetched, result.Sent);
            }

            await JudgeAsync(partition).ConfigureAwait(false);
        }

        return result;
    }

    /// <summary>Updates the completeness of this node's replica of a table from the finished comparisons.</summary>
    public async Task JudgeAsync(long table)
    {
        var copy = parts.Own.Open();
        if (copy.Tables.States.TryGetValue(table, out var before) && Earned(table, before) != before)
        {
            await copy.ChangeAsync(kept => kept.States.TryGetValue(table, out var now) ? kept.With(table, Earned(table, now)) : kept).ConfigureAwait(false);
            if (before == Completeness.Incomplete)
            {
                Log.Filled(logger, table);
            }
        }
    }

    /// <summary>Discards the finished comparisons of a table, because this replica has lost its rows.</summary>
    public void Forget(long table)
    {
        foreach (var pair in _passes.Keys.Where(pair => CopyKey.TableOf(pair.Partition) == table))
        {
            _passes.TryRemove(pair, out _);
        }
    }

    /// <summary>Discards the state of dropped tables and former members.</summary>
    public void Prune()
    {
        foreach (var pair in _passes.Keys.Where(pair => parts.Tables.IsGone(CopyKey.TableOf(pair.Partition))
            || (parts.HoldersOf(pair.Partition) is var holders
                && (!holders.Nodes.Contains(pair.Node) || holders is { IsPlaced: true, Own: < 0 }))))
        {
            _passes.TryRemove(pair, out _);
            _met.TryRemove(pair.Node, out _);
        }
    }

    private Completeness Earned(long table, Completeness completeness)
    {
        if (parts.GivenUp.Blocks(table))
        {
            return completeness;
        }

        var all = parts.Gossip.Holders;
        var complete = Count(all, table, pass => pass.Result.Completeness == Completeness.Complete);
        return completeness switch
        {
            // Learners receive no writes, so they are at best newcomers.
            _ when all.Own < 0 => completeness != Completeness.Incomplete || complete >= all.Majority ? Completeness.Newcomer : completeness,
            Completeness.Newcomer when complete >= all.Majority - 1 => Completeness.Complete,
            // Every write that this replica acknowledged was on a majority, so one of this many others has it.
            Completeness.Incomplete when complete > all.Nodes.Length - all.Majority => Completeness.Complete,
            _ => completeness,
        };
    }

    private async Task<bool> IsDueAsync(string node, long partition, CancellationToken stop) =>
        !_passes.TryGetValue((node, partition), out var last)
        || last.Step != parts.HoldersOf(partition).Step
        || last.Disk != parts.Own.Open().Origin
        || last.Begun <= _demanded.GetValueOrDefault(node)
        || parts.Time.GetElapsedTime(last.Ended) >= parts.Options.CompareEvery
        || (last.Result.IsOneWay && parts.Time.GetElapsedTime(last.Ended) >= _again)
        || (last.Result.Completeness != Completeness.Complete
            && await parts.Peers.AskAllAsync(node, [CopyRequest.About(CopyQuestion.Ping, partition)], stop)
                .ConfigureAwait(false) is [var answer]
            && answer.Completeness > last.Result.Completeness);

    private int Count(CopyHolders all, long table, Func<Pass, bool> counts) =>
        all.Others.Count(
            node => _passes.TryGetValue((node, table), out var pass) && pass.Step == all.Configuration
                && pass.Disk == parts.Own.Open().Origin && counts(pass));

    /// <summary>
    /// A finished comparison. It counts only as long as this disk has the id that it had at the start.
    /// </summary>
    private sealed record Pass(long Begun, long Ended, long Step, ulong Disk, Compared Result);

    private static partial class Log
    {
        [LoggerMessage(1912, LogLevel.Information, "compared {Rows} rows of a table without a leader with {Node}: fetched {Fetched}, sent {Sent}")]
        public static partial void Repaired(ILogger logger, string node, long rows, long fetched, long sent);

        [LoggerMessage(1913, LogLevel.Information, "the others have filled this node's replica of the leaderless table made at revision {Table}")]
        public static partial void Filled(ILogger logger, long table);
    }
}
