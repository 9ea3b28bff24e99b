using System.Collections.Concurrent;
using System.Threading.Channels;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Changes;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Shared;

namespace RaftCluster.Node.Features.Etcd.Watches;

/// <summary>
/// One call of etcd's <c>Watch</c> method, which carries any number of watches. A receiving task queues the client's
/// requests. The serving task, <see cref="RunAsync"/>, sleeps until it is woken, and then runs one round:
/// <list type="number">
/// <item>It checks whether the stream must end, and whether the client may still read what it watches.</item>
/// <item>It handles the queued requests, which create or cancel a watch, or ask for progress.</item>
/// <item>It sends the events of each watch that is due, which means that it may have events.</item>
/// <item>It sends progress notifications, which tell the client that it has all events up to a revision.</item>
/// </list>
/// Only the serving task writes, so a progress notification can never overtake an event. A round for changes that the
/// hub has cached for several watches runs on the hub's thread. The hub then counts its time, and forms larger batches
/// the more watches there are. All other rounds run on the thread pool.
/// </summary>
/// <remarks>
/// This part has the serving task. The others are Receiving (the receiving task), Requests (step 2), Progress (step 4)
/// and Limits. <c>_requestedProgress</c> is the revision at which the client asked for progress; 0 if it is not waiting
/// for any. Each watch after the first takes a slot in its caller's limit of open requests, until <c>ReleaseSlots</c>.
/// </remarks>
internal sealed partial class WatchStream(
    NodeServices api,
    NodeSession session,
    EtcdHeaders headers,
    FirstRevision firstRevision,
    EtcdCall call,
    IEtcdStream stream
)
{
    private const long AllWatches = -1;

    /// <summary>How many requests are queued, and handled in one batch.</summary>
    private const int MaxBatch = 64;

    /// <summary>
    /// How often a timer wakes the serving task, to check the leader and the token, and for progress.
    /// </summary>
    private static readonly TimeSpan _tickPeriod = TimeSpan.FromSeconds(1);

    /// <summary>The denial as etcd formats it in a cancel reason.</summary>
    private static readonly string _deniedReason =
        $"rpc error: code = PermissionDenied desc = {EtcdStatus.PermissionDenied.Text}";

    private static readonly TimeSpan _retryDelay = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan _maxRetryDelay = TimeSpan.FromMilliseconds(1280);

    /// <summary>The node's source of changes, which wakes the watches that they concern.</summary>
    private readonly ChangeHub _hub = api.Feeds;
    private readonly WatchSender _sender = new(headers, stream, call.NewBudget(), call.Account);
    private readonly Dictionary<long, Watch> _watches = [];

    /// <summary>Bounded, so that a client that sends requests faster than it reads responses has to wait.</summary>
    private readonly Channel<Received> _requests = Channel.CreateBounded<Received>(MaxBatch);

    private readonly ConcurrentQueue<Watch> _dueWatches = new();

    private readonly WakeSignal _wakeUps = new();

    /// <summary>Whether the serving task may be running on the hub's thread.</summary>
    private volatile bool _mayHoldHub;

    /// <summary>Set by the receiving task if it can't read a request. It ends the stream.</summary>
    private EtcdStatus? _receiveError;

    /// <summary>
    /// Whether the periodic work is due. With thousands of watches it is too expensive to do for each event.
    /// </summary>
    private volatile bool _isTickDue;

    /// <summary>The timestamp since which this node has known no leader; null while it knows one.</summary>
    private long? _leaderlessSince;

    /// <summary>Serves the stream until its client leaves or the node stops.</summary>
    /// <returns>How it ended.</returns>
    public async ValueTask<EtcdStatus> RunAsync()
    {
        // The hub limits how many feeds and streams the node serves at once.
        if (!_hub.TryEnter())
        {
            return EtcdStatus.TooManyRequests;
        }

        using var end = CancellationTokenSource.CreateLinkedTokenSource(call.Aborted);
        var period = _hub.Limits.ProgressInterval < _tickPeriod ? _hub.Limits.ProgressInterval : _tickPeriod;
        await using var timer = _hub.Time.CreateTimer(
            static stream => ((WatchStream)stream!).Tick(),
            this,
            period,
            period
        );
        using var onAbort = call.Aborted.UnsafeRegister(static stream => ((WatchStream)stream!).Wake(), this);
        var receiving = ReceiveAsync(end.Token);
        try
        {
            while (true)
            {
                var wakeUp = _wakeUps.WaitAsync();
                if (_mayHoldHub && wakeUp.IsCompleted)
                {
                    // A stream that stays busy must not keep the hub from the other readers.
                    _mayHoldHub = false;
                    await Task.Yield();
                }

                await wakeUp;
                call.Aborted.ThrowIfCancellationRequested();
                var endStatus = _receiveError ?? CheckStopAndLeader() ?? await RecheckAccessAsync();
                if (endStatus is not null)
                {
                    return endStatus;
                }

                await ServeRoundAsync();
            }
        }
        finally
        {
            // Leave the hub's thread, or the connection's next request could run on it.
            await Task.Yield();
            DisposeWatches();
            _hub.Leave();
            // Wait for the receiving task, because it must not read from the connection once the next HTTP request
            // could arrive.
            await end.CancelAsync();
            await receiving;
            while (_requests.Reader.TryRead(out var unhandled))
            {
                unhandled.Memory?.Dispose();
            }
        }
    }

    private void DisposeWatches()
    {
        foreach (var watch in _watches.Values)
        {
            watch.Dispose();
        }

        api.Get<EtcdMeters>().AddWatches(-_watches.Count);
        ReleaseSlots(remainingWatches: 0);

        // A watch that was still being created is not in the list, so its memory is released here.
        _newestWatchMemory?.Dispose();
    }

    private void Wake() => _wakeUps.Wake(inline: false);

    private void Tick()
    {
        stream.AbortIfStalled(EtcdLimits.MaxStall);
        _isTickDue = true;
        Wake();
    }

    /// <summary>
    /// Periodically checks that the client may still read what it watches, because its token may have been revoked or
    /// restricted.
    /// </summary>
    /// <returns>The status that ends the stream; null to continue.</returns>
    private async ValueTask<EtcdStatus?> RecheckAccessAsync()
    {
        if (!_isTickDue && !call.IsAccessCheckDue)
        {
            return null;
        }

        call.RecordAccessCheck();
        if (!call.TryFindCurrentCaller(out var currentCaller))
        {
            return EtcdStatus.InvalidToken;
        }

        // The caller's rights have changed. Cancel the watches whose keys it may no longer read.
        if (currentCaller != call.Caller)
        {
            call.Caller = currentCaller;
            foreach (var watch in _watches.Values.Where(watch => call.CheckRead(watch.Keys) is not null).ToList())
            {
                await CancelWatchAsync(watch, _deniedReason);
            }
        }

        return null;
    }

    /// <summary>Removes a watch, and tells the client. The reason is empty if the client has asked for that.</summary>
    private ValueTask CancelWatchAsync(Watch watch, string reason = "", long compactRevision = 0)
    {
        _ = _watches.Remove(watch.Id);
        watch.Dispose();
        ReleaseSlots(_watches.Count);
        api.Get<EtcdMeters>().AddWatches(-1);
        return stream.WriteAsync(
            new WatchResponse
            {
                Header = headers.At(api.Store.Applied.Revision),
                WatchId = watch.Id,
                Canceled = true,
                CompactRevision = compactRevision,
                CancelReason = reason,
            }
        );
    }

    /// <summary>Ends the stream if the node stops, or has long lacked a leader that the client requires.</summary>
    /// <returns>The status that ends the stream; null to continue.</returns>
    private EtcdStatus? CheckStopAndLeader()
    {
        _leaderlessSince = api.Consensus.Leadership.Leader is null
            ? _leaderlessSince ?? _hub.Time.GetTimestamp()
            : null;
        if (_hub.IsStopping)
        {
            return EtcdStatus.Stopped;
        }

        if (
            call.NeedsLeader
            && _leaderlessSince is { } since
            && _hub.Time.GetElapsedTime(since) >= EtcdLimits.MaxLeaderless
        )
        {
            return EtcdStatus.NoLeader;
        }

        return null;
    }

    /// <summary>
    /// Runs one round: a batch of the client's requests, then each watch that is due, then progress notifications. When
    /// the token must be checked again, the rest of the requests and watches wait for the next round, which does that.
    /// </summary>
    private async ValueTask ServeRoundAsync()
    {
        for (
            var taken = 0;
            taken < MaxBatch && !call.IsAccessCheckDue && _requests.Reader.TryRead(out var request);
            taken++
        )
        {
            await HandleRequestAsync(request);
        }

        if (_requests.Reader.Count > 0)
        {
            // Handle the remaining requests in the next round, so that events are sent in between.
            Wake();
        }

        // A watch that becomes due during this loop waits for the next round.
        for (var remaining = _dueWatches.Count; remaining > 0; remaining--)
        {
            // PauseAsync returns true if it has waited, because the caller is over its limit on read bytes.
            var mustYield = call.IsAccessCheckDue || await call.PauseAsync(Limit.ReadBytes);
            if (mustYield || !_dueWatches.TryDequeue(out var watch))
            {
                Wake();
                break;
            }

            watch.ClearDue();
            var isStillOpen = _watches.GetValueOrDefault(watch.Id) == watch;
            if (isStillOpen)
            {
                await SendEventsAsync(watch);
                call.Account?.Charge(Limit.ReadBytes, watch.Cursor.ScanCost);
            }
        }

        if (_requestedProgress > 0)
        {
            await SendRequestedProgressAsync();
        }

        if (_isTickDue)
        {
            _isTickDue = false;
            await SendPeriodicProgressAsync();
        }
    }

    /// <summary>Queues a watch for the serving task, unless it is queued already. Any thread may call this.</summary>
    private void MakeDue(Watch watch)
    {
        if (watch.TryMarkDue())
        {
            _dueWatches.Enqueue(watch);
            var isCached = watch.Cursor.HasOnlyCachedMarks;
            if (isCached)
            {
                _mayHoldHub = true;
            }

            _wakeUps.Wake(inline: isCached);
        }
    }

    /// <summary>Sends a watch's next events, and decides when the watch gets its next turn.</summary>
    private async ValueTask SendEventsAsync(Watch watch)
    {
        var step = await _sender.SendAsync(watch, call.Aborted);
        if (step.Compacted > 0)
        {
            // The next events are compacted, or can never get enough memory. The client can watch again from the
            // revision step.Compacted.
            await CancelWatchAsync(watch, (step.Rejection ?? EtcdStatus.Compacted).Text, step.Compacted);
            return;
        }

        if (step.Events.Count > 0)
        {
            watch.SentAt = _hub.Time.GetTimestamp();
        }

        watch.Rejections = step.Rejection is null ? 0 : watch.Rejections + 1;
        if (step.Rejection is not null)
        {
            // Other responses hold the memory. Back off, because each attempt reads events and thousands of watches may
            // be waiting.
            Schedule(() => MakeDue(watch), Backoff.Of(watch.Rejections - 1, _retryDelay, _maxRetryDelay));
        }
        else if (step.HasMore)
        {
            // Queue it again, so that other watches are served in between.
            MakeDue(watch);
        }
    }

    /// <summary>Runs an action in the background after a delay, or sooner if the client leaves.</summary>
    private void Schedule(Action act, TimeSpan delay) =>
        BackgroundTasks.StartJob("watch timer", () => RunAfterAsync(act, delay), failed: act);

    private async Task RunAfterAsync(Action act, TimeSpan delay)
    {
        await Task.Delay(delay, _hub.Time, call.Aborted)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
        act();
    }
}
