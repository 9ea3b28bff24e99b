using RaftCluster.Node.Consensus;
using RaftCluster.Node.Replication.Leaderless;

namespace RaftCluster.Node.Operations.Metrics;

/// <summary>
/// Collects the metrics of tables without a leader: what other replicas lack, repairs, requests and placement.
/// </summary>
internal sealed class LeaderlessCollector(LeaderlessNode? node, IClusterStatus consensus, string self) : ICollector
{
    /// <inheritdoc/>
    public ValueTask CollectAsync(Sheet sheet, CancellationToken cancellation)
    {
        sheet.Set(Series.LeaderlessTables, node?.Tables.Leaderless.Count ?? 0);
        sheet.Set(Series.LeaderlessIncomplete, node?.Incomplete ?? 0);
        sheet.Set(Series.LeaderlessTombstones, node?.Sweep.Kept ?? 0);
        sheet.Set(Series.LeaderlessLostFiles, node?.LostFiles.Length ?? 0);
        var waiting = node?.Waiting;
var compared = node?.Compared.ToDictionary();
        foreach (var peer in consensus.Status.Members.Select(member => member.Member.Id).Where(id => id != self))
        {
            sheet.Set(Series.LeaderlessCompared, compared?.GetValueOrDefault(peer).TotalSeconds ?? 0, peer);
            sheet.Set(Series.LeaderlessWaiting, waiting?.GetValueOrDefault(peer) ?? 0, peer);
        }

        var measures = node?.Measures ?? new CopyMeasures();
        // Writes are timed only from the first scrape on, because nobody would see the result before.
        var spread = sheet.Histogram(Series.LeaderlessSpread);
        measures.Spread ??= took => spread.Observe(took.TotalSeconds);
        sheet.Count(Series.LeaderlessUnreadable, measures.Unreadable.Count);
        sheet.Count(Series.LeaderlessForgotten, measures.Forgotten.Count);
        sheet.Count(Series.LeaderlessRepairs, measures.ByReads.Count, "read");
        sheet.Count(Series.LeaderlessRepairs, measures.ByHandOff.Count, "hand-off");
        sheet.Count(Series.LeaderlessRepairs, measures.ByComparison.Count, "comparison");
        sheet.Count(Series.LeaderlessRequests, measures.Done.Count, "done");
        sheet.Count(Series.LeaderlessRequests, measures.Sloppy.Count, "sloppy");
        sheet.Count(Series.LeaderlessRequests, measures.TooFew.Count, "too-few-copies");
        sheet.Count(Series.LeaderlessRequests, measures.Unknown.Count, "unknown");
        sheet.Count(Series.LeaderlessRequests, measures.Refused.Count, "refused");
        var (held, moving, degraded) = node?.Placement.Count() ?? default;
        sheet.Set(Series.PlacementPartitions, held);
        sheet.Set(Series.PlacementMoving, moving);
        sheet.Set(Series.PlacementDegraded, degraded);
        sheet.Set(Series.PlacementStrays, node?.Strays.Left ?? 0);
        sheet.Count(Series.PlacementFilled, measures.Moved.Count);
        sheet.Count(Series.PlacementStandIns, measures.StoodIn.Count);
        return default;
    }
}
