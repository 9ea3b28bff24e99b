using RaftCluster.Node.Core.Changes;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Operations.Supervision;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Operations.Metrics;

/// <summary>
/// Collects the metrics of readiness, staleness, the certificate, and the change feed's readers.
/// </summary>
internal sealed class ServingCollector(NodeOptions options, Health health, Freshness freshness, ChangeHub feeds)
    : ICollector
{
    public ValueTask CollectAsync(MetricsWriter writer, CancellationToken cancellation)
    {
        foreach (var check in health.Checks())
        {
            writer.Set(Series.HealthCheck, check.Error is null, check.Name);
        }

        writer.Set(Series.Staleness, freshness.Staleness?.TotalSeconds);
        if (options.Security.Certificates?.Chain.NotAfter is { } end)
        {
            writer.Set(Series.CertificateExpiry, (end - DateTime.UnixEpoch).TotalSeconds);
        }

        CollectFeeds(writer);

        return default;
    }

    private void CollectFeeds(MetricsWriter writer)
    {
        var applied = feeds.Store.Applied.Revision;
        var readersByPhase = new int[3]; // One for each FeedPhase.
        // The lag is that of the slowest reader. The value applied + 1 means that all have caught up.
        var oldestUnseen = applied + 1;
        foreach (var feed in feeds.Feeds)
        {
            readersByPhase[(int)feed.Phase]++;
            oldestUnseen = Math.Min(oldestUnseen, feed.FirstUnseen(applied));
        }

        writer.Set(Series.FeedReaders, readersByPhase[(int)FeedPhase.InRows], "rows");
        writer.Set(Series.FeedReaders, readersByPhase[(int)FeedPhase.Behind], "behind");
        writer.Set(Series.FeedReaders, readersByPhase[(int)FeedPhase.AtEnd], "end");
        writer.Set(Series.FeedReadersLimit, feeds.Limits.Readers);
        using var rows = feeds.Store.Read();
        writer.Set(Series.FeedLagRevisions, rows.Gaps.Count(after: oldestUnseen - 1, applied));
        writer.Set(Series.FeedLagSeconds, oldestUnseen > applied ? 0 : AgeOf(rows, oldestUnseen));
        writer.Count(Series.FeedClosed, feeds.ClosedSlow.Count, "slow");
        writer.Count(Series.FeedClosed, feeds.ClosedCompacted.Count, "compacted");
        writer.Count(Series.FeedClosed, feeds.ClosedStopping.Count, "stopping");
        writer.Count(Series.FeedClosed, feeds.ClosedRejected.Count, "unauthenticated");
    }

    /// <summary>
    /// The seconds since a revision was written, or since the oldest retained one if it was compacted. The times of
    /// changes are in microseconds since 1970.
    /// </summary>
    private double AgeOf(IRowReader rows, long revision)
    {
        using var changes = rows.Changes(new ChangePosition(Math.Max(revision, rows.OldestRevision)));
        return changes.NextTransaction()
            ? Math.Max(0, (feeds.Time.GetUtcNow() - DateTimeOffset.UnixEpoch).TotalSeconds - (changes.Time / 1e6))
            : 0;
    }
}
