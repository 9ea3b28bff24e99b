using DotNext.Net.Cluster.Consensus.Raft;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Raft;

/// <summary>
/// Decides what a leader sends to one member in one term, and what the replies prove. It has no clock, tasks, locks or
/// sockets. Replies may come late, in any order, or never: each proves only what its own request carried.
/// </summary>
/// <remarks>
/// It keeps Raft's next index and match index for the member, and is in one <see cref="Flow"/>, like etcd's Progress:
/// <code>
///                   accepted    rejected               failed        heartbeat due
/// Streaming         Streaming   Probing, or Paused *   ProbingEmpty
/// Probing           Streaming   Probing, or Paused *   ProbingEmpty
/// ProbingEmpty      Streaming   Probing, or Paused *   Paused
/// Paused                                                             ProbingEmpty
///                               * if stepping back can't help
/// </code>
/// A rejection or a failure starts probing anew, in a new epoch. For example, requests for 11, 12 and 13 are in flight,
/// and 11 is rejected. The rejections of 12 and 13 are then of an old epoch, and cause no further steps back.
/// <see cref="AppendStream"/> calls <see cref="Plan"/>, then <see cref="TrySend"/>, and at last <see cref="OnReply"/>
/// or <see cref="OnFailure"/> for each request.
/// </remarks>
/// <param name="next">The first index to send.</param>
/// <param name="chunkBytes">The maximum bytes of entries in one request.</param>
internal sealed class AppendWindow(long term, long next, int chunkBytes)
{
    /// <summary>
    /// With this many bytes in flight, no more entries are sent. That is enough to fill a link of 200 Mbit/s with a
    /// round trip of 150 ms.
    /// </summary>
    public const int MaxBytes = 4 << 20;

    /// <summary>
    /// With more bytes than this in flight, heartbeats bypass them. It is also the limit for the entries of a probe.
    /// </summary>
    public const int SmallBytes = 32 << 10;

    // The first index that was not sent. Match < _next.
    private long _next = next;
    private int _epoch;
    private Flow _flow = Flow.Probing;
    private Contact _contact = Contact.Unknown;

    // How many entries the next rejection goes back. It doubles, because a deposed leader may have many to replace.
    private long _stepBack = 1;

    // A snapshot may take the member far beyond the leader's first entry. So when a member that needed one accepts a
    // probe, _skipTo gets the last index of its log, and the next plan probes there. It is 0 otherwise.
    private long _skipTo;

    // IsDown at the last heartbeat.
    private bool _wasDown;

    // The requests in flight, of all epochs, and when the last one was sent; the same for those that bypass them.
    private int _requests;
    private long _bytes;
    private TimeSpan _sentAt;
    private int _bypasses;
    private TimeSpan _bypassedAt;

    // The reasons to send a request even without entries: a heartbeat is due, a read waits for confirmation, or the
    // member should learn a commit index. A read or a commit is owed while its wanted number is above the sent one.
    private bool _isHeartbeatDue;
    private long _wantedRead;
    private long _sentRead;
    private long _wantedCommit;
    private long _sentCommit;

    /// <summary>How entries are sent to the member.</summary>
    private enum Flow
    {
        /// <summary>New entries go out without waiting for replies, as <see cref="Pacing"/> allows.</summary>
        Streaming,

        /// <summary>One short request at a time steps back until the member's log matches.</summary>
        Probing,

        /// <summary>After a failure, and while the member needs a snapshot, probes carry no entries.</summary>
        ProbingEmpty,

        /// <summary>
        /// The next probe waits for a heartbeat, so that a member that is down is not probed in a loop. A pause begins
        /// a new epoch, and no probe of it is planned before the pause ends.
        /// </summary>
        Paused,
    }

    /// <summary>What the member's replies, or their absence, have shown of it.</summary>
    private enum Contact
    {
        Unknown,

        /// <summary>It responds, and that counts toward a majority.</summary>
        Counting,

        /// <summary>
        /// It responds, but is in a later term. Or it has lost its term with its disk, and may have promised a later
        /// leader to reject these entries.
        /// </summary>
        NotCounting,

        Silent,
    }

    /// <summary>The last index that the member is known to have on disk; 0 if that is unknown.</summary>
    public long Match { get; private set; }

