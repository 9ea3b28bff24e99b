using System.Collections.Concurrent;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Copies a learner's rows to the voters, for the tables without a leader that all voters store. It runs after each
/// start and each change of the members, in a job that <c>ReplicaMaintenance</c> starts for each voter.
/// </summary>
/// <remarks>
/// For example, voter C is cut off, acknowledges a write with w=1, and meanwhile loses its vote. Reads now go only to
/// the voters, so that write is invisible until C has delivered it.
/// </remarks>
internal sealed class LearnerDelivery(LeaderlessServices services)
{
    /// <summary>How long to wait before sending rows again to a replica that rejected them.</summary>
    private static readonly TimeSpan _retryDelay = TimeSpan.FromSeconds(10);

    /// <summary>
    /// For each voter and table, the configuration of members (its index in the Raft log) under which the last delivery
    /// finished.
    /// </summary>
    private readonly ConcurrentDictionary<(string Node, long Table), long> _deliveredInConfiguration = new();

    /// <summary>
    /// For each voter, the <see cref="JobInputs"/> with which all deliveries to it were last found finished. They are a
    /// snapshot of what can make a delivery due, such as the members and the table definitions.
    /// </summary>
    private readonly ConcurrentDictionary<string, JobInputs> _finishedWith = new(StringComparer.Ordinal);

    /// <summary>
    /// Whether this node is a learner (it has no index among the voters) whose rows a majority of the voters may lack.
    /// </summary>
    public bool IsPending(ReplicaNodes members) =>
        members.LocalIndex < 0
        && services.Tables.FullyReplicated.Any(table =>
            members.Nodes.Count(node => IsDone(members, node, table.Created)) < members.Majority
        );

    public async Task RunDueAsync(string node, CancellationToken stop)
    {
        // If nothing has changed since all deliveries were finished, the tables need not be checked again.
        var inputs = services.ReadJobInputs();
        if (inputs == _finishedWith.GetValueOrDefault(node))
        {
            return;
        }

        var members = services.Gossip.Membership;
        foreach (var table in services.Tables.FullyReplicated.Where(table => !IsDone(members, node, table.Created)))
        {
            var comparison = new ReplicaComparison(services, node, services.CompareRateLimit)
            {
                // A learner only delivers its rows, and needs none of the voter's.
                FetchesUnknownRows = false,
            };
            var result = await comparison.RunAsync(table.Created, stop);
            if (result is not { IsFinished: true, IsOneWay: false })
            {
                // A one-way result means that the voter rejected rows, as on a low disk. Pause before the next attempt.
                await Task.Delay(result.IsOneWay ? _retryDelay : TimeSpan.Zero, services.Time, stop);
                return;
            }

            _deliveredInConfiguration[(node, table.Created)] = members.Configuration;
        }

        _finishedWith[node] = inputs;
    }

    public void Prune()
    {
        foreach (var gone in _deliveredInConfiguration.Keys.Where(done => services.Tables.IsGone(done.Table)))
        {
            _deliveredInConfiguration.TryRemove(gone, out _);
        }
    }

    private bool IsDone(ReplicaNodes members, string node, long table) =>
        _deliveredInConfiguration.TryGetValue((node, table), out var configuration)
        && configuration == members.Configuration;
}
