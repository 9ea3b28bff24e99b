using System.Collections.Concurrent;
using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine.Copies;

namespace RaftCluster.Node.Leaderless;

/// <summary>
/// Compares this node's copy with the other holders', by partition: after a start, after a change of the holders,
/// when hints overflow, and once a period.
/// The comparisons that ended under the present members decide how the copy stands.
/// </summary>
internal sealed partial class AntiEntropy(CopyParts parts, ILogger logger)
{
    /// <summary>How long it waits before it offers rows again to a copy that refused them.</summary>
    private static readonly TimeSpan _again = TimeSpan.FromSeconds(10);

    private readonly ConcurrentDictionary<(string Node, long Partition), Pass> _passes = new();
    private readonly ConcurrentDictionary<string, long> _demanded = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<string, long> _met = new(StringComparer.Ordinal);

    /// <summary>Has a node compared with anew.</summary>
    public void Demand(string node) => _demanded[node] = parts.Time.GetTimestamp();

    /// <summary>How long ago a comparison with a node last ended, of the table for which that is longest; else how long this node has tried.</summary>
    public TimeSpan AgeOf(string node) => parts.Time.GetElapsedTime(
        _passes.Where(pass => pass.Key.Node == node).Min(pass => (long?)pass.Value.Ended) ?? _met.GetOrAdd(node, parts.Time.GetTimestamp()));

    /// <summary>Whether this copy has all that a majority had when they heard of the present members: so every write that was acknowledged before.</summary>
    public bool IsSettled(CopyHolders all) => parts.Tables.OfVoters.All(table =>
        parts.Own.Open().Tables.CompletenessOf(table.Created) != Completeness.Incomplete
        && Count(all, table.Created, pass => pass.Result.Completeness != Completeness.Incomplete) >= all.Majority - (all.Own < 0 ? 0 : 1));

    /// <summary>Whether a majority of the other voters have all that this copy had at a moment.</summary>
    public bool HasDelivered(CopyHolders all, long since) => parts.Tables.OfVoters.All(table =>
        Count(all, table.Created, pass => pass.Begun >= since && !pass.Result.IsOneWay) > (all.Nodes.Length - 1) / 2);

    /// <summary>
    /// The partitions that this node holds together with another one. Those that move are left to their move.
    /// </summary>
    public IEnumerable<long> SharedWith(string node)
    {
        var disk = parts.Tables.Placed.Count == 0 ? 0 : parts.Layouts.Settings.Of(node).Disk;
        return parts.Tables.Placed.SelectMany(Partitions.Of).Where(partition =>
            parts.HoldersOf(partition) is { Own: >= 0, Next: 0 } holders
            && holders.Nodes.IndexOf(node) is >= 0 and var at && holders.Disks[at] == disk);
    }

    /// <summary>Makes the comparisons with a node that are due, until one fails.</summary>
    /// <param name="node">The node.</param>
    /// <param name="asVoters">Whether the tables of all voters are compared too.</param>
    /// <param name="stop">Ends it.</param>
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
        var (begun, step) = (parts.Time.GetTimestamp(), parts.HoldersOf(partition).Step);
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

    /// <summary>Gives the copy of a table the completeness that it has earned.</summary>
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

    /// <summary>Has the comparisons of a table count no more, since this copy has lost its rows.</summary>
    public void Forget(long table)
    {
        foreach (var pair in _passes.Keys.Where(pair => CopyKey.TableOf(pair.Partition) == table))
        {
            _passes.TryRemove(pair, out _);
        }
    }

    /// <summary>Drops what it knows of tables and members that are gone.</summary>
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
            // Nobody sends writes to a learner.
            _ when all.Own < 0 => completeness != Completeness.Incomplete || complete >= all.Majority ? Completeness.Newcomer : completeness,
            Completeness.Newcomer when complete >= all.Majority - 1 => Completeness.Complete,
            // Whatever this copy acknowledged was on a majority: one of so many others has it.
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

    /// <summary>A comparison counts only for the id that this disk had at its beginning.</summary>
    private sealed record Pass(long Begun, long Ended, long Step, ulong Disk, Compared Result);

    private static partial class Log
    {
        [LoggerMessage(1912, LogLevel.Information, "compared {Rows} rows of a table without a leader with {Node}: fetched {Fetched}, sent {Sent}")]
        public static partial void Repaired(ILogger logger, string node, long rows, long fetched, long sent);

        [LoggerMessage(1913, LogLevel.Information, "the others have filled this node's replica of the leaderless table made at revision {Table}")]
        public static partial void Filled(ILogger logger, long table);
    }
}
