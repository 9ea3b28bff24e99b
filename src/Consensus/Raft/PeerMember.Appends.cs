using DotNext.Net.Cluster;
using DotNext.Net.Cluster.Consensus.Raft;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Raft;

/// <content>Single requests on the connection for entries.</content>
internal sealed partial class PeerMember
{
    private int _appending;
    private long _roundTrip = -1;

    /// <summary>The log position that the member must still have after a restart.</summary>
    public Watermark Watermark { get; } = new();

    /// <summary>Whether its connections to this leader fail, as it reported last.</summary>
    public bool CannotConnectToLeader { get; private set; }

    /// <summary>
    /// The duration of the member's last heartbeat; null while a request is in flight, or if the member did not
    /// respond.
    /// </summary>
    public TimeSpan? IdleRoundTrip =>
        Volatile.Read(ref _appending) == 0
        && _status == ClusterMemberStatus.Available
        && Volatile.Read(ref _roundTrip) is >= 0 and var ticks
            ? TimeSpan.FromTicks(ticks)
            : null;

    /// <summary>Sends a heartbeat outside the library's replication rounds.</summary>
    /// <param name="term">The term in which this node leads.</param>
    /// <param name="committed">A committed entry of that term, which the member has.</param>
    /// <returns>Whether it is in that term, and has not lost its disk.</returns>
    /// <exception cref="MemberUnavailableException">It gave no response.</exception>
    public async Task<bool> FollowsAsync(long term, long committed)
    {
        var request = new AppendRequest(term, committed, term, committed, state(), []);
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
            reply = await CallAsync(link!.AppendAsync, request, request.Entries.Count == 0, token)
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
            // The library ignores a response that arrives after the majority's, so this member would never rejoin.
            Candidate?.OnLaterTerm(reply.Term);
        }

        if (reply.Free >= 0 && (_diskSpace is not { } known || known.Free != reply.Free || known.IsLow != reply.IsLow))
        {
            Volatile.Write(ref _diskSpace, new PeerDiskSpace(reply.Free, reply.IsLow));
        }

        return reply;
    }
}
