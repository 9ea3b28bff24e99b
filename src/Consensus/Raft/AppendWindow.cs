using DotNext.Net.Cluster.Consensus.Raft;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Raft;

/// <summary>What <see cref="AppendWindow"/> needs to know of the leader and the link at one moment.</summary>
/// <param name="First">The first index in the leader's log.</param>
/// <param name="Last">The last index that the member may get.</param>
/// <param name="Committed">The leader's commit index.</param>
/// <param name="Read">The number of the newest linearizable read. Reads are numbered as they begin.</param>
/// <param name="RoundTrip">The link's round trip, for <see cref="Pacing"/>.</param>
/// <param name="CanBypass">Whether the link can send a heartbeat past the entries in flight.</param>
/// <param name="Now">The time, from any fixed start.</param>
internal readonly record struct LeaderView(
    long First,
    long Last,
    long Committed,
    long Read,
    TimeSpan RoundTrip,
    bool CanBypass,
    TimeSpan Now
)
{
    /// <summary>Whether the member is a read replica that the leader does not feed itself.</summary>
    public bool OnlyPolls { get; init; }
}

/// <summary>
/// One request to a member. As a plan, <c>Last</c> and <c>Bytes</c> are upper limits. The sender reads the entries,
/// and sets both to what it has got.
/// </summary>
/// <param name="Previous">The index before its first entry.</param>
/// <param name="Last">The index of its last entry; <paramref name="Previous"/> for a heartbeat.</param>
/// <param name="Bytes">The bytes of its entries.</param>
/// <param name="Committed">The commit index that it carries.</param>
/// <param name="Read">
/// The number of the newest read that began before this request. The reply confirms the leadership for that read and
/// all earlier ones.
/// </param>
/// <param name="Epoch">
/// The window's epoch when the request was planned. It rises each time that probing starts anew.
/// </param>
/// <param name="IsBypass">
/// Whether it is a heartbeat that overtakes the entries in flight, on a connection of its own.
/// </param>
internal readonly record struct Append(
    long Previous,
    long Last,
    int Bytes,
    long Committed,
    long Read,
    int Epoch,
    bool IsBypass
)
{
    /// <summary>Whether it is a bypassing heartbeat that asks how far a feeder has brought the member.</summary>
    public bool IsPoll { get; init; }
}

