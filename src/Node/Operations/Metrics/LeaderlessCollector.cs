using RaftCluster.Node.Consensus;
using RaftCluster.Node.Replication.Leaderless;

namespace RaftCluster.Node.Operations.Metrics;

/// <summary>
/// Collects the metrics of tables without a leader: what other replicas lack, repairs, requests and placement.
/// </summary>
internal sealed class LeaderlessCollector(LeaderlessNode? node, IClusterStatus consensus, string self) : ICollector
{
    /// <inheritdoc/>
    public ValueTask CollectAsync(MetricsWriter writer, CancellationToken cancellation)
    {
        writer.Set(Series.LeaderlessTables, node?.Tables.Leaderless.Count ?? 0);
        writer.Set(Series.LeaderlessIncomplete, node?.IncompleteTables ?? 0);
        writer.Set(Series.LeaderlessTombstones, node?.Sweep.RemainingTombstones ?? 0);
        writer.Set(Series.LeaderlessLostFiles, node?.LostFiles.Length ?? 0);
        var waiting = node?.PendingHints;
        var compared = node?.ComparisonAges.ToDictionary();
        foreach (var peer in consensus.Status.Members.Select(member => member.Member.Id).Where(id => id != self))
        {
            writer.Set(Series.LeaderlessCompared, compared?.GetValueOrDefault(peer).TotalSeconds ?? 0, peer);
            writer.Set(Series.LeaderlessWaiting, waiting?.GetValueOrDefault(peer) ?? 0, peer);
        }

        var measures = node?.Metrics ?? new ReplicaMetrics();
        // Writes are timed only from the first scrape on, because nobody would see the result before.
        var spread = writer.Histogram(Series.LeaderlessSpread);
        measures.OnWriteReplicated ??= took => spread.Observe(took.TotalSeconds);
        writer.Count(Series.LeaderlessUnreadable, measures.Unreadable.Count);
        writer.Count(Series.LeaderlessForgotten, measures.Forgotten.Count);
        writer.Count(Series.LeaderlessRepairs, measures.ReadRepairs.Count, "read");
        writer.Count(Series.LeaderlessRepairs, measures.HandoffRepairs.Count, "hand-off");
        writer.Count(Series.LeaderlessRepairs, measures.ComparisonRepairs.Count, "comparison");
        writer.Count(Series.LeaderlessRequests, measures.Done.Count, "done");
        writer.Count(Series.LeaderlessRequests, measures.Sloppy.Count, "sloppy");
        writer.Count(Series.LeaderlessRequests, measures.TooFew.Count, "too-few-copies");
        writer.Count(Series.LeaderlessRequests, measures.Unknown.Count, "unknown");
        writer.Count(Series.LeaderlessRequests, measures.Rejected.Count, "refused");
        var (held, moving, degraded) = node?.Placement.Count() ?? default;
        writer.Set(Series.PlacementPartitions, held);
        writer.Set(Series.PlacementMoving, moving);
        writer.Set(Series.PlacementDegraded, degraded);
        writer.Set(Series.PlacementHintedRows, node?.HintedRows.RemainingPartitions ?? 0);
        writer.Count(Series.PlacementFilled, measures.Moved.Count);
        writer.Count(Series.PlacementStandIns, measures.StandInWrites.Count);
        return default;
    }
}
