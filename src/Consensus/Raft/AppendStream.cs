using System.Diagnostics;
using System.Runtime.CompilerServices;
using DotNext.Net.Cluster;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Raft;

/// <summary>
/// Sends one member the requests that its <see cref="AppendWindow"/> plans, for one leadership. It has no task of its
/// own: the thread that brings news, such as an entry or a reply, sends what follows from it.
/// </summary>
internal sealed class AppendStream
{
    private readonly Leadership _leader;
    private readonly IRaftLog _log;
    private readonly IPeerLink _link;
    private readonly Alarm _alarm;

    // Guards the window and _isSending.
    private readonly Lock _gate = new();
    private readonly AppendWindow _window;

    // Whether a thread is in SendAll. There is only one, so that requests reach the link in their order.
    private bool _isSending;

    public AppendStream(Leadership leader, PeerMember peer, IRaftLog log, AppendWindow window)
    {
        (_leader, Peer, _log, _window, _link) = (leader, peer, log, window, peer.Link!);
        _alarm = new Alarm(Send);
    }

    public PeerMember Peer { get; }

    public long Term => _leader.Term;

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

    /// <summary>Sends what is due. If another thread is sending, that one finds it.</summary>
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
        for (var isSender = false; Plan(isSender) is var (plan, view); isSender = true)
        {
            // Read outside the lock, because old entries come from the disk.
            var entries = plan.Last > plan.Previous ? _log.Read(plan.Previous + 1, plan.Last, plan.Bytes) : [];
            var previousTerm = plan.Previous == 0 ? 0 : _log.TermAt(plan.Previous);
            if (plan.IsBypass && previousTerm is null)
            {
                // Every log matches before its first entry.
                (plan, previousTerm) = (plan with { Previous = 0, Last = 0 }, 0);
            }

            // Check after reading: the entries may be a newer leader's, and must not be sent under the old term. If
            // they were compacted meanwhile, the next plan sees that.
            var wereCompacted = previousTerm is null || (entries.Count == 0 && plan.Last > plan.Previous);
            if (_leader.HasEnded || wereCompacted)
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
                _leader.State,
                entries
            );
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

    /// <summary>Plans the next request. The caller is the sending thread for as long as it gets one.</summary>
    private (Append Plan, LeaderView View)? Plan(bool isSender)
    {
        lock (_gate)
        {
            if (_isSending && !isSender)
            {
                return null;
            }

            _isSending = false;
            if (_leader.HasEnded || _leader.IsStalled || Peer.IsClosed)
            {
                return null;
            }

            var view = new LeaderView(
                _log.FirstIndex,
                _leader.LastIndexFor(Peer),
                _leader.Committed,
                _leader.NewestRead,
                _link.PacingOf(PeerChannel.Entries),
                _link.SupportsStreaming,
                Stopwatch.GetElapsedTime(0)
            );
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
            // Never continue on the sending thread: the reply may resume a reader, and nothing is sent meanwhile.
            reply = await Peer.AppendAsync(request, append.IsBypass, _leader.Ended)
                .ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        }
        catch (Exception lost)
            when (lost is MemberUnavailableException or OperationCanceledException or ObjectDisposedException)
        {
            // However a request ends, it must leave the window. Otherwise the next probe would wait for ever.
            lock (_gate)
            {
                _window.OnFailure(append, isTimeout: lost.InnerException?.InnerException is OperationCanceledException);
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

        if (needsSnapshot)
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
            _leader.TryCommit();
            Peer.OnMatched();
        }

        Send();
        _leader.CompleteReads();
    }
}
