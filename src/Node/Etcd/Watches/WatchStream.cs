using System.Collections.Concurrent;
using System.Threading.Channels;
using Google.Protobuf;
using RaftCluster.Node.Api;
using RaftCluster.Node.Budgets;
using RaftCluster.Node.Changes;
using RaftCluster.Node.Etcd.Messages;
using RaftCluster.Node.Etcd.Rows;
using RaftCluster.Node.Etcd.Wire;
using RaftCluster.Node.Metrics;
using RaftCluster.Shared;

namespace RaftCluster.Node.Etcd.Watches;

/// <summary>
/// One stream with any number of watches. One task reads what the client asks for, one serves all watches in turn, so nothing
/// that it says of how far they are can overtake an event.
/// </summary>
internal sealed partial class WatchStream(NodeServices api, EtcdHeaders headers, EtcdProposals proposals, EtcdCall call, IEtcdStream stream)
{
    /// <summary>Stands for all watches of the stream.</summary>
    private const long All = -1;

    /// <summary>How many requests are answered one after the other.</summary>
    private const int MostTogether = 64;

    /// <summary>How often it looks whether there is a leader, and who wants to hear how far it is.</summary>
    private static readonly TimeSpan _period = TimeSpan.FromSeconds(1);

    /// <summary>As etcd's errors look in the text of an answer.</summary>
    private static readonly string _denied = $"rpc error: code = PermissionDenied desc = {EtcdStatus.PermissionDenied.Text}";

    private static readonly TimeSpan _soon = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan _maxRetryDelay = TimeSpan.FromMilliseconds(1280);

    private readonly ChangeHub _hub = api.Feeds;
    private readonly WatchSender _sender = new(headers, stream, call.NewBudget());
    private readonly Dictionary<long, Watch> _watches = [];

    /// <summary>A client that asks for more than it reads answers is made to wait.</summary>
    private readonly Channel<Received> _requests = Channel.CreateBounded<Received>(MostTogether);

