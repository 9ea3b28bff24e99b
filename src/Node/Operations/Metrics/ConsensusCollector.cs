using System.Globalization;
using System.Runtime.InteropServices;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Operations.Metrics;

/// <summary>Collects the metrics of consensus: leadership, log positions, the members' lag, and counters.</summary>
internal sealed class ConsensusCollector(
    NodeOptions options,
    History history,
    IClusterStatus consensus,
    ConsensusMeasures measures
) : ICollector
{
    /// <summary>The labels of the counters in <c>measures.Proposals</c>, in the same order.</summary>
    private static readonly string[] _outcomes =
    [
        "done",
        "accepted",
        "not_leader",
        "overloaded",
        "too_new",
        "unknown",
        "no_room",
    ];

    public ValueTask CollectAsync(MetricsWriter writer, CancellationToken cancellation)
    {
        var status = consensus.Status;
        var statistics = consensus.Figures;
        // Info metrics always have the value 1, and carry their information in their labels.
        writer.Set(Series.BuildInfo, 1, Product.Version, RuntimeInformation.FrameworkDescription);
        writer.Set(
            Series.NodeInfo,
            1,
            options.Node,
            options.Cluster,
            history.ClusterId.ToString("x16", CultureInfo.InvariantCulture),
            history.Epoch.ToString(CultureInfo.InvariantCulture)
        );
        writer.Set(Series.IsReplica, options.Replica);
        CollectLeadership(writer, status);
        CollectLog(writer, status, statistics);
        CollectMembers(writer, status, statistics);
        CollectCounters(writer);
        return default;
    }

    private static void CollectLeadership(MetricsWriter writer, ConsensusStatus status)
    {
        writer.Set(Series.HasLeader, status.Leader is not null);
        writer.Set(Series.IsLeader, status.Role == Role.Leader);
        writer.Set(Series.IsVoter, status.Role != Role.Learner);
        writer.Set(Series.Term, status.Term);
        writer.Set(Series.Rebuilding, status.RebuildReason is not null);
        writer.Set(Series.Drained, status.IsDrained);
        writer.Set(StorageSeries.DiskStalled, status.DiskHealth == DiskHealth.Stalled);
        writer.Set(StorageSeries.DiskSlow, status.DiskHealth == DiskHealth.Slow);
        writer.Set(Series.Voters, status.Members.Count(member => member.Configured.IsVoter));
        writer.Set(Series.Learners, status.Members.Count(member => !member.Configured.IsVoter));
    }

    private static void CollectLog(MetricsWriter writer, ConsensusStatus status, ConsensusFigures statistics)
    {
        writer.Set(Series.CommitIndex, status.CommitIndex);
        writer.Set(Series.AppliedIndex, status.AppliedIndex);
        writer.Set(Series.FirstIndex, status.FirstIndex);
        writer.Set(Series.LastIndex, status.LastIndex);
        writer.Set(Series.SyncedIndex, statistics.SyncedIndex);
        writer.Set(StorageSeries.LogSize, statistics.LogBytes);
        writer.Set(Series.ProposalsPending, statistics.ProposalsWaiting);
        writer.Set(Series.ProposalBytesPending, statistics.BytesWaiting);
        // All nodes report their state hash at the same log index, so that an alert can compare them. Before the first
        // such index there is no value.
        writer.Set(Series.StateCheckIndex, statistics.StateCheckIndex > 0 ? statistics.StateCheckIndex : null);
        writer.Set(Series.StateCheckHash, statistics.StateCheckIndex > 0 ? statistics.StateCheckHash : null);
    }

    private static void CollectMembers(MetricsWriter writer, ConsensusStatus status, ConsensusFigures statistics)
    {
        writer.Set(Series.VotersInContact, statistics.VotersInContact);
        foreach (var lag in statistics.Lags)
        {
            writer.Set(Series.FollowerLagEntries, lag.Entries, lag.Member);
            writer.Set(Series.FollowerLagBytes, lag.Bytes, lag.Member);
            writer.Set(Series.FollowerLagSeconds, lag.Age.TotalSeconds, lag.Member);
        }

        foreach (var member in status.Members)
        {
            var isSelf = member.Member.Id == status.Self.Id;
            if (!isSelf)
            {
                writer.Set(Series.PeerLastContact, member.LastContact?.TotalSeconds, member.Member.Id);
            }

            if (member.Snapshot is { } snapshot)
            {
                var direction = isSelf ? "receive" : "send";
                writer.Set(Series.TransferDone, snapshot.Sent, member.Member.Id, direction);
                writer.Set(Series.TransferSize, snapshot.Total, member.Member.Id, direction);
            }
        }
    }

    private void CollectCounters(MetricsWriter writer)
    {
        writer.Count(Series.LeaderChanges, measures.LeaderChanges.Count);
        writer.Count(Series.VotersReplaced, measures.VotersReplaced.Count);
        writer.Count(Series.Elections, measures.Elections.Count);
        for (var outcome = 0; outcome < _outcomes.Length; outcome++)
        {
            writer.Count(Series.Proposals, measures.Proposals[outcome].Count, _outcomes[outcome]);
        }

        writer.Set(StorageSeries.ScrubTime, measures.ScrubbedAt / 1e3);
        writer.Set(StorageSeries.ScrubDamage, measures.Damage is not null);
        writer.Count(Series.SnapshotsTaken, measures.SnapshotsTaken.Count);
        writer.Count(Series.SnapshotsSent, measures.SnapshotsSent.Count, "installed");
        writer.Count(Series.SnapshotsSent, measures.SnapshotsInterrupted.Count, "broken");
        writer.Count(Series.SnapshotsReceived, measures.SnapshotsInstalled.Count, "installed");
        writer.Count(Series.SnapshotsReceived, measures.SnapshotsInvalid.Count, "unfit");
        writer.Count(Series.SnapshotBytesSent, measures.SnapshotBytesSent.Count);
        writer.Count(Series.StatesCompared, measures.StatesCompared.Count);
    }
}