    /// <summary>
    /// The number of the newest read that the member has confirmed, by replying in this term to a request that was sent
    /// after the read began.
    /// </summary>
    public long ConfirmedRead { get; private set; }

    /// <summary>The last index that the member knows to be committed.</summary>
    public long KnownCommit { get; private set; }

    /// <summary>Whether the member does not respond, or its responses do not count.</summary>
    public bool IsDown => _contact is Contact.NotCounting or Contact.Silent;

    /// <summary>Whether the member responds, even if that does not count; null until that is known.</summary>
    public bool? Responds => _contact == Contact.Unknown ? null : _contact != Contact.Silent;

    /// <summary>Whether only a snapshot can help the member.</summary>
    public bool AwaitsSnapshot { get; private set; }

    /// <summary>Whether a request would be sent at once, and probably be accepted.</summary>
    public bool IsIdle => _requests == 0 && _flow == Flow.Streaming && !IsDown;

    /// <summary>Called once in each heartbeat interval.</summary>
    /// <returns>
    /// Whether the member still counts for the leader's majority. It stops counting only when it is down at two
    /// heartbeats in a row. Otherwise, if B fails just as C comes back, the leader would step down before it has tried
    /// C.
    /// </returns>
    public bool OnHeartbeatDue()
    {
        var staysDown = IsDown && _wasDown;
        (_isHeartbeatDue, _wasDown) = (true, IsDown);
        EndPause();
        return !staysDown;
    }

    /// <summary>Asks for a request that confirms a read (0 for none), and carries at least a commit index.</summary>
    public void Want(long read, long committed) =>
        (_wantedRead, _wantedCommit) = (Math.Max(_wantedRead, read), Math.Max(_wantedCommit, committed));

    /// <summary>
    /// Returns the request to send now: a bypassing heartbeat, a probe, or the next one of the stream. Null if none is
    /// due.
    /// </summary>
    /// <param name="view">The leader.</param>
    /// <param name="retryIn">When to ask again even if nothing has happened; null for no need.</param>
    public Append? Plan(in LeaderView view, out TimeSpan? retryIn)
    {
        retryIn = null;
        if (view.OnlyPolls)
        {
            // Every log matches at index 0.
            var poll = new Append(0, 0, Bytes: 0, view.Committed, view.Read, _epoch, IsBypass: true) { IsPoll = true };
            return (_isHeartbeatDue || _contact == Contact.Unknown) && _bypasses == 0 ? poll : null;
        }

        if (_next < view.First)
        {
            // The entries that the member lacks were compacted. It may have got them in a snapshot.
            ProbeFrom(view.First);
        }

        if (Math.Min(_skipTo, view.Last) is var skipped && skipped >= _next)
        {
            ProbeFrom(skipped + 1);
        }

        _skipTo = 0;
        if (_flow == Flow.Paused)
        {
            return null;
        }

        var needsReply = _isHeartbeatDue || _wantedRead > _sentRead;
        if (needsReply && IsCongested)
        {
            // A heartbeat would queue behind the entries in flight, so bypass them. It may then arrive first, so its
            // previous index is Match, which the member is known to have.
            var bypass = new Append(Match, Match, Bytes: 0, view.Committed, view.Read, _epoch, IsBypass: true);
            if (IsDue(Pacing.Delay(view.RoundTrip, _bypasses, view.Now - _bypassedAt), ref retryIn))
            {
                return bypass;
            }

            needsReply = false;
        }

        var hasEntries = _next <= view.Last && _bytes < MaxBytes && _flow != Flow.ProbingEmpty;
        var last = hasEntries ? view.Last : _next - 1;
        var append = new Append(_next - 1, last, chunkBytes, view.Committed, view.Read, _epoch, IsBypass: false);
        if (_flow != Flow.Streaming)
        {
            return _requests == 0 ? append with { Bytes = Math.Min(chunkBytes, SmallBytes) } : null;
        }

        // Streaming. On a short link, a new commit index waits for the next request unless a read needs it, which saves
        // half of the messages. On a long link it is sent at once, because fetching it later would cost a reader too
        // long.
        var commitToSend = Math.Min(Pacing.IsLong(view.RoundTrip) ? view.Committed : _wantedCommit, _next - 1);
        var isNeeded = hasEntries || needsReply || commitToSend > _sentCommit;
        return isNeeded && IsDue(Pacing.Delay(view.RoundTrip, _requests, view.Now - _sentAt), ref retryIn)
            ? append
            : null;
    }

