using DotNext.Net.Cluster;
using DotNext.Net.Cluster.Consensus.Raft;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Raft;

// A PeerMember stands for one member of the cluster. In this part, the leader sends it a single request with entries
// or a heartbeat, and records what the response says about the member: its round trip, its recovery and its disk.
// From the main part: link is the connection, state() is this node's state hash, and CallAsync sends a request and sets
// _status to whether the member responded.
internal sealed partial class PeerMember
{
    // The number of append requests in flight.
    private int _appendsInFlight;

    // The duration of the last heartbeat, in ticks; -1 before the first.
    private long _roundTripTicks = -1;

    /// <summary>
    /// The latest term and committed index that the member was seen to have. If it comes back with less, it has lost
    /// data.
    /// </summary>
    public Watermark Watermark { get; } = new();

    /// <summary>Whether its connections to this leader fail, as it reported last.</summary>
    public bool CannotConnectToLeader { get; private set; }

    /// <summary>
    /// The duration of the member's last heartbeat; null while a request is in flight, or if the member did not
    /// respond. A read uses it to choose the nearest voters for confirming the leadership.
    /// </summary>
    public TimeSpan? IdleRoundTrip =>
        Volatile.Read(ref _appendsInFlight) == 0
        && _status == ClusterMemberStatus.Available
        && Volatile.Read(ref _roundTripTicks) is >= 0 and var ticks
            ? TimeSpan.FromTicks(ticks)
            : null;

    /// <summary>
    /// Sends a heartbeat outside the library's replication rounds, so that a read can confirm that this node leads.
    /// </summary>
    /// <param name="term">The term in which this node leads.</param>
    /// <param name="committed">A committed entry of that term, which the member has.</param>
    /// <returns>Whether it is in that term, and has not lost its disk.</returns>
    /// <exception cref="MemberUnavailableException">It gave no response.</exception>
    public async Task<bool> FollowsAsync(long term, long committed)
    {
        var request = new AppendRequest(
            Term: term,
            PreviousIndex: committed,
            PreviousTerm: term,
            Committed: committed,
            State: state(),
            Entries: []
        );
        var reply = await AppendAsync(request, CancellationToken.None).ConfigureAwait(false);
        return reply.Term == term
            && reply.Recovery == RecoveryStage.Done
            && (HeartbeatResult)reply.Response
                is HeartbeatResult.Replicated
                    or HeartbeatResult.ReplicatedWithLeaderTerm;
    }

    private async Task<AppendReply> AppendAsync(AppendRequest request, CancellationToken token)
    {
        var isHeartbeat = request.Entries.Count == 0;
        AppendReply reply;
        var started = time.GetTimestamp();
        Interlocked.Increment(ref _appendsInFlight);
        try
        {
            // Only heartbeats are timed, because entries add the time of the disk.
            reply = await CallAsync(link!.AppendAsync, request, isTimed: isHeartbeat, token).ConfigureAwait(false);
        }
        finally
        {
            Interlocked.Decrement(ref _appendsInFlight);
        }

        if (isHeartbeat)
        {
            Volatile.Write(ref _roundTripTicks, time.GetElapsedTime(started).Ticks);
        }

        Recovery = reply.Recovery;
        CannotConnectToLeader = reply.CannotConnectToLeader;
        if (reply.Term > request.Term)
        {
            // Make this node's election logic (Candidate) step down. The library ignores a response that arrives after
            // the majority's, so it would miss the later term, and this member would never rejoin.
            Candidate?.OnLaterTerm(reply.Term);
        }

        // Free is -1 if the member does not report its disk. Store it only if it has changed, to save an allocation.
        var isUnchanged = _diskSpace is { } stored && stored.Free == reply.Free && stored.IsLow == reply.IsLow;
        if (reply.Free >= 0 && !isUnchanged)
        {
            Volatile.Write(ref _diskSpace, new PeerDiskSpace(reply.Free, reply.IsLow));
        }

        return reply;
    }
}
