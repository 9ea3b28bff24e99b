using System.Collections.Concurrent;
using System.Threading.Channels;
using Google.Protobuf;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Changes;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Rows;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.Shared;

namespace RaftCluster.Node.Features.Etcd.Watches;

/// <summary>
/// One call of etcd's <c>Watch</c> method, which carries any number of watches. One task reads the client's requests,
/// and another serves all watches in turn. Only the second one writes, so a progress notification can never overtake an
/// event.
/// </summary>
internal sealed partial class WatchStream(
    NodeServices api,
    EtcdHeaders headers,
    EtcdProposals proposals,
    EtcdCall call,
    IEtcdStream stream
)
{
    /// <summary>The watch id that addresses all watches of the stream.</summary>
    private const long All = -1;

    /// <summary>How many requests are queued, and handled in one batch.</summary>
    private const int MaxBatch = 64;

    /// <summary>The interval for checking that there is a leader, and for progress notifications.</summary>
    private static readonly TimeSpan _period = TimeSpan.FromSeconds(1);

    /// <summary>The denial as etcd formats it in a cancel reason.</summary>
    private static readonly string _denied =
        $"rpc error: code = PermissionDenied desc = {EtcdStatus.PermissionDenied.Text}";

    private static readonly TimeSpan _retryDelay = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan _maxRetryDelay = TimeSpan.FromMilliseconds(1280);

    private readonly ChangeHub _hub = api.Feeds;
    private readonly WatchSender _sender = new(headers, stream, call.NewBudget(), call.Account);
    private readonly Dictionary<long, Watch> _watches = [];

    /// <summary>Bounded, so that a client that sends requests faster than it reads responses has to wait.</summary>
    private readonly Channel<Received> _requests = Channel.CreateBounded<Received>(MaxBatch);

    private readonly ConcurrentQueue<Watch> _due = new();
    private readonly Channel<bool> _signal = Channel.CreateBounded<bool>(
        new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite }
    );
    private EtcdStatus? _error;

    /// <summary>
    /// The newest watch's reservation, which would leak if the stream ended while that watch is being created.
    /// </summary>
    private Reservation? _creating;

    /// <summary>
    /// Whether the periodic work is due. With thousands of watches it is too expensive to do for each event.
    /// </summary>
    private volatile bool _isTickDue;
    private long _nextId;
    private long? _leaderlessSince;

    /// <summary>
    /// The newest revision when the client requested progress for all watches; 0 if no such request is pending.
    /// </summary>
    private long _progressFrom;

    /// <summary>Serves the stream until its client leaves or the node stops.</summary>
    /// <returns>How it ended.</returns>
    public async ValueTask<EtcdStatus> RunAsync()
    {
        if (!_hub.TryEnter())
        {
            return EtcdStatus.TooManyRequests;
        }

        using var end = CancellationTokenSource.CreateLinkedTokenSource(call.Aborted);
        var period = _hub.Limits.ProgressInterval < _period ? _hub.Limits.ProgressInterval : _period;
        await using var timer = _hub.Time.CreateTimer(
            static stream => ((WatchStream)stream!).Tick(),
            this,
            period,
            period
        );
        var receiving = ReceiveAsync(end.Token);
        try
        {
            while (true)
            {
                await foreach (var _ in _signal.Reader.ReadAllAsync(call.Aborted))
                {
                    if ((_error ?? CheckEnd() ?? await RecheckAccessAsync()) is { } endStatus)
                    {
                        return endStatus;
                    }

                    await ServeAsync();
                }
            }
        }
        finally
        {
            foreach (var watch in _watches.Values)
            {
                watch.Dispose();
            }

            api.Get<EtcdMeters>().AddWatches(-_watches.Count);
            ReleaseSlots(watches: 0);
            _creating?.Dispose();
            _hub.Leave();
            // Wait for the reading task, because it must not read from the connection once the next request could
            // arrive.
            await end.CancelAsync();
            await receiving;
            while (_requests.Reader.TryRead(out var unhandled))
            {
                unhandled.Memory?.Dispose();
            }
        }
    }

    private void Wake() => _signal.Writer.TryWrite(true);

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
        if (!call.TryRefreshCaller(out var now))
        {
            return EtcdStatus.InvalidToken;
        }

        if (now != call.Caller)
        {
            call.Caller = now;
            foreach (var watch in _watches.Values.Where(watch => call.CheckRead(watch.Keys) is not null).ToList())
            {
                Remove(watch);
                await stream.WriteAsync(
                    new WatchResponse
                    {
                        Header = headers.At(api.Store.Applied.Revision),
                        WatchId = watch.Id,
                        Canceled = true,
                        CancelReason = _denied,
                    }
                );
            }
        }

        return null;
    }

    private void Remove(Watch watch)
    {
        _ = _watches.Remove(watch.Id);
        watch.Dispose();
        ReleaseSlots(_watches.Count);
        api.Get<EtcdMeters>().AddWatches(-1);
    }

    /// <summary>The status with which the stream must end; null if it can continue.</summary>
    private EtcdStatus? CheckEnd()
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

    // One round of serving: a batch of the client's requests, then each watch that has events, then progress
    // notifications.
    private async ValueTask ServeAsync()
    {
        for (
            var taken = 0;
            taken < MaxBatch && !call.IsAccessCheckDue && _requests.Reader.TryRead(out var request);
            taken++
        )
        {
            await HandleAsync(request);
        }

        if (_requests.Reader.Count > 0)
        {
            // Handle the remaining requests in the next round, so that events are sent in between.
            Wake();
        }

        for (var remaining = _due.Count; remaining > 0; remaining--)
        {
            if (call.IsAccessCheckDue || await call.PauseAsync(Limit.ReadBytes) || !_due.TryDequeue(out var watch))
            {
                Wake();
                break;
            }

            watch.ClearDue();
            if (_watches.GetValueOrDefault(watch.Id) == watch)
            {
                await AdvanceAsync(watch);
                call.Account?.Charge(Limit.ReadBytes, watch.Cursor.ScanCost);
            }
        }

        await SendProgressAsync();
    }

    private async ValueTask HandleAsync(Received received)
    {
        var request = received.Request;
        switch (request.RequestUnionCase)
        {
            case WatchRequest.RequestUnionOneofCase.CreateRequest:
                await CreateAsync(request.CreateRequest, received.Memory);
                break;
            case WatchRequest.RequestUnionOneofCase.CancelRequest
                when _watches.GetValueOrDefault(request.CancelRequest.WatchId) is { } watch:
                Remove(watch);
                await stream.WriteAsync(
                    new WatchResponse
                    {
                        Header = headers.At(api.Store.Applied.Revision),
                        WatchId = watch.Id,
                        Canceled = true,
                    }
                );
                break;
            case WatchRequest.RequestUnionOneofCase.ProgressRequest:
                // It can't be rejected, so it is slowed.
                _ = await call.PauseAsync(Limit.Requests);
                call.Account?.Charge(Limit.Requests, 1);
                await api.Session.CatchUpAsync();
                _progressFrom = Math.Max(1, api.Store.Applied.Revision);
                break;
        }
    }

    private async ValueTask CreateAsync(WatchCreateRequest request, Reservation? memory)
    {
        if (memory is null)
        {
            await RejectAsync(EtcdStatus.TooManyRequests.Text);
            return;
        }

        _creating = memory;
        await api.Session.CatchUpAsync();
        await proposals.EnsureFirstRevisionAsync(call);
        var revision = api.Store.Applied.Revision;
        if (request.Key.IsEmpty)
        {
            request.Key = ByteString.CopyFrom(0);
        }

        var id = request.WatchId;
        var rejection = FindCancelReason() ?? AdmitWatch();
        if (rejection is not null)
        {
            memory.Dispose();
            await RejectAsync(rejection);
            return;
        }

        string? FindCancelReason()
        {
            if (call.CheckRead(KeyRanges.Of(request.Key, request.RangeEnd)) is not null)
            {
                return _denied;
            }

            if (request.StartRevision < 0)
            {
                return EtcdStatus.Compacted.Text;
            }

            if (_watches.Count >= EtcdLimits.MaxWatches)
            {
                return EtcdStatus.TooManyRequests.Text;
            }

            if (
                !request.RangeEnd.IsEmpty
                && KeyRanges.Of(request.Key, request.RangeEnd) is { End.IsEmpty: false } keys
                && keys.Start.Span.SequenceCompareTo(keys.End.Span) >= 0
            )
            {
                return "mvcc: watcher range is empty";
            }

            return id != 0 && _watches.ContainsKey(id) ? "mvcc: duplicate watch ID provided on the WatchStream" : null;
        }

        // An id of 0 asks the node to choose one.
        if (id == 0)
        {
            while (_watches.ContainsKey(_nextId))
            {
                _nextId++;
            }

            id = _nextId++;
        }

        var start = request.StartRevision > 0 ? request.StartRevision : revision + 1;
        var watch = new Watch(_hub, id, request, start, MakeDue, call.BudgetOwner)
        {
            SentAt = _hub.Time.GetTimestamp(),
            Memory = memory,
        };
        _watches.Add(id, watch);
        api.Get<EtcdMeters>().AddWatches(1);
        await stream.WriteAsync(
            new WatchResponse
            {
                Header = headers.At(revision),
                WatchId = id,
                Created = true,
            }
        );
        MakeDue(watch);
    }

    private ValueTask RejectAsync(string reason) =>
        stream.WriteAsync(
            new WatchResponse
            {
                Header = headers.At(api.Store.Applied.Revision),
                WatchId = All,
                Created = true,
                Canceled = true,
                CancelReason = reason,
            }
        );

    private void MakeDue(Watch watch)
    {
        if (watch.TryMarkDue())
        {
            _due.Enqueue(watch);
            Wake();
        }
    }

    private async ValueTask AdvanceAsync(Watch watch)
    {
        var step = await _sender.SendAsync(watch, call.Aborted);
        if (step.Compacted > 0)
        {
            Remove(watch);
            await stream.WriteAsync(
                new WatchResponse
                {
                    Header = headers.At(api.Store.Applied.Revision),
                    WatchId = watch.Id,
                    Canceled = true,
                    CompactRevision = step.Compacted,
                    CancelReason = (step.Rejection ?? EtcdStatus.Compacted).Text,
                }
            );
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

    private void Schedule(Action act, TimeSpan delay) =>
        BackgroundTasks.StartJob("watch timer", () => RunAfterAsync(act, delay), failed: act);

    private async Task RunAfterAsync(Action act, TimeSpan delay)
    {
        await Task.Delay(delay, _hub.Time, call.Aborted)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
        act();
    }

    // A progress notification tells the client that it has all events up to a revision. This sends the one that the
    // client requested for all watches, and then the periodic ones for idle watches.
    private async ValueTask SendProgressAsync()
    {
        if (_progressFrom > 0)
        {
            // Read this first: every change up to this revision has been marked on its watches by now.
            var reached = _watches.Count == 0 ? api.Store.Applied.Revision : _hub.Reached;
            if (_watches.Values.Any(watch => watch.Start - 1 > api.Store.Applied.Revision))
            {
                // Drop the request, because the response would also apply to a watch that starts in the future.
                _progressFrom = 0;
            }
            else if (reached >= _progressFrom && _watches.Values.All(watch => watch.HasReached(reached)))
            {
                _progressFrom = 0;
                await stream.WriteAsync(new WatchResponse { Header = headers.At(reached), WatchId = All });
            }
            else
            {
                // Poll again soon, because the hub sends no wake-up for revisions that no watch is interested in.
                Schedule(Wake, _retryDelay);
            }
        }

        if (!_isTickDue)
        {
            return;
        }

        _isTickDue = false;
        var passed = _hub.Reached;
        foreach (
            var watch in _watches.Values.Where(watch =>
                watch.WantsProgress
                && watch.HasReached(passed)
                && _hub.Time.GetElapsedTime(watch.SentAt) >= _hub.Limits.ProgressInterval
            )
        )
        {
            watch.SentAt = _hub.Time.GetTimestamp();
            await stream.WriteAsync(
                new WatchResponse { Header = headers.At(Math.Max(passed, watch.Cursor.Next - 1)), WatchId = watch.Id }
            );
        }
    }
}
