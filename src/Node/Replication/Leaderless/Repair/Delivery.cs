using System.Collections.Concurrent;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Sends a learner's rows to the voters, after each start and each change of the members. A voter that lost its vote
/// while it was unreachable may have the only copy of an acknowledged write.
/// </summary>
internal sealed class Delivery(CopyParts parts)
{
    /// <summary>How long to wait before sending rows again to a replica that rejected them.</summary>
    private static readonly TimeSpan _again = TimeSpan.FromSeconds(10);

    private readonly ConcurrentDictionary<(string Node, long Table), long> _doneUnder = new();

    /// <summary>Whether this node is a learner whose rows a majority of the voters may lack.</summary>
    public bool IsOwed(CopyHolders all) => all.Own < 0 && parts.Tables.OfVoters.Any(table =>
        all.Nodes.Count(node => IsDone(all, node, table.Created)) < all.Majority);

    /// <summary>Runs the due deliveries to a voter, until one fails.</summary>
    public async Task RunDueAsync(string node, CancellationToken stop)
    {
        var all = parts.Gossip.Holders;
        foreach (var table in parts.Tables.OfVoters.Where(table => !IsDone(all, node, table.Created)))
        {
            var comparison = new CopyComparison(parts, node, parts.ComparePace) { Fetches = false };
            var result = await comparison.RunAsync(table.Created, stop).ConfigureAwait(false);
            if (result is not { IsWhole: true, IsOneWay: false })
            {
                await Task.Delay(result.IsOneWay ? _again : TimeSpan.Zero, parts.Time, stop).ConfigureAwait(false);
                return;
            }

            _doneUnder[(node, table.Created)] = all.Configuration;
        }
    }

    /// <summary>Forgets the deliveries of dropped tables.</summary>
    public void Prune()
    {
        foreach (var gone in _doneUnder.Keys.Where(done => parts.Tables.IsGone(done.Table)))
        {
            _doneUnder.TryRemove(gone, out _);
        }
    }

    private bool IsDone(CopyHolders all, string node, long table) =>
        _doneUnder.TryGetValue((node, table), out var configuration) && configuration == all.Configuration;
}
