using RaftCluster.Node.Leaderless;

namespace RaftCluster.Node.Metrics;

/// <summary>Tables without a leader: what the other copies lack, and what was repaired.</summary>
internal sealed class LeaderlessCollector(LeaderlessNode? node) : ICollector
{
    /// <inheritdoc/>
    public ValueTask CollectAsync(Sheet sheet, CancellationToken cancellation)
    {
        sheet.Set(Series.LeaderlessTables, node?.Tables.Leaderless.Count ?? 0);
        sheet.Set(Series.LeaderlessIncomplete, node?.Incomplete ?? 0);
        sheet.Set(Series.LeaderlessTombstones, node?.Sweep.Kept ?? 0);
        var waiting = node?.Waiting ?? new Dictionary<string, int>();
        foreach (var (peer, age) in node?.Compared ?? [])
        {
            sheet.Set(Series.LeaderlessCompared, age.TotalSeconds, peer);
            sheet.Set(Series.LeaderlessWaiting, 0, peer);
        }

        foreach (var (peer, rows) in waiting)
        {
            sheet.Set(Series.LeaderlessWaiting, rows, peer);
        }

        var measures = node?.Measures ?? new CopyMeasures();
        // Writes are timed from the first scrape on: before that nobody would see it.
        var spread = sheet.Histogram(Series.LeaderlessSpread);
        measures.Spread ??= took => spread.Observe(took.TotalSeconds);
        sheet.Count(Series.LeaderlessForgotten, measures.Forgotten.Count);
        sheet.Count(Series.LeaderlessRepairs, measures.ByReads.Count, "read");
        sheet.Count(Series.LeaderlessRepairs, measures.ByHandOff.Count, "hand-off");
        sheet.Count(Series.LeaderlessRepairs, measures.ByComparison.Count, "comparison");
        sheet.Count(Series.LeaderlessRequests, measures.Done.Count, "done");
        sheet.Count(Series.LeaderlessRequests, measures.Sloppy.Count, "sloppy");
        sheet.Count(Series.LeaderlessRequests, measures.TooFew.Count, "too-few-copies");
        sheet.Count(Series.LeaderlessRequests, measures.Unknown.Count, "unknown");
        sheet.Count(Series.LeaderlessRequests, measures.Refused.Count, "refused");
        return default;
    }
}