    /// <summary>Records that a planned request is about to be sent.</summary>
    /// <returns>False if probing has started anew since the plan. The request must then be dropped.</returns>
    public bool TrySend(in Append append, in LeaderView view)
    {
        if (append.Epoch != _epoch)
        {
            return false;
        }

        if (append.IsBypass)
        {
            (_bypasses, _bypassedAt) = (_bypasses + 1, view.Now);
        }
        else
        {
            Invariant.Holds(append.Previous == _next - 1, "entries must be sent without a gap");
            Invariant.Holds(_flow == Flow.Streaming || _requests == 0, "a probe must be the only request in flight");
            (_requests, _bytes, _sentAt) = (_requests + 1, _bytes + append.Bytes, view.Now);
            _next = append.Last + 1;
            _sentCommit = Math.Min(append.Committed, append.Last);
        }

        // This request serves as the heartbeat and confirms the reads, unless so many bytes are in flight that it will
        // arrive late. Both then stay due, and the next plan sends a bypassing heartbeat.
        if (append.IsBypass || !IsCongested)
        {
            (_isHeartbeatDue, _sentRead) = (false, append.Read);
        }

        return true;
    }

    /// <summary>Records the reply to a request.</summary>
    /// <param name="first">The first index in the leader's log.</param>
    /// <returns>Whether only a snapshot can help the member.</returns>
    public bool OnReply(in Append append, in AppendReply reply, long first)
    {
        Release(append);
        var counts = reply.Term <= term && reply.Recovery != RecoveryStage.TermUnknown;
#if CHAOS
        counts |= reply.Term <= term && Mutant.Is(ReplicationMutants.CountUnknownTerm);
        ConfirmedRead = counts && Mutant.Is(ReplicationMutants.ConfirmByStaleReply) ? _wantedRead : ConfirmedRead;
        Match = counts && append.IsBypass && Mutant.Is(ReplicationMutants.CommitByHeartbeat) ? _next - 1 : Match;
#endif
        ConfirmedRead = counts ? Math.Max(ConfirmedRead, append.Read) : ConfirmedRead;
        Match = counts ? Match : 0;
        if (append.IsPoll && append.Epoch == _epoch)
        {
            // A read replica has only committed entries, so all of its log matches.
            var end = Math.Min(reply.LastIndex, append.Committed);
            (Match, AwaitsSnapshot) = (counts ? end : 0, false);
            BecomeResponding(counts);
            ProbeFrom(end + 1);
        }

        // The reply to a bypassing heartbeat, or to a request of an old epoch, says nothing about where to continue.
        if (append.IsBypass || append.Epoch != _epoch)
        {
            return false;
        }

        Invariant.Holds(_flow != Flow.Paused, "a paused replication window must not have sent anything in its epoch");
        BecomeResponding(counts);
        if ((HeartbeatResult)reply.Response is HeartbeatResult.Replicated or HeartbeatResult.ReplicatedWithLeaderTerm)
        {
            OnAccepted(append, reply);
            return false;
        }

        return OnRejected(append, reply, first);
    }

    /// <summary>Records that a request got no reply.</summary>
    /// <param name="isTimeout">Whether the member was silent. A broken connection gets a second try at once.</param>
    public void OnFailure(in Append append, bool isTimeout)
    {
#if CHAOS
        if (Mutant.Is(ReplicationMutants.ForgetLostAppend))
        {
            return;
        }

#endif
        Release(append);
        if (append.IsPoll && append.Epoch == _epoch)
        {
            BecomeSilent();
        }

        if (append.IsBypass || append.Epoch != _epoch)
        {
            return;
        }

        Invariant.Holds(_flow != Flow.Paused, "a paused replication window must not have sent anything in its epoch");

        // After a first failure, an empty probe follows at once. If the request was such a probe already, the member is
        // down, and the next one waits for a heartbeat.
        var wasEmptyProbe = _flow == Flow.ProbingEmpty;
        if (isTimeout || wasEmptyProbe || IsDown)
        {
            BecomeSilent();
        }

#if CHAOS
        Match = Mutant.Is(Mutant.CountSnapshot) ? 0 : Match;
#endif
        Restart(wasEmptyProbe ? Flow.Paused : Flow.ProbingEmpty, Math.Max(Match, append.Previous) + 1);
    }

