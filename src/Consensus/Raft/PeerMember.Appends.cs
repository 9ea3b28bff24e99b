using DotNext.Net.Cluster;
using DotNext.Net.Cluster.Consensus.Raft;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Raft;

/// <content>Single requests on the connection for entries.</content>
internal sealed partial class PeerMember
{
    // The number of append requests in flight.
    private int _appending;

    // The duration of the last heartbeat, in ticks; -1 before the first.
    private long _roundTrip = -1;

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
        Volatile.Read(ref _appending) == 0
        && _status == ClusterMemberStatus.Available
        && Volatile.Read(ref _roundTrip) is >= 0 and var ticks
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
        AppendReply reply;
        var started = time.GetTimestamp();
        Interlocked.Increment(ref _appending);
        try
        {
            // A request without entries is a heartbeat. Only those are timed, because entries add the time of the disk.
            reply = await CallAsync(link!.AppendAsync, request, isTimed: request.Entries.Count == 0, token)
                .ConfigureAwait(false);
        }
        finally
        {
            Interlocked.Decrement(ref _appending);
        }

        if (request.Entries.Count == 0)
        {
            Volatile.Write(ref _roundTrip, time.GetElapsedTime(started).Ticks);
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
        if (reply.Free >= 0 && (_diskSpace is not { } known || known.Free != reply.Free || known.IsLow != reply.IsLow))
        {
            Volatile.Write(ref _diskSpace, new PeerDiskSpace(reply.Free, reply.IsLow));
        }

        return reply;
    }
}
