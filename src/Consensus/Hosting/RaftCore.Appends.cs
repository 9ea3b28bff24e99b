using DotNext.Net.Cluster.Consensus.Raft;
using RaftCluster.Node.Consensus.Transport;
using LogEntry = RaftCluster.Node.Consensus.Log.LogEntry;

namespace RaftCluster.Node.Consensus.Hosting;

// RaftCore holds the components of consensus, as properties. This part is a follower's handling of the leader's entries
// and heartbeats. The Raft library (Raft) stores them. Around that call, this part records the contact for the election
// timeout (Contact), and adds to the response how far this node has recovered from a lost disk (Rebuild).
internal sealed partial class RaftCore
{
    private bool IsReplica => Peers.Local is { } self && Peers.Replicas.Contains(self);

    /// <summary>
    /// Handles a leader's entries or heartbeat. A node that has lost its disk may have been in a later term than it
    /// knows (<see cref="RecoveryStage.TermUnknown"/>), so its response must not count toward a majority. The
    /// leader sees that in the response's stage.
    /// </summary>
    public async ValueTask<AppendReply> AppendAsync(
        string leader,
        AppendRequest request,
        LogEntry[] entries,
        CancellationToken token
    )
    {
        if (request.OnBehalfOf is not null && !IsReplica)
        {
            throw new InvalidDataException(
                "only a read replica accepts log entries from a node that is not the leader"
            );
        }

        if (_outdatedLeaders.Rejects(request.OnBehalfOf ?? leader, request, entries))
        {
            throw new InvalidDataException($"{leader} leads by an outdated list of voters");
        }

        // Read the stage first, so that the request is checked against the term that the recovery has learned.
        var recovery = Rebuild.Stage;
        var result = await ReceiveAppendAsync(leader, request, entries, token);

        // A node whose folder was rolled back reports that it is catching up, like one that is being rebuilt.
        var isRolledBack = recovery == RecoveryStage.Done && RollbackDetector.Reason is not null;

        // The library reports the request's own end. A leader that only polls needs what a feeder has brought.
        var fed = request is { PreviousIndex: 0 } && IsReplica ? Progress.Committed : 0;
        return new AppendReply(result.Term, Math.Max(result.Value.LastIndex, fed), (byte)result.Value.Result)
        {
            Recovery = isRolledBack ? RecoveryStage.CatchingUp : recovery,
            // From these two, the leader decides whether to hand over its leadership, and to whom.
            CannotConnectToLeader = Reachability.UnreachableReason(leader) is not null,
            VotersReached = _reach.Count,
        };
    }

    /// <summary>
    /// Counts the arriving bytes of a long request as contact with the current leader, so that it causes no election.
    /// They confirm nothing to the leader.
    /// </summary>
    public void OnReceivingAppend(string leader, long term)
    {
        // On a read replica the sender may be a feeder, which only the end of the request tells.
        var isLeader = (!IsReplica || leader == Contact.LastLeader) && !_outdatedLeaders.HasRejected(leader, term);
        if (term == _storage.Votes.Term && isLeader)
        {
            Contact.BeginRequest();
            Contact.EndRequest(leader);
        }
    }

    private async ValueTask<Result<ReplicationStatus>> ReceiveAppendAsync(
        string sender,
        AppendRequest request,
        LogEntry[] entries,
        CancellationToken token
    )
    {
        // A deposed leader's request must not count as leader contact while it waits to be rejected, and a
        // feeder's never does.
        var isCurrent = request.Term >= _storage.Votes.Term;
        var isContact = isCurrent && request.OnBehalfOf is null;
        var isAccepted = false;
        if (isContact)
        {
            Contact.BeginRequest();
        }

        if (isCurrent)
        {
            ConfigurationWatch.RecordLeaderCommit(request.Committed);
        }

        try
        {
            var result = await Raft.OnAppendAsync(
                request.OnBehalfOf ?? sender,
                request.Term,
                entries,
                request.PreviousIndex,
                request.PreviousTerm,
                // Beyond this request, the log may differ from the leader's. Not every version of the library heeds
                // that. The leader can't lower the index instead, because ConfigurationWatch needs all of it.
                Math.Min(request.Committed, request.PreviousIndex + entries.Length),
                token
            );
            // The sender is accepted as the leader unless this node has a later term, even if the entries do not fit.
            isAccepted = result.Term <= request.Term;
            return result;
        }
        finally
        {
            if (isContact)
            {
                // A leader cancels a request that a slow disk holds for too long, and that was contact too.
                Contact.EndRequest(isAccepted || request.Term == _storage.Votes.Term ? sender : null);
            }
            else if (isAccepted)
            {
                _feederIndex.OnFedBy(sender);
            }

            if (isAccepted)
            {
                // Compare the state hash with the leader's. The watermark records the term and the commit index that
                // the leader had: if it ever returns with less, its folder was rolled back.
                StateComparison.CheckLeaderState(sender, request.State);
                Peers.Find(sender)?.Watermark.Raise(request.Term, request.Committed);
            }
        }
    }
}