    /// <summary>The member's log matches up to the request's last entry, so the stream continues from there.</summary>
    private void OnAccepted(in Append append, in AppendReply reply)
    {
        BecomeStreaming();
        (_skipTo, AwaitsSnapshot) = (AwaitsSnapshot ? reply.LastIndex : 0, false);
        Match = _contact == Contact.Counting ? Math.Max(Match, append.Last) : 0;
        KnownCommit = Math.Max(KnownCommit, Math.Min(append.Committed, append.Last));
#if CHAOS
        Match = _contact == Contact.Counting && Mutant.Is(ReplicationMutants.CommitByStaleReply) ? _next - 1 : Match;
        Match = Mutant.Is(Mutant.CountSnapshot) ? Math.Min(Match, _next - 1) : Match;
#endif
        Invariant.Holds(Match < _next, "a member may acknowledge only entries that were sent to it");
    }

    /// <returns>Whether only a snapshot can help the member.</returns>
    private bool OnRejected(in Append append, in AppendReply reply, long first)
    {
        // The member may have lost entries with its disk, or have set its log aside. But if a request of the stream has
        // only overtaken an earlier one, the member still has all that it has acknowledged, and stays healthy.
        var hasOvertaken = _flow == Flow.Streaming && reply.LastIndex >= Match && reply.LastIndex < append.Previous;
        Match = hasOvertaken && append.Previous >= first ? Match : 0;
        if (reply.Term > term || append.Previous < first)
        {
            // Stepping back can't help: this leader is deposed, or its log has no earlier entry, and the member needs a
            // snapshot. Repeat an empty probe at each heartbeat.
            Restart(Flow.Paused, append.Previous + 1);
#if CHAOS
            Match = _contact == Contact.Counting && Mutant.Is(Mutant.CountSnapshot) ? long.MaxValue / 2 : Match;
#endif
            AwaitsSnapshot = reply.Term <= term;
            return AwaitsSnapshot;
        }

        // Step back, at least to the end of the member's log, and at most to the start of the leader's.
        Restart(Flow.Probing, Math.Max(first, Math.Min(append.Previous + 1 - _stepBack, reply.LastIndex + 1)));
        _stepBack = Math.Min(_stepBack * 2, int.MaxValue);
        return false;
    }

    private void BecomeStreaming() => (_flow, _stepBack) = (Flow.Streaming, 1);

    /// <summary>Starts probing anew at an index, in a new epoch.</summary>
    private void Restart(Flow probing, long index) => (_flow, _next, _epoch) = (probing, index, _epoch + 1);

    /// <summary>Like <see cref="Restart"/>, but empty probes stay empty, and a pause goes on.</summary>
    private void ProbeFrom(long index) => Restart(_flow == Flow.Streaming ? Flow.Probing : _flow, index);

    private void EndPause() => _flow = _flow == Flow.Paused ? Flow.ProbingEmpty : _flow;

    private void BecomeResponding(bool counts) => _contact = counts ? Contact.Counting : Contact.NotCounting;

    private void BecomeSilent() => _contact = Contact.Silent;

    /// <summary>
    /// Whether a delay from <see cref="Pacing"/> allows sending now. If it is a time to wait, it becomes
    /// <paramref name="retryIn"/>.
    /// </summary>
    private static bool IsDue(TimeSpan? delay, ref TimeSpan? retryIn)
    {
        retryIn = delay > TimeSpan.Zero ? delay : retryIn;
        return delay == TimeSpan.Zero;
    }

    private bool IsCongested => _bytes > SmallBytes;

    /// <summary>Stops counting a request as in flight.</summary>
    private void Release(in Append append)
    {
        _bypasses -= append.IsBypass ? 1 : 0;
        _requests -= append.IsBypass ? 0 : 1;
        _bytes -= append.Bytes;
        Invariant.Holds(_bypasses >= 0 && _requests >= 0 && _bytes >= 0, "each append request must complete only once");
    }
}
