using System.Diagnostics;
using System.Runtime.CompilerServices;
using DotNext.Net.Cluster;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Raft;

/// <summary>
/// Replicates this node's log to one member, during one term. Its <see cref="AppendWindow"/> decides which request is
/// next; this class reads the entries, sends the request, and passes the reply on. It has no task of its own: whichever
/// thread appends an entry or receives a reply calls <see cref="Send"/>.
/// </summary>
internal sealed class AppendStream
{
    private readonly IRaftLog _log;
    private readonly IPeerLink _link;

    // Calls Send again when a request had to wait for a gap in time (see Pacing).
    private readonly Alarm _alarm;

    // Guards the window and _isSending.
    private readonly Lock _gate = new();
    private readonly AppendWindow _window;

    // Whether a thread is in SendAll. There is only one, so that requests reach the link in their order.
    private bool _isSending;

    public AppendStream(IAppendSource source, PeerMember peer, IRaftLog log, AppendWindow window)
    {
        (Source, Peer, _log, _window, _link) = (source, peer, log, window, peer.Link!);
        _alarm = new Alarm(Send);
    }

    public IAppendSource Source { get; }

    public PeerMember Peer { get; }

    /// <inheritdoc cref="MemberStatus.FedBy"/>
    public string? FedBy { get; set; }

    /// <inheritdoc cref="LeaderView.OnlyPolls"/>
    public bool OnlyPolls { get; set; }

    /// <summary>Whether the member feeds read replicas, and so must learn of each commit at once.</summary>
    public bool IsToFeeder { get; set; }

    /// <summary>Whether the member depends on this stream for its entries and snapshots.</summary>
    public bool IsSupplying => !OnlyPolls && !Source.HasEnded;

    /// <summary>Whether the member has replied, and has not been down since.</summary>
    public bool Responds => Locked(static window => window.Responds == true);

    /// <summary>
    /// Whether the member is getting what it lacks, however slowly. A request fails when its bytes stop arriving.
    /// </summary>
    public bool IsAdvancing =>
        Locked(static window => window.Responds != false)
        && (!Locked(static window => window.AwaitsSnapshot) || Peer.Snapshots?.IsRunning == true);

    public long Term => Source.Term;

    /// <inheritdoc cref="AppendWindow.Match"/>
    public long Match => Locked(static window => window.Match);

    /// <inheritdoc cref="AppendWindow.ConfirmedRead"/>
    public long ConfirmedRead => Locked(static window => window.ConfirmedRead);

    /// <inheritdoc cref="AppendWindow.KnownCommit"/>
    public long KnownCommit => Locked(static window => window.KnownCommit);

    /// <inheritdoc cref="AppendWindow.IsDown"/>
    public bool IsDown => Locked(static window => window.IsDown);

    /// <inheritdoc cref="AppendWindow.IsIdle"/>
    public bool IsIdle => Locked(static window => window.IsIdle);

    /// <inheritdoc cref="AppendWindow.OnHeartbeatDue"/>
    public bool OnHeartbeatDue()
    {
        var counts = Locked(static window => window.OnHeartbeatDue());
        Send();
        return counts;
    }

    /// <inheritdoc cref="AppendWindow.Want"/>
    public void Want(long read, long committed)
    {
        lock (_gate)
        {
            _window.Want(read, committed);
        }

        Send();
    }

    /// <summary>
    /// Sends the requests that are due. If another thread is sending, this returns, and that one sends them.
    /// </summary>
    public void Send()
    {
        try
        {
            SendAll();
        }
        catch (Exception stopping) when (stopping is ObjectDisposedException or LogFailedException)
        {
            // The log is closed, or has already ended the node.
        }
        catch (Exception failure)
        {
            BackgroundTasks.Report("replication", OnFailure.EndNode, failure);
        }
    }

    private T Locked<T>(Func<AppendWindow, T> use)
    {
        lock (_gate)
        {
            return use(_window);
        }
    }

