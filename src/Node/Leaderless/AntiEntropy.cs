using System.Collections.Concurrent;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Leaderless;

/// <summary>
/// Compares this node's copy with each other voter's: after a start, after a change of the members, when hints overflow, and once a period.
/// The comparisons that ended under the present members decide how the copy stands.
/// </summary>
internal sealed partial class AntiEntropy(CopyParts parts, ILogger logger)
{
    /// <summary>How long it waits before it offers rows again to a copy that refused them.</summary>
    private static readonly TimeSpan _again = TimeSpan.FromSeconds(10);

    private readonly ConcurrentDictionary<(string Node, long Table), Pass> _passes = new();
    private readonly ConcurrentDictionary<string, long> _demanded = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<string, long> _met = new(StringComparer.Ordinal);

    /// <summary>Has a node compared with anew.</summary>
    public void Demand(string node) => _demanded[node] = parts.Time.GetTimestamp();

    /// <summary>How long ago a comparison with a node last ended, of the table for which that is longest; else how long this node has tried.</summary>
    public TimeSpan AgeOf(string node) => parts.Time.GetElapsedTime(
        _passes.Where(pass => pass.Key.Node == node).Min(pass => (long?)pass.Value.Ended) ?? _met.GetOrAdd(node, parts.Time.GetTimestamp()));

    /// <summary>Whether this copy has all that a majority had when they heard of the present members: so every write that was acknowledged before.</summary>
    public bool IsSettled(CopyHolders all) => parts.Tables.Leaderless.All(table =>
        parts.Own.Open().Tables.CompletenessOf(table.Created) != Completeness.Incomplete
        && Count(all, table.Created, pass => pass.Result.Completeness != Completeness.Incomplete) >= all.Majority - (all.Own < 0 ? 0 : 1));

    /// <summary>Whether a majority of the other voters have all that this copy had at a moment.</summary>
    public bool HasDelivered(CopyHolders all, long since) => parts.Tables.Leaderless.All(table =>
        Count(all, table.Created, pass => pass.Begun >= since && !pass.Result.IsOneWay) > (all.Nodes.Length - 1) / 2);

    /// <summary>Makes the comparisons with a node that are due, until one fails.</summary>
    public async Task CompareDueAsync(string node, CancellationToken stop)
    {
        foreach (var table in parts.Tables.Leaderless)
        {
            if (await IsDueAsync(node, table.Created, stop).ConfigureAwait(false)
                && !(await CompareAsync(node, table.Created, isPaced: true, stop).ConfigureAwait(false)).IsWhole)
            {
                return;
            }
        }
    }

    /// <summary>Compares a table with a node now.</summary>
    public async Task<Compared> CompareAsync(string node, long table, bool isPaced, CancellationToken stop)
    {
        var (begun, configuration) = (parts.Time.GetTimestamp(), parts.Gossip.Holders.Configuration);
        var result = await new CopyComparison(parts, node, isPaced).RunAsync(table, stop).ConfigureAwait(false);
        if (result.IsWhole)
        {
            _passes[(node, table)] = new Pass(begun, parts.Time.GetTimestamp(), configuration, result);
            if (result.Fetched + result.Sent > 0)
            {
                Log.Repaired(logger, node, result.Rows, result.Fetched, result.Sent);
            }

            await JudgeAsync(table).ConfigureAwait(false);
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

    /// <summary>Drops what it knows of tables and members that are gone.</summary>
    public void Prune(CopyHolders all)
    {
        foreach (var pair in _passes.Keys.Where(pair => parts.Tables.IsGone(pair.Table) || !all.Nodes.Contains(pair.Node)))
        {
            _passes.TryRemove(pair, out _);
            _met.TryRemove(pair.Node, out _);
        }
    }

    private Completeness Earned(long table, Completeness completeness)
    {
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

    private async Task<bool> IsDueAsync(string node, long table, CancellationToken stop) =>
        !_passes.TryGetValue((node, table), out var last)
        || last.Configuration != parts.Gossip.Holders.Configuration
        || last.Begun <= _demanded.GetValueOrDefault(node)
        || parts.Time.GetElapsedTime(last.Ended) >= parts.Options.CompareEvery
        || (last.Result.IsOneWay && parts.Time.GetElapsedTime(last.Ended) >= _again)
        || (last.Result.Completeness != Completeness.Complete
            && await parts.Peers.AskAllAsync(node, [CopyRequest.About(CopyQuestion.Ping, table)], stop).ConfigureAwait(false) is [var answer]
            && answer.Completeness > last.Result.Completeness);

    private int Count(CopyHolders all, long table, Func<Pass, bool> counts) =>
        all.Others.Count(node => _passes.TryGetValue((node, table), out var pass) && pass.Configuration == all.Configuration && counts(pass));

    private sealed record Pass(long Begun, long Ended, long Configuration, Compared Result);

    private static partial class Log
    {
        [LoggerMessage(1912, LogLevel.Information, "compared {Rows} rows of a table without a leader with {Node}: fetched {Fetched}, sent {Sent}")]
        public static partial void Repaired(ILogger logger, string node, long rows, long fetched, long sent);

        [LoggerMessage(1913, LogLevel.Information, "the others have filled this node's copy of the leaderless table made at revision {Table}")]
        public static partial void Filled(ILogger logger, long table);
    }
}
