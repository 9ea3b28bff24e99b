using DotNext.Net.Cluster.Consensus.Raft;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Raft;

/// <summary>What <see cref="AppendWindow"/> needs to know of the leader and the link at one moment.</summary>
/// <param name="First">The first index in the leader's log.</param>
/// <param name="Last">The last index that the member may get.</param>
/// <param name="Committed">The leader's commit index.</param>
/// <param name="Read">The number of the newest read. Reads are numbered as they begin.</param>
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
);

/// <summary>
/// One request to a member. As a plan, <c>Last</c> and <c>Bytes</c> are upper limits. The sender reads the entries,
/// and sets both to what it has got.
/// </summary>
/// <param name="Previous">The index before its first entry.</param>
/// <param name="Last">The index of its last entry; <paramref name="Previous"/> for a heartbeat.</param>
/// <param name="Bytes">The bytes of its entries.</param>
/// <param name="Committed">The commit index that it carries.</param>
/// <param name="Read">The newest read that began before it. Its reply confirms no later one.</param>
/// <param name="Epoch">Rises whenever the window goes back. A reply of an earlier epoch does not move it.</param>
/// <param name="IsBypass">Whether it is a heartbeat that passes the entries in flight.</param>
internal readonly record struct Append(
    long Previous,
    long Last,
    int Bytes,
    long Committed,
    long Read,
    int Epoch,
    bool IsBypass
);

/// <summary>
/// Decides what a leader sends to one member in one term, and what the replies prove. It has no clock, tasks, locks or
/// sockets. Replies may come late, in any order, or never: each proves only what its own request carried.
/// </summary>
/// <remarks>
/// The window probes, with one request at a time, until the member accepts one. Then it streams: it sends the newest
/// entries without waiting for replies, as <see cref="Pacing"/> and <see cref="MaxBytes"/> allow. A rejection or a
/// failure makes it probe again.
/// </remarks>
/// <param name="next">The first index to send.</param>
/// <param name="chunkBytes">The maximum bytes of entries in one request.</param>
internal sealed class AppendWindow(long term, long next, int chunkBytes)
{
    /// <summary>No entries follow this many bytes in flight. They fill 200 Mbit/s at a round trip of 150 ms.</summary>
    public const int MaxBytes = 4 << 20;

    /// <summary>A heartbeat does not queue behind more bytes than this, and a probe carries no more.</summary>
    public const int SmallBytes = 32 << 10;

    // The first index that was not sent. Match < _next.
    private long _next = next;
    private int _epoch;
    private bool _isProbing = true;

    // How many entries the next rejection goes back. It doubles, because a deposed leader may have many to replace.
    private long _stepBack = 1;

    // After a failure, and while the member needs a snapshot, probes carry no entries. All but the first of them wait
    // for the next heartbeat.
    private bool _isProbeEmpty;
    private bool _isPaused;

    // A snapshot may end far beyond the leader's first entry. The window then tries the end of the member's log once.
    private bool _awaitsSnapshot;
    private long _skipTo;

    // IsDown at the last heartbeat.
    private bool _wasDown;

    // The requests in flight, of all epochs, and when the last one was sent; the same for those that bypass them.
    private int _requests;
    private long _bytes;
    private TimeSpan _sentAt;
    private int _bypasses;
    private TimeSpan _bypassedAt;

    // What is owed to the member, and how much of it has been sent.
    private bool _isHeartbeatDue;
    private long _wantedRead;
    private long _sentRead;
    private long _wantedCommit;
    private long _sentCommit;

    /// <summary>The last index that the member is known to have on disk; 0 if that is unknown.</summary>
    public long Match { get; private set; }

    /// <summary>The newest read after whose start the member was still in this term.</summary>
    public long ConfirmedRead { get; private set; }

    /// <summary>The last index that the member knows to be committed.</summary>
    public long KnownCommit { get; private set; }

    /// <summary>Whether the member does not respond, or its responses do not count.</summary>
    public bool IsDown { get; private set; }

    /// <summary>Whether a request would be sent at once, and probably be accepted.</summary>
    public bool IsIdle => _requests == 0 && !_isProbing && !IsDown;

    /// <summary>Called once in each heartbeat interval.</summary>
    /// <returns>
    /// Whether the member still counts for the leader's majority. It has one interval of grace, because the leader may
    /// not have asked another member yet that has just come back.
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