    private void SendAll()
    {
        for (var isAlreadySender = false; Plan(isAlreadySender) is var (plan, view); isAlreadySender = true)
        {
            // Read outside the lock, because old entries come from the disk.
            var entries = plan.Last > plan.Previous ? _log.Read(plan.Previous + 1, plan.Last, plan.Bytes) : [];
            var previousTerm = plan.Previous == 0 ? 0 : _log.TermAt(plan.Previous);
            if (plan.IsBypass && previousTerm is null)
            {
                // The heartbeat's previous entry was compacted. Use index 0, at which every log matches.
                (plan, previousTerm) = (plan with { Previous = 0, Last = 0 }, 0);
            }

            // Check the leadership only after reading, because a newer leader may have replaced the entries, and those
            // must not be sent under the old term. If they were compacted meanwhile, the next plan sees that.
            var wereCompacted = previousTerm is null || (entries.Count == 0 && plan.Last > plan.Previous);
            if (Source.HasEnded || wereCompacted)
            {
                continue;
            }

            var append = plan with { Last = plan.Previous + entries.Count, Bytes = BytesOf(entries) };
            lock (_gate)
            {
                if (!_window.TrySend(append, view))
                {
                    continue;
                }
            }

            var request = new AppendRequest(
                Term,
                append.Previous,
                previousTerm!.Value,
                append.Committed,
                Source.State,
                entries
            )
            {
                OnBehalfOf = Source.OnBehalfOf,
            };
            BackgroundTasks.Forget("replication", OnFailure.EndNode, ExchangeAsync(append, request));
        }
    }

    private static int BytesOf(IReadOnlyList<LogEntry> entries)
    {
        var bytes = 0;
        for (var at = 0; at < entries.Count; at++)
        {
            bytes += Frame.EntryHeadLength + entries[at].Payload.Length;
        }

        return bytes;
    }

    /// <summary>
    /// Plans the next request; null if there is none, or if another thread is sending. A caller that gets a plan
    /// becomes the only sending thread, and must call again, with <paramref name="isAlreadySender"/>, until it gets
    /// null.
    /// </summary>
    private (Append Plan, LeaderView View)? Plan(bool isAlreadySender)
    {
        lock (_gate)
        {
            if (_isSending && !isAlreadySender)
            {
                return null;
            }

            _isSending = false;
            if (Source.HasEnded || Source.IsStalled || Peer.IsClosed)
            {
                return null;
            }

            var view = new LeaderView(
                _log.FirstIndex,
                Source.LastIndexFor(Peer),
                Source.Committed,
                Source.NewestRead,
                _link.PacingOf(PeerChannel.Entries),
                Stopwatch.GetElapsedTime(0)
            )
            {
                OnlyPolls = OnlyPolls,
            };
            _window.Want(read: 0, IsToFeeder ? view.Committed : 0);
            var plan = _window.Plan(view, out var retryIn);
            _alarm.Set(retryIn);
            _isSending = plan is not null;
            return plan is { } append ? (append, view) : null;
        }
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    private async ValueTask ExchangeAsync(Append append, AppendRequest request)
    {
        AppendReply reply;
        try
        {
            // Never continue on the thread that is in SendAll. The reply may resume a reader's code here, and nothing
            // could be sent while that runs.
            reply = await Peer.AppendAsync(request, append.IsBypass, Source.Ended)
                .ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        }
        catch (Exception lost)
            when (lost is MemberUnavailableException or OperationCanceledException or ObjectDisposedException)
        {
            // A timeout is a cancellation, wrapped by the link's exception and then by the member's.
            var isTimeout = lost.InnerException?.InnerException is OperationCanceledException;

            // However a request ends, it must leave the window. Otherwise the next probe would wait for ever.
            lock (_gate)
            {
                _window.OnFailure(append, isTimeout);
            }

            Send();
            return;
        }

        bool needsSnapshot;
        long matchBefore;
        long match;
        lock (_gate)
        {
            matchBefore = _window.Match;
            needsSnapshot = _window.OnReply(append, reply, _log.FirstIndex);
            match = _window.Match;
        }

        if (needsSnapshot && IsSupplying)
        {
            Peer.Snapshots?.StartIfIdle(Term);
        }

        if (match > 0)
        {
            // Remember what the member must still have after a restart, so that a rollback of its disk is detected.
            Peer.Watermark.Raise(Term, Math.Min(match, append.Committed));
        }

        if (match > matchBefore)
        {
            Source.TryCommit();
            Peer.OnMatched();
        }

        Send();
        Source.CompleteReads();
    }
}
