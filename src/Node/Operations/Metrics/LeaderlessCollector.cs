using RaftCluster.Node.Consensus;
using RaftCluster.Node.Replication.Leaderless;

namespace RaftCluster.Node.Operations.Metrics;

/// <summary>
/// Collects the metrics of tables without a leader: what other replicas lack, repairs, requests and placement. Where
/// there can be no such tables, <c>node</c> is null and all values are 0.
/// </summary>
internal sealed class LeaderlessCollector(LeaderlessNode? node, IClusterStatus consensus, string self) : ICollector
{
    public ValueTask CollectAsync(MetricsWriter writer, CancellationToken cancellation)
    {
        writer.Set(ReplicationSeries.LeaderlessTables, node?.Tables.Leaderless.Count ?? 0);
        writer.Set(ReplicationSeries.LeaderlessIncomplete, node?.IncompleteTables ?? 0);
        writer.Set(ReplicationSeries.LeaderlessTombstones, node?.Sweep.RemainingTombstones ?? 0);
        writer.Set(ReplicationSeries.LeaderlessLostFiles, node?.LostFiles.Length ?? 0);
        var pendingHints = node?.PendingHints;
        var comparisonAges = node?.ComparisonAges.ToDictionary();
        foreach (var peer in consensus.Status.Members.Select(member => member.Member.Id).Where(id => id != self))
        {
            var secondsSinceComparison = comparisonAges?.GetValueOrDefault(peer).TotalSeconds ?? 0;
            writer.Set(ReplicationSeries.LeaderlessCompared, secondsSinceComparison, peer);
            writer.Set(ReplicationSeries.LeaderlessWaiting, pendingHints?.GetValueOrDefault(peer) ?? 0, peer);
        }

        var measures = node?.Metrics ?? new ReplicaMetrics();

        // The spread is the time between the first and the last replica storing a write. Setting the callback starts
        // the timing, so nothing is measured before the first scrape.
        var spread = writer.Histogram(ReplicationSeries.LeaderlessSpread);
        measures.OnWriteReplicated ??= took => spread.Observe(took.TotalSeconds);
        writer.Count(ReplicationSeries.LeaderlessUnreadable, measures.Unreadable.Count);
        writer.Count(ReplicationSeries.LeaderlessForgotten, measures.Forgotten.Count);
        writer.Count(ReplicationSeries.LeaderlessRepairs, measures.ReadRepairs.Count, "read");
        writer.Count(ReplicationSeries.LeaderlessRepairs, measures.HandoffRepairs.Count, "hand-off");
        writer.Count(ReplicationSeries.LeaderlessRepairs, measures.ComparisonRepairs.Count, "comparison");
        writer.Count(ReplicationSeries.LeaderlessRequests, measures.Done.Count, "done");
        writer.Count(ReplicationSeries.LeaderlessRequests, measures.Sloppy.Count, "sloppy");
        writer.Count(ReplicationSeries.LeaderlessRequests, measures.TooFew.Count, "too-few-copies");
        writer.Count(ReplicationSeries.LeaderlessRequests, measures.Unknown.Count, "unknown");
        writer.Count(ReplicationSeries.LeaderlessRequests, measures.Rejected.Count, "refused");
        var (owned, moving, degraded) = node?.Placement.Count() ?? default;
        writer.Set(ReplicationSeries.PlacementPartitions, owned);
        writer.Set(ReplicationSeries.PlacementMoving, moving);
        writer.Set(ReplicationSeries.PlacementDegraded, degraded);
        writer.Set(ReplicationSeries.PlacementHintedRows, node?.HintedRows.RemainingPartitions ?? 0);
        writer.Count(ReplicationSeries.PlacementFilled, measures.Moved.Count);
        writer.Count(ReplicationSeries.PlacementStandIns, measures.StandInWrites.Count);
        return default;
    }
}
