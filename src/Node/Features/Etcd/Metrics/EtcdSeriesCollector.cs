using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Telemetry;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Operations.Metrics;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Rpc;
using RaftCluster.Node.Platform.Space;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Etcd;

internal sealed class EtcdSeriesCollector(
    NodeOptions options,
    IClusterStatus consensus,
    IStateMachine store,
    NodeSpace? space,
    NodeMetrics metrics,
    EtcdMeters meters,
    TimeProvider time
) : ICollector
{
    private long _scrapedAt = time.GetTimestamp();

    /// <summary>Formats a member's id as etcd's labels have it.</summary>
    public required Func<string, string> IdOf { get; init; }

    public ValueTask CollectAsync(MetricsWriter writer, CancellationToken cancellation)
    {
        var status = consensus.Status;
        var measures = metrics.Consensus;

        // These two are always 1. Their information is in the label.
        writer.Set(EtcdSeries.Id, 1, IdOf(options.Node));
        writer.Set(EtcdSeries.Version, 1, options.EtcdVersion.ToString());
        writer.Set(EtcdSeries.HasLeader, status.Leader is not null);
        writer.Set(EtcdSeries.IsLeader, status.Role == Role.Leader);
        writer.Set(EtcdSeries.IsLearner, status.Role == Role.Learner);
        writer.Count(EtcdSeries.LeaderChanges, measures.LeaderChanges.Count);
        writer.Set(EtcdSeries.Committed, status.CommitIndex);
        writer.Set(EtcdSeries.Applied, status.AppliedIndex);
        writer.Set(EtcdSeries.Pending, consensus.Figures.ProposalsWaiting);
        writer.Count(
            EtcdSeries.Failed,
            measures.Proposals[(int)ProposalEnd.Overloaded].Count + measures.Proposals[(int)ProposalEnd.Unknown].Count
        );
        writer.Set(EtcdSeries.Watches, meters.Watches);
        writer.Set(EtcdSeries.Memory, Environment.WorkingSet);
        CollectStore(writer);
        CollectNetwork(writer, status);
        return default;
    }

    private void CollectStore(MetricsWriter writer)
    {
        var size = store.Statistics.Families.Sum(static family => family.FileBytes + family.MemoryBytes);
        writer.Set(EtcdSeries.Size, size);
        writer.Set(EtcdSeries.SizeInUse, size);

        // There is no fixed quota. Report the size that the store can reach before the disk is low; null if unknown.
        writer.Set(
            EtcdSeries.Quota,
            space?.Current is { } disk ? size + Math.Max(0, disk.Free - disk.Reserve - disk.Working) : null
        );
        using var rows = store.Read();
        writer.Set(EtcdSeries.Keys, rows.SizeOf(TableNames.KeyValue).Rows);
    }

    private void CollectNetwork(MetricsWriter writer, ConsensusStatus status)
    {
        writer.Count(EtcdSeries.PeerSent, PeerTraffic.Sent.Count);
        writer.Count(EtcdSeries.PeerReceived, PeerTraffic.Received.Count);
        writer.Count(EtcdSeries.ClientSent, GrpcTraffic.Sent.Count);
        writer.Count(EtcdSeries.ClientReceived, GrpcTraffic.Received.Count);

        var sinceLastScrape = time.GetElapsedTime(_scrapedAt);
        _scrapedAt = time.GetTimestamp();
        foreach (var other in status.Members.Where(member => member.Member.Id != options.Node))
        {
            var failures = writer.Counter(EtcdSeries.PeerFailures, IdOf(other.Member.Id));

            // Failed sends are not counted as they happen. Instead, once a member has been silent for an election
            // timeout, the leader counts one failure for each heartbeat interval of silence since the last scrape.
            var silence = other.LastContact ?? sinceLastScrape;
            if (status.Role == Role.Leader && silence > options.ElectionTimeout)
            {
                var uncountedSilence = silence < sinceLastScrape ? silence : sinceLastScrape;
                failures.Inc(Math.Floor(uncountedSilence / options.HeartbeatInterval));
            }
        }
    }
}