    private readonly ConcurrentQueue<Watch> _due = new();
    private readonly Channel<bool> _signal = Channel.CreateBounded<bool>(new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite });
    private EtcdStatus? _fault;

    /// <summary>The newest watch's memory, which would leak if the stream ended while the watch is made.</summary>
    private Reservation? _creating;

    /// <summary>Whether it is time for what is done now and then: with thousands of watches that is not done at each event.</summary>
    private volatile bool _isTime;
    private long _nextId;
    private long? _leaderlessSince;

    /// <summary>The newest revision when the client asked how far all watches are; 0 when it does not wait for that.</summary>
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
        await using var clock = _hub.Time.CreateTimer(static stream => ((WatchStream)stream!).Tick(), this, period, period);
        var receiving = ReceiveAsync(end.Token);
        try
        {
            while (true)
            {
                await foreach (var _ in _signal.Reader.ReadAllAsync(call.Aborted))
                {
                    if ((_fault ?? Over() ?? await RenewAsync()) is { } over)
                    {
                        return over;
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
            _creating?.Dispose();
            _hub.Leave();
            // Nobody may read from the connection once its next request could come.
            await end.CancelAsync();
            await receiving;
            while (_requests.Reader.TryRead(out var unanswered))
            {
                unanswered.Memory?.Dispose();
            }
        }
    }

    private void Wake() => _signal.Writer.TryWrite(true);

    private void Tick()
    {
        stream.AbortIfStalled(EtcdLimits.LongestStall);
        _isTime = true;
        Wake();
    }

    /// <summary>Looks from time to time whether the client may still see what it watches: its token may have been revoked, or be for less.</summary>
    /// <returns>What ends the stream; null when nothing does.</returns>
    private async ValueTask<EtcdStatus?> RenewAsync()
    {
        if (!_isTime)
        {
            return null;
        }

        if (!call.TryRenew(out var now))
        {
            return EtcdStatus.InvalidToken;
        }

        if (now != call.Caller)
        {
            call.Caller = now;
            foreach (var watch in _watches.Values.Where(watch => call.RefuseRead(watch.Keys) is not null).ToList())
            {
                Remove(watch);
                await stream.WriteAsync(new WatchResponse
                {
                    Header = headers.At(api.Store.Applied.Revision),
                    WatchId = watch.Id,
                    Canceled = true,
                    CancelReason = _denied,
                });
            }
        }

        return null;
    }

    private void Remove(Watch watch)
    {
        _ = _watches.Remove(watch.Id);
        watch.Dispose();
        api.Get<EtcdMeters>().AddWatches(-1);
    }

    /// <summary>Why the stream can't go on; null when it can.</summary>
    private EtcdStatus? Over()
    {
        _leaderlessSince = api.Consensus.Leadership.Leader is null ? _leaderlessSince ?? _hub.Time.GetTimestamp() : null;
        return _hub.IsStopping ? EtcdStatus.Stopped
            : call.NeedsLeader && _leaderlessSince is { } since && _hub.Time.GetElapsedTime(since) >= EtcdLimits.LongestLeaderless ? EtcdStatus.NoLeader
            : null;
    }

    private async ValueTask ServeAsync()
    {
        for (var taken = 0; taken < MostTogether && _requests.Reader.TryRead(out var request); taken++)
        {
            await AnswerAsync(request);
        }

        if (_requests.Reader.Count > 0)
        {
            // Events have their turn in between.
            Wake();
        }

        for (var turns = _due.Count; turns > 0 && _due.TryDequeue(out var watch); turns--)
        {
            watch.Begin();
            if (_watches.GetValueOrDefault(watch.Id) == watch)
            {
                await AdvanceAsync(watch);
            }
        }

        await TellProgressAsync();
    }

    private async ValueTask AnswerAsync(Received received)
    {
        var request = received.Request;
        switch (request.RequestUnionCase)
        {
            case WatchRequest.RequestUnionOneofCase.CreateRequest:
                await CreateAsync(request.CreateRequest, received.Memory);
                break;
            case WatchRequest.RequestUnionOneofCase.CancelRequest when _watches.GetValueOrDefault(request.CancelRequest.WatchId) is { } watch:
                Remove(watch);
                await stream.WriteAsync(new WatchResponse { Header = headers.At(api.Store.Applied.Revision), WatchId = watch.Id, Canceled = true });
                break;
            case WatchRequest.RequestUnionOneofCase.ProgressRequest:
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
        await proposals.BeginAsync(call);
        var revision = api.Store.Applied.Revision;
        if (request.Key.IsEmpty)
        {
            request.Key = ByteString.CopyFrom(0);
        }

        var id = request.WatchId;
        var refusal = call.RefuseRead(KeyRanges.Of(request.Key, request.RangeEnd)) is not null ? _denied
            : request.StartRevision < 0 ? EtcdStatus.Compacted.Text
            : _watches.Count >= EtcdLimits.MostWatches ? EtcdStatus.TooManyRequests.Text
            : !request.RangeEnd.IsEmpty && KeyRanges.Of(request.Key, request.RangeEnd) is { End.IsEmpty: false } keys
                && keys.Start.Span.SequenceCompareTo(keys.End.Span) >= 0 ? "mvcc: watcher range is empty"
            : id != 0 && _watches.ContainsKey(id) ? "mvcc: duplicate watch ID provided on the WatchStream"
            : null;
        if (refusal is not null)
        {
            memory.Dispose();
            await RejectAsync(refusal);
            return;
        }

        if (id == 0)
        {
            while (_watches.ContainsKey(_nextId))
            {
                _nextId++;
            }

            id = _nextId++;
        }

        var start = request.StartRevision > 0 ? request.StartRevision : revision + 1;
        var watch = new Watch(_hub, id, request, start, MakeDue) { SentAt = _hub.Time.GetTimestamp(), Memory = memory };
        _watches.Add(id, watch);
        api.Get<EtcdMeters>().AddWatches(1);
        await stream.WriteAsync(new WatchResponse { Header = headers.At(revision), WatchId = id, Created = true });
        MakeDue(watch);
    }

    private ValueTask RejectAsync(string reason) => stream.WriteAsync(new WatchResponse
    {
        Header = headers.At(api.Store.Applied.Revision),
        WatchId = All,
        Created = true,
        Canceled = true,
        CancelReason = reason,
    });

    private void MakeDue(Watch watch)
    {
        if (watch.BecomesDue())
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
            await stream.WriteAsync(new WatchResponse
            {
                Header = headers.At(api.Store.Applied.Revision),
                WatchId = watch.Id,
                Canceled = true,
                CompactRevision = step.Compacted,
                CancelReason = (step.Refusal ?? EtcdStatus.Compacted).Text,
            });
            return;
        }

        if (step.Events.Count > 0)
        {
            watch.SentAt = _hub.Time.GetTimestamp();
        }

        watch.Rejections = step.Refusal is null ? 0 : watch.Rejections + 1;
        if (step.Refusal is not null)
        {
            // Other answers have the memory just now. Each try reads events, and thousands of watches may wait.
            Later(() => MakeDue(watch), Backoff.Of(watch.Rejections - 1, _soon, _maxRetryDelay));
        }
        else if (step.HasMore)
        {
            // Others have their turn in between.
            MakeDue(watch);
        }
    }

    private void Later(Action act, TimeSpan delay) =>
        BackgroundTasks.StartJob("watch timer", () => LaterAsync(act, delay), failed: act);

    private async Task LaterAsync(Action act, TimeSpan delay)
    {
        await Task.Delay(delay, _hub.Time, call.Aborted)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
        act();
    }

    private async ValueTask TellProgressAsync()
    {
        if (_progressFrom > 0)
        {
            // Read first: whatever is of interest up to here is marked by now.
            var reached = _watches.Count == 0 ? api.Store.Applied.Revision : _hub.Reached;
            if (_watches.Values.Any(watch => watch.Start - 1 > api.Store.Applied.Revision))
            {
                // The answer would count for a watch that begins in the future, too.
                _progressFrom = 0;
            }
            else if (reached >= _progressFrom && _watches.Values.All(watch => watch.HasReached(reached)))
            {
                _progressFrom = 0;
                await stream.WriteAsync(new WatchResponse { Header = headers.At(reached), WatchId = All });
            }
            else
            {
                // The hub wakes nobody for what concerns nobody.
                Later(Wake, _soon);
            }
        }

        if (!_isTime)
        {
            return;
        }

        _isTime = false;
        var passed = _hub.Reached;
        foreach (var watch in _watches.Values.Where(watch =>
            watch.WantsProgress && watch.HasReached(passed)
                && _hub.Time.GetElapsedTime(watch.SentAt) >= _hub.Limits.ProgressInterval))
        {
            watch.SentAt = _hub.Time.GetTimestamp();
            await stream.WriteAsync(
                new WatchResponse { Header = headers.At(Math.Max(passed, watch.Cursor.Next - 1)), WatchId = watch.Id });
        }
    }
}
