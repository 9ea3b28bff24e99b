using RaftCluster.Node.Consensus;
using RaftCluster.Node.Operations.Metrics;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Collects the metrics of tables without a leader: what other replicas lack, repairs, requests and placement. Where
/// there can be no such tables, <c>node</c> is null and all values are 0.
/// </summary>
internal sealed class LeaderlessCollector(LeaderlessNode? node, IClusterStatus consensus, string self) : ICollector
{
    public ValueTask CollectAsync(MetricsWriter writer, CancellationToken cancellation)
    {
        writer.Set(LeaderlessSeries.Tables, node?.Tables.Leaderless.Count ?? 0);
        writer.Set(LeaderlessSeries.LeaderlessIncomplete, node?.IncompleteTables ?? 0);
        writer.Set(LeaderlessSeries.LeaderlessTombstones, node?.Sweep.RemainingTombstones ?? 0);
        writer.Set(LeaderlessSeries.LeaderlessLostFiles, node?.LostFiles.Length ?? 0);
        var pendingHints = node?.PendingHints;
        var comparisonAges = node?.ComparisonAges.ToDictionary();
        foreach (var peer in consensus.Status.Members.Select(member => member.Member.Id).Where(id => id != self))
        {
            var secondsSinceComparison = comparisonAges?.GetValueOrDefault(peer).TotalSeconds ?? 0;
            writer.Set(LeaderlessSeries.LeaderlessCompared, secondsSinceComparison, peer);
            writer.Set(LeaderlessSeries.LeaderlessWaiting, pendingHints?.GetValueOrDefault(peer) ?? 0, peer);
        }

        var measures = node?.Metrics ?? new ReplicaMetrics();

        // The spread is the time between the first and the last replica storing a write. Setting the callback starts
        // the timing, so nothing is measured before the first scrape.
        var spread = writer.Histogram(LeaderlessSeries.LeaderlessSpread);
        measures.OnWriteReplicated ??= took => spread.Observe(took.TotalSeconds);
        writer.Count(LeaderlessSeries.LeaderlessUnreadable, measures.Unreadable.Count);
        writer.Count(LeaderlessSeries.LeaderlessForgotten, measures.Forgotten.Count);
        writer.Count(LeaderlessSeries.LeaderlessRepairs, measures.ReadRepairs.Count, "read");
        writer.Count(LeaderlessSeries.LeaderlessRepairs, measures.HandoffRepairs.Count, "hand-off");
        writer.Count(LeaderlessSeries.LeaderlessRepairs, measures.ComparisonRepairs.Count, "comparison");
        writer.Count(LeaderlessSeries.LeaderlessRequests, measures.Done.Count, "done");
        writer.Count(LeaderlessSeries.LeaderlessRequests, measures.Sloppy.Count, "sloppy");
        writer.Count(LeaderlessSeries.LeaderlessRequests, measures.TooFew.Count, "too-few-copies");
        writer.Count(LeaderlessSeries.LeaderlessRequests, measures.Unknown.Count, "unknown");
        writer.Count(LeaderlessSeries.LeaderlessRequests, measures.Rejected.Count, "refused");
        var (owned, moving, degraded) = node?.Placement.Count() ?? default;
        writer.Set(LeaderlessSeries.PlacementPartitions, owned);
        writer.Set(LeaderlessSeries.PlacementMoving, moving);
        writer.Set(LeaderlessSeries.PlacementDegraded, degraded);
        writer.Set(LeaderlessSeries.PlacementHintedRows, node?.HintedRows.RemainingPartitions ?? 0);
        writer.Count(LeaderlessSeries.PlacementFilled, measures.Moved.Count);
        writer.Count(LeaderlessSeries.PlacementStandIns, measures.StandInWrites.Count);
        return default;
    }
}
