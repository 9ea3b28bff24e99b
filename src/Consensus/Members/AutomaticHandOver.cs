using RaftCluster.Node.Consensus.Elections;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Voting;

namespace RaftCluster.Node.Consensus.Members;

/// <summary>
/// Shows <see cref="HandOverRules"/> what the leader knows of the voters, and hands over as they decide.
/// </summary>
internal sealed partial class AutomaticHandOver(
    ConsensusOptions options,
    MembershipRules health,
    PersistentLog persistent,
    IRaftLog log,
    PeerTable peers,
    LeadershipChanges leadership,
    Func<TimeSpan> now,
    ILogger logger
)
{
    private readonly HandOverRules _rules = new(options.HandOverAfter);

    /// <summary>Called periodically while this node leads.</summary>
    public async Task CheckAsync(MembershipView view, CancellationToken cancellation)
    {
        if (
            options.Failover == FailoverMode.Manual
            || !view.IsCommitted
            || view.Current.Find(view.Leader) is not { } self
        )
        {
            return;
        }

        VoterView[] others = [.. view.Current.Voters.Where(voter => voter.Id != self.Id).Select(ViewOf)];
        var reach = others.Count(voter => health.Responds(view, voter.Id));
        var leader = new VoterView(self.Id, self.Priority, IsHealthy: true, log.LastIndex, options.IsLow, reach);
        if (_rules.ChooseSuccessor(persistent.LeaderTerm, leader, others, now()) is { } successor)
        {
            Log.HandsOver(logger, successor, leader.IsDiskLow ? "this node's disk is low" : "it has a higher priority");
            await leadership.HandOverAsync(successor, cancellation);
        }

        VoterView ViewOf(ConfiguredMember voter) =>
            new(
                voter.Id,
                voter.Priority,
                health.IsHealthy(view, voter.Id),
                view.HealthOf(voter.Id).Match,
                IsDiskLow: peers.Find(voter.Id)?.DiskSpace?.IsLow == true,
                Reach: peers.Find(voter.Id)?.VotersReached ?? 0
            );
    }

    private static partial class Log
    {
        [LoggerMessage(1312, LogLevel.Information, "hands over the leadership to {Member}, since {Reason}")]
        public static partial void HandsOver(ILogger logger, string member, string reason);
    }
}
