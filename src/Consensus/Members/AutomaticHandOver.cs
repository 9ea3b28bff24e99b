using RaftCluster.Node.Consensus.Elections;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Voting;

namespace RaftCluster.Node.Consensus.Members;

/// <summary>
/// Passes the leadership to another voter without an operator's request: to one of a higher priority, or because this
/// node's disk is low or slow. It collects what the leader knows of the voters, <see cref="HandOverRules"/> choose the
/// successor, and this class starts the transfer.
/// </summary>
/// <param name="now">Returns the time since the node's start.</param>
internal sealed partial class AutomaticHandOver(
    ConsensusOptions options,
    MembershipRules health,
    PersistentLog persistent,
    IRaftLog log,
    PeerTable peers,
    LeadershipChanges leadership,
    DiskWatch disk,
    Func<TimeSpan> now,
    ILogger logger
)
{
    private readonly HandOverRules _rules = new(options.HandOverAfter);

    /// <summary><see cref="MembershipManager"/> calls this periodically while this node leads.</summary>
    public async Task CheckAsync(MembershipView view, CancellationToken cancellation)
    {
        // Do nothing if only operators choose leaders, or while a change of the members is not committed.
        if (
            options.Failover == FailoverMode.Manual
            || !view.IsCommitted
            || view.Current.Find(view.Leader) is not { } self
        )
        {
            return;
        }

        var isSlow = disk.Verdict.Health == DiskHealth.Slow;
#if CHAOS
        isSlow &= !StateMachine.Mutant.Is(StateMachine.ReplicationMutants.LeadWithSlowDisk);
#endif
        VoterView[] others = [.. view.Current.Voters.Where(voter => voter.Id != self.Id).Select(ViewOf)];

        // A voter's reach is how many of the other voters respond to it. The followers report theirs to the leader.
        var reach = others.Count(voter => health.Responds(view, voter.Id));
        var leader = new VoterView(
            self.Id,
            self.Priority,
            IsHealthy: true,
            Match: log.LastIndex,
            IsDiskLow: options.IsLow,
            Reach: reach
        );
        if (_rules.ChooseSuccessor(persistent.LeaderTerm, leader, others, now()) is { } successor)
        {
            var otherReason = isSlow ? "this node's disk is slow" : "it has a higher priority";
            Log.HandsOver(logger, successor, leader.IsDiskLow ? "this node is low on disk space" : otherReason);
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
            )
            {
                HasBetterDisk = isSlow && disk.IsBetter(voter.Id),
            };
    }

    private static partial class Log
    {
        [LoggerMessage(1312, LogLevel.Information, "transferring leadership to {Member}, because {Reason}")]
        public static partial void HandsOver(ILogger logger, string member, string reason);
    }
}