/// <summary>
/// Decides what a leader sends to one member in one term, and what the replies prove. It has no clock, tasks, locks or
/// sockets. Replies may come late, in any order, or never: each proves only what its own request carried.
/// </summary>
/// <remarks>
/// It keeps Raft's next index and match index for the member, and has two modes, as in etcd:
/// <list type="bullet">
/// <item>Probing: it sends one request at a time, and steps back until the member's log matches.</item>
/// <item>Streaming: it sends new entries without waiting for replies, as <see cref="Pacing"/> allows.</item>
/// </list>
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
    private bool _isProbing = true;

    // How many entries the next rejection goes back. It doubles, because a deposed leader may have many to replace.
    private long _stepBack = 1;

    // After a failure, and while the member needs a snapshot, probes carry no entries.
    private bool _isProbeEmpty;

    // Whether to send nothing until the next heartbeat is due, so that a member that is down is not probed in a loop.
    private bool _isPaused;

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
    public bool IsDown { get; private set; }

    /// <summary>Whether the member responds, even if that does not count; null until that is known.</summary>
    public bool? Responds { get; private set; }

    /// <summary>Whether only a snapshot can help the member.</summary>
    public bool AwaitsSnapshot { get; private set; }

    /// <summary>Whether a request would be sent at once, and probably be accepted.</summary>
    public bool IsIdle => _requests == 0 && !_isProbing && !IsDown;

    /// <summary>Called once in each heartbeat interval.</summary>
    /// <returns>
    /// Whether the member still counts for the leader's majority. It stops counting only when it is down at two
    /// heartbeats in a row. Otherwise, if B fails just as C comes back, the leader would step down before it has tried
    /// C.
    /// </returns>
    public bool OnHeartbeatDue()
    {
        var staysDown = IsDown && _wasDown;
        (_isHeartbeatDue, _isPaused, _wasDown) = (true, false, IsDown);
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
            return (_isHeartbeatDue || Responds is null) && _bypasses == 0 ? poll : null;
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
        if (_isPaused)
        {
            return null;
        }

        var needsReply = _isHeartbeatDue || _wantedRead > _sentRead;
        if (needsReply && IsCongested(view))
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

        var hasEntries = _next <= view.Last && _bytes < MaxBytes && !_isProbeEmpty;
        var last = hasEntries ? view.Last : _next - 1;
        var append = new Append(_next - 1, last, chunkBytes, view.Committed, view.Read, _epoch, IsBypass: false);
        if (_isProbing)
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
            Invariant.Holds(append.Previous == _next - 1, "entries are sent without a gap");
            (_requests, _bytes, _sentAt) = (_requests + 1, _bytes + append.Bytes, view.Now);
            _next = append.Last + 1;
            _sentCommit = Math.Min(append.Committed, append.Last);
        }

        // This request serves as the heartbeat and confirms the reads, unless so many bytes are in flight that it will
        // arrive late. Both then stay due, and the next plan sends a bypassing heartbeat.
        if (append.IsBypass || !IsCongested(view))
        {
            (_isHeartbeatDue, _sentRead) = (false, append.Read);
        }

        return true;
    }

    /// <summary>Records the reply to a request.</summary>
    /// <param name="append">The request.</param>
    /// <param name="first">The first index in the leader's log.</param>
    /// <returns>Whether only a snapshot can help the member.</returns>
    public bool OnReply(in Append append, in AppendReply reply, long first)
    {
        Release(append);

        // Whether the reply counts toward a majority. It does not if the member is in a later term. Nor does it if the
        // member has lost its term with its disk: it may have promised a later leader to reject these entries.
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
            (Match, IsDown, Responds, AwaitsSnapshot) = (counts ? end : 0, !counts, true, false);
            ProbeFrom(end + 1);
        }

        // The reply to a bypassing heartbeat, or to a request of an old epoch, says nothing about where to continue.
        if (append.IsBypass || append.Epoch != _epoch)
        {
            return false;
        }

        (IsDown, Responds) = (!counts, true);
        _isProbeEmpty = false;
        if ((HeartbeatResult)reply.Response is HeartbeatResult.Replicated or HeartbeatResult.ReplicatedWithLeaderTerm)
        {
            // Accepted: the member's log matches up to the request's last entry, so stream from here.
            (_isProbing, _stepBack) = (false, 1);
            (_skipTo, AwaitsSnapshot) = (AwaitsSnapshot ? reply.LastIndex : 0, false);
            Match = counts ? Math.Max(Match, append.Last) : 0;
            KnownCommit = Math.Max(KnownCommit, Math.Min(append.Committed, append.Last));
#if CHAOS
            Match = counts && Mutant.Is(ReplicationMutants.CommitByStaleReply) ? _next - 1 : Match;
            Match = Mutant.Is(Mutant.CountSnapshot) ? Math.Min(Match, _next - 1) : Match;
#endif
            Invariant.Holds(Match < _next, "a member acknowledges only what it was sent");
            return false;
        }

        // Rejected. Forget the match, because the member may have lost entries with its disk, or have set its log
        // aside.
        Match = 0;
        if (reply.Term > term || append.Previous < first)
        {
            // Stepping back can't help: this leader is deposed, or its log has no earlier entry, and the member needs a
            // snapshot. Repeat an empty probe at each heartbeat.
            ProbeFrom(append.Previous + 1);
            (_isProbeEmpty, _isPaused) = (true, true);
#if CHAOS
            Match = counts && Mutant.Is(Mutant.CountSnapshot) ? long.MaxValue / 2 : Match;
#endif
            AwaitsSnapshot = reply.Term <= term;
            return AwaitsSnapshot;
        }

        // Step back, at least to the end of the member's log, and at most to the start of the leader's.
        ProbeFrom(Math.Max(first, Math.Min(append.Previous + 1 - _stepBack, reply.LastIndex + 1)));
        _stepBack = Math.Min(_stepBack * 2, int.MaxValue);
        return false;
    }

    /// <summary>Records that a request got no reply.</summary>
    /// <param name="append">The request.</param>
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
            (IsDown, Responds) = (true, false);
        }

        if (append.IsBypass || append.Epoch != _epoch)
        {
            return;
        }

        // After a first failure, an empty probe follows at once. If the request was such a probe already, the member is
        // down, and the next one waits for a heartbeat.
        _isPaused = _isProbeEmpty;
        IsDown |= isTimeout || _isProbeEmpty;
        Responds = IsDown ? false : Responds;
        _isProbeEmpty = true;
#if CHAOS
        Match = Mutant.Is(Mutant.CountSnapshot) ? 0 : Match;
#endif
        ProbeFrom(Math.Max(Match, append.Previous) + 1);
    }

    /// <summary>
    /// Whether a delay from <see cref="Pacing"/> allows sending now. If it is a time to wait, it becomes
    /// <paramref name="retryIn"/>.
    /// </summary>
    private static bool IsDue(TimeSpan? delay, ref TimeSpan? retryIn)
    {
        retryIn = delay > TimeSpan.Zero ? delay : retryIn;
        return delay == TimeSpan.Zero;
    }

    private bool IsCongested(in LeaderView view) => view.CanBypass && _bytes > SmallBytes;

    private void ProbeFrom(long index) => (_next, _epoch, _isProbing) = (index, _epoch + 1, true);

    /// <summary>Stops counting a request as in flight.</summary>
    private void Release(in Append append)
    {
        _bypasses -= append.IsBypass ? 1 : 0;
        _requests -= append.IsBypass ? 0 : 1;
        _bytes -= append.Bytes;
        Invariant.Holds(_bypasses >= 0 && _requests >= 0 && _bytes >= 0, "each request ends once");
    }
}