    /// <summary>Returns the request to send now, if there is one.</summary>
    /// <param name="view">The leader.</param>
    /// <param name="retryIn">When to ask again even if nothing has happened; null for no need.</param>
    public Append? Plan(in LeaderView view, out TimeSpan? retryIn)
    {
        retryIn = null;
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
            // This may arrive before the entries in flight, so it builds only on those that the member has.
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

        // On a short link a commit travels with the next request, unless a read needs it. That saves half of the
        // messages. On a long link a reader could not make up for the delay.
        var commit = Math.Min(Pacing.IsLong(view.RoundTrip) ? view.Committed : _wantedCommit, _next - 1);
        var isNeeded = hasEntries || needsReply || commit > _sentCommit;
        return isNeeded && IsDue(Pacing.Delay(view.RoundTrip, _requests, view.Now - _sentAt), ref retryIn)
            ? append
            : null;
    }

    /// <summary>Records that a planned request is about to be sent.</summary>
    /// <returns>False if the window has gone back since the plan. The request must then be dropped.</returns>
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

        // A request that is slow to arrive leaves the heartbeat and the reads to one that passes it.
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

        // A member that has lost its term receives entries, but may have promised a later leader to reject them.
        var counts = reply.Term <= term && reply.Recovery != RecoveryStage.TermUnknown;
#if CHAOS
        counts |= reply.Term <= term && Mutant.Is(ReplicationMutants.CountUnknownTerm);
        ConfirmedRead = counts && Mutant.Is(ReplicationMutants.ConfirmByStaleReply) ? _wantedRead : ConfirmedRead;
        Match = counts && append.IsBypass && Mutant.Is(ReplicationMutants.CommitByHeartbeat) ? _next - 1 : Match;
#endif
        ConfirmedRead = counts ? Math.Max(ConfirmedRead, append.Read) : ConfirmedRead;
        Match = counts ? Match : 0;
        if (append.IsBypass || append.Epoch != _epoch)
        {
            return false;
        }

        IsDown = !counts;
        _isProbeEmpty = false;
        if ((HeartbeatResult)reply.Response is HeartbeatResult.Replicated or HeartbeatResult.ReplicatedWithLeaderTerm)
        {
            (_isProbing, _stepBack) = (false, 1);
            (_skipTo, _awaitsSnapshot) = (_awaitsSnapshot ? reply.LastIndex : 0, false);
            Match = counts ? Math.Max(Match, append.Last) : 0;
            KnownCommit = Math.Max(KnownCommit, Math.Min(append.Committed, append.Last));
#if CHAOS
            Match = counts && Mutant.Is(ReplicationMutants.CommitByStaleReply) ? _next - 1 : Match;
            Match = Mutant.Is(Mutant.CountSnapshot) ? Math.Min(Match, _next - 1) : Match;
#endif
            Invariant.Holds(Match < _next, "a member acknowledges only what it was sent");
            return false;
        }

        // The member may have lost entries: its disk was lost, or its log was set aside.
        Match = 0;
        if (reply.Term > term || append.Previous < first)
        {
            ProbeFrom(append.Previous + 1);
            (_isProbeEmpty, _isPaused) = (true, true);
#if CHAOS
            Match = counts && Mutant.Is(Mutant.CountSnapshot) ? long.MaxValue / 2 : Match;
#endif
            _awaitsSnapshot = reply.Term <= term;
            return _awaitsSnapshot;
        }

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
        if (append.IsBypass || append.Epoch != _epoch)
        {
            return;
        }

        _isPaused = _isProbeEmpty;
        IsDown |= isTimeout || _isProbeEmpty;
        _isProbeEmpty = true;
#if CHAOS
        Match = Mutant.Is(Mutant.CountSnapshot) ? 0 : Match;
#endif
        ProbeFrom(Math.Max(Match, append.Previous) + 1);
    }

    private static bool IsDue(TimeSpan? delay, ref TimeSpan? retryIn)
    {
        retryIn = delay > TimeSpan.Zero ? delay : retryIn;
        return delay == TimeSpan.Zero;
    }

    private bool IsCongested(in LeaderView view) => view.CanBypass && _bytes > SmallBytes;

    private void ProbeFrom(long index) => (_next, _epoch, _isProbing) = (index, _epoch + 1, true);

    private void Release(in Append append)
    {
        _bypasses -= append.IsBypass ? 1 : 0;
        _requests -= append.IsBypass ? 0 : 1;
        _bytes -= append.Bytes;
        Invariant.Holds(_bypasses >= 0 && _requests >= 0 && _bytes >= 0, "each request ends once");
    }
}
