using RaftCluster.Node.Operations.Metrics;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Api;

/// <summary>Counts the conflicts of shared tables and of tables without a leader together.</summary>
internal sealed class ConflictsCollector(NodeServices node) : ICollector
{
    public ValueTask CollectAsync(MetricsWriter writer, CancellationToken cancellation)
    {
        var shared = node.Store.Conflicts;
        foreach (var name in ConflictRules.Names)
        {
            _ = ConflictRules.TryParse(name, out var rule);
            writer.Count(
                StorageSeries.ConflictsFound,
                shared.FoundSinceOpen(rule) + (node.Leaderless?.FoundConflicts(rule) ?? 0),
                name
            );
        }

        writer.Set(StorageSeries.ConflictsOpen, shared.Open + (node.Leaderless?.OpenConflicts ?? 0));
        writer.Set(StorageSeries.ConflictsLost, shared.Lost.Values.Sum());
        return default;
    }
}
