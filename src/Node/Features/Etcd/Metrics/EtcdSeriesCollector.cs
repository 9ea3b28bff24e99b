using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Telemetry;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Operations.Metrics;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Rpc;
using RaftCluster.Node.Platform.Space;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Etcd;

/// <summary>Collects those of the <see cref="EtcdSeries"/> that are read at each scrape.</summary>
internal sealed class EtcdSeriesCollector(
    NodeOptions options, IClusterStatus consensus, IStateMachine store, NodeSpace? space, NodeMetrics metrics,
    EtcdMeters meters, TimeProvider time)
    : ICollector
{
    private long _askedAt = time.GetTimestamp();

    /// <summary>Formats a member's id as etcd's labels have it.</summary>
    public required Func<string, string> IdOf { get; init; }

    /// <inheritdoc/>
    public ValueTask CollectAsync(Sheet sheet, CancellationToken cancellation)
    {
        var status = consensus.Status;
var measures = metrics.Consensus;
        sheet.Set(EtcdSeries.Id, 1, IdOf(options.Node));
        sheet.Set(EtcdSeries.Version, 1, options.EtcdVersion.ToString());
        sheet.Set(EtcdSeries.HasLeader, status.Leader is not null);
        sheet.Set(EtcdSeries.IsLeader, status.Role == Role.Leader);
        sheet.Set(EtcdSeries.IsLearner, status.Role == Role.Learner);
        sheet.Count(EtcdSeries.LeaderChanges, measures.LeaderChanges.Count);
        sheet.Set(EtcdSeries.Committed, status.CommitIndex);
        sheet.Set(EtcdSeries.Applied, status.AppliedIndex);
        sheet.Set(EtcdSeries.Pending, consensus.Figures.ProposalsWaiting);
        sheet.Count(
            EtcdSeries.Failed,
            measures.Proposals[(int)ProposalEnd.Overloaded].Count + measures.Proposals[(int)ProposalEnd.Unknown].Count);
        sheet.Set(EtcdSeries.Watches, meters.Watches);
        sheet.Set(EtcdSeries.Memory, Environment.WorkingSet);
        TellStore(sheet);
        TellNetwork(sheet, status);
        return default;
    }

    private void TellStore(Sheet sheet)
    {
        var size = store.Figures.Families.Sum(static family => family.FileBytes + family.MemoryBytes);
        sheet.Set(EtcdSeries.Size, size);
        sheet.Set(EtcdSeries.SizeInUse, size);
        sheet.Set(EtcdSeries.Quota, space?.Room is { } room
            ? size + Math.Max(0, room.Free - room.Reserve - room.Working)
            : null);
        using var rows = store.Read();
        sheet.Set(EtcdSeries.Keys, rows.SizeOf(TableNames.KeyValue).Rows);
    }

    private void TellNetwork(Sheet sheet, ConsensusStatus status)
    {
        sheet.Count(EtcdSeries.PeerSent, PeerTraffic.Sent.Count);
        sheet.Count(EtcdSeries.PeerReceived, PeerTraffic.Received.Count);
        sheet.Count(EtcdSeries.ClientSent, GrpcTraffic.Sent.Count);
        sheet.Count(EtcdSeries.ClientReceived, GrpcTraffic.Received.Count);

        var since = time.GetElapsedTime(_askedAt);
        _askedAt = time.GetTimestamp();
        foreach (var other in status.Members.Where(member => member.Member.Id != options.Node))
        {
            var failures = sheet.Counter(EtcdSeries.PeerFailures, IdOf(other.Member.Id));
            // Count one failure for each heartbeat interval of silence since the last scrape.
            if (status.Role == Role.Leader && (other.LastContact ?? since) is var silence
                && silence > options.ElectionTimeout)
            {
                failures.Inc(Math.Floor((silence < since ? silence : since) / options.HeartbeatInterval));
            }
        }
    }
}
