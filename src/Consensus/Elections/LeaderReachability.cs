using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Elections;

/// <summary>
/// Checks that followers can connect to the leader; heartbeats prove only the opposite direction. A follower needs its
/// own connections to the leader for writes and linearizable reads, so it probes them periodically. A leader to which a
/// majority can't connect hands over the leadership.
/// </summary>
internal sealed partial class LeaderReachability(
    ConsensusOptions options,
    KnownLeader knownLeader,
    PeerTable peers,
    LeaderContact contact,
    LeadershipChanges changes,
    TimeProvider time,
    ILogger logger
) : Background("reach of the leader")
{
    private const int FailuresInARow = 3;

    /// <summary>
    /// The minimum time between hand-overs. The next leader may be no better, and each hand-over delays writes.
    /// </summary>
    private static readonly TimeSpan _betweenHandOvers = TimeSpan.FromMinutes(1);

    // The failed probes of the current leader; null after a successful one.
    private volatile Failure? _failure;

    // The timestamp of the last hand-over; 0 for none.
    private long _handedOverAt;

    /// <summary>Why this node can't connect to the given leader; null when it can.</summary>
    public string? UnreachableReason(string? leader) =>
        _failure is { Count: >= FailuresInARow } failure && failure.Leader == leader ? failure.Why : null;

    // A read replica may get the leader's messages only through its feeder. It forgets the leader when they stop.
    private bool IsFed => peers.Local is { } self && peers.Replicas.Contains(self) && knownLeader.Leader is not null;

    protected override async Task RunAsync(CancellationToken token)
    {
        while (true)
        {
            // Probe four times as often after a failure, to confirm it or to notice the recovery soon.
            var pause = options.ElectionTimeout * (_failure is null ? 2 : 0.5);
            await SharedTimer.DelayAsync(pause, time, token);
            var leader = knownLeader.Leader;

            // Only other nodes have a link (a connection), so this branch is for a follower.
            if (leader is not null && peers.Find(leader.Id)?.Link is { } link)
            {
                await ProbeAsync(leader.Id, link, token);
                continue;
            }

            _failure = null;
            if (leader?.Id == options.Self.Id)
            {
                await YieldIfUnreachableAsync(token);
            }
        }
    }

    private async Task ProbeAsync(string leader, IPeerLink link, CancellationToken token)
    {
        var count = _failure is { } before && before.Leader == leader ? before.Count : 0;
        try
        {
            await link.ConfirmAsync(token);
            _failure = null;
            if (count >= FailuresInARow)
            {
                Log.Reached(logger, leader);
            }
        }
        catch (PeerUnavailableException lost)
        {
            // Count a failure only if connecting failed while the leader's messages still arrive. A request that was
            // sent may only be slow; its connection is closed now, so the next probe tests a new one.
            var isConnectFailure = !lost.IsSent && (contact.SinceLastContact < options.ElectionTimeout || IsFed);
            var why = $"it receives the leader's messages, but can't connect to it: {lost.Message}";
            _failure = new Failure(leader, isConnectFailure ? count + 1 : count, why);
            if (isConnectFailure && count + 1 == FailuresInARow)
            {
                Log.Unreachable(logger, why);
            }
        }
    }

    /// <summary>
    /// On a leader, hands over if a majority of the voters report that they can't connect to it. A minority is not
    /// enough, because it could not elect a new leader by itself.
    /// </summary>
    private async Task YieldIfUnreachableAsync(CancellationToken token)
    {
        // The other voters that report the problem. Only those that still respond count, because an old report may be
        // stale.
        var disconnected = peers
            .Others.Where(peer => peer.CannotConnectToLeader && peer.LastContact < options.ElectionTimeout)
            .ToList();

        var areMajority = 2 * disconnected.Count > peers.Voters.Length;
        var mayMoveByItself = options.Failover != FailoverMode.Manual;
        if (!mayMoveByItself || !areMajority || HasHandedOverRecently())
        {
            return;
        }

        _handedOverAt = time.GetTimestamp();
        var names = string.Join(", ", disconnected.Select(peer => peer.Member.Id));
        Log.HandsOver(logger, names);
        // Without a named successor, the member with the longest log takes over.
        await changes.HandOverAsync(to: null, token);
    }

    private bool HasHandedOverRecently() =>
        _handedOverAt != 0 && time.GetElapsedTime(_handedOverAt) < _betweenHandOvers;

    private sealed record Failure(string Leader, int Count, string Why);

    private static partial class Log
    {
        [LoggerMessage(1257, LogLevel.Warning, "this node is not ready: {Reason}")]
        public static partial void Unreachable(ILogger logger, string reason);

        [LoggerMessage(1255, LogLevel.Information, "this node can connect to the leader, {Leader}, again")]
        public static partial void Reached(ILogger logger, string leader);

        [LoggerMessage(1256, LogLevel.Warning, "transferring leadership, because {Voters} can't connect to this node")]
        public static partial void HandsOver(ILogger logger, string voters);
    }
}
