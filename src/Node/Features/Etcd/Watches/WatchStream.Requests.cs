using Google.Protobuf;
using RaftCluster.Node.Api;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Rows;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Etcd.Watches;

/// <content>
/// A watch stream is one call of etcd's <c>Watch</c> method, and carries any number of watches (<c>_watches</c>, by
/// id). This part handles the client's requests: to create a watch, to cancel one, or to report progress. It runs on
/// the one task that writes to the stream.
/// </content>
internal sealed partial class WatchStream
{
    /// <summary>
    /// The newest watch's reservation, which would leak if the stream ended while that watch is being created.
    /// </summary>
    private Reservation? _newestWatchMemory;

    /// <summary>The next id to try for a watch whose client has not chosen one.</summary>
    private long _nextId;

    private async ValueTask HandleRequestAsync(Received received)
    {
        var request = received.Request;
        switch (request.RequestUnionCase)
        {
            case WatchRequest.RequestUnionOneofCase.CreateRequest:
                await CreateWatchAsync(request.CreateRequest, received.Memory);
                break;
            case WatchRequest.RequestUnionOneofCase.CancelRequest
                when _watches.GetValueOrDefault(request.CancelRequest.WatchId) is { } watch:
                await CancelWatchAsync(watch);
                break;
            case WatchRequest.RequestUnionOneofCase.ProgressRequest:
                // The protocol has no rejection for this request, so a caller over its rate limit is slowed instead.
                _ = await call.PauseAsync(Limit.Requests);
                call.Account?.Charge(Limit.Requests, 1);
                // The progress must cover the writes that this node has acknowledged. Only the revision is noted here,
                // and the serving task responds after it has sent the events. It takes 0 for no request, so note at
                // least 1.
                await session.CatchUpAsync();
                _requestedProgress = Math.Max(1, api.Store.Applied.Revision);
                break;
        }
    }

    /// <summary>Creates a watch and confirms it, or tells the client why there is none.</summary>
    /// <param name="memory">The memory that was reserved for the watch; null if the budget had none.</param>
    private async ValueTask CreateWatchAsync(WatchCreateRequest request, Reservation? memory)
    {
        if (memory is null)
        {
            await RejectWatchAsync(EtcdStatus.TooManyRequests.Text);
            return;
        }

        _newestWatchMemory = memory;

        // The current revision must cover the writes that this node has acknowledged. It must also be above 0, which
        // etcd's clients read as "no revision".
        await session.CatchUpAsync();
        await firstRevision.EnsureAsync(call);
        var currentRevision = api.Store.Applied.Revision;
        if (request.Key.IsEmpty)
        {
            // As in etcd, an empty key stands for the smallest key, a zero byte.
            request.Key = ByteString.CopyFrom(0);
        }

        // AdmitWatch checks the caller's limits. Both return the reason for a rejection, or null.
        if ((ValidateWatch(request) ?? AdmitWatch()) is { } reason)
        {
            memory.Dispose();
            await RejectWatchAsync(reason);
            return;
        }

        // With an id of 0 the node chooses one, and without a positive revision the watch starts at the next change.
        var id = request.WatchId != 0 ? request.WatchId : TakeFreeId();
        var start = request.StartRevision > 0 ? request.StartRevision : currentRevision + 1;
        var watch = new Watch(_hub, id, request, start, wake: MakeDue, call.BudgetOwner)
        {
            SentAt = _hub.Time.GetTimestamp(),
            Memory = memory,
        };
        _watches.Add(id, watch);
        api.Get<EtcdMeters>().AddWatches(1);
        await stream.WriteAsync(
            new WatchResponse
            {
                Header = headers.At(currentRevision),
                WatchId = id,
                Created = true,
            }
        );
        if (request.StartRevision > 0 && FindDivergence(start) is { } gap)
        {
            await CancelWatchAsync(watch, EtcdStatus.Compacted.Text, gap.End);
            return;
        }

        // Queue its first read, because it may start in the past.
        MakeDue(watch);
    }

    /// <summary>
    /// etcd's clients send no session that would reveal a recovery, so their cache could keep a write that it left out.
    /// </summary>
    private RevisionGap? FindDivergence(long start)
    {
        using var rows = session.Read();
        return start < rows.OldestRevision ? null : rows.Gaps.FindDivergence(start);
    }

    /// <summary>Why the watch can't be created, in etcd's words; null if it can.</summary>
    private string? ValidateWatch(WatchCreateRequest request)
    {
        var keys = KeyRanges.Of(request.Key, request.RangeEnd);
        if (call.CheckRead(keys) is not null)
        {
            return _deniedReason;
        }

        if (_watches.Count >= EtcdLimits.MaxWatches)
        {
            return EtcdStatus.TooManyRequests.Text;
        }

        var isBoundedRange = !request.RangeEnd.IsEmpty && !keys.End.IsEmpty;
        if (isBoundedRange && keys.Start.Span.SequenceCompareTo(keys.End.Span) >= 0)
        {
            return "mvcc: watcher range is empty";
        }

        var isIdTaken = request.WatchId != 0 && _watches.ContainsKey(request.WatchId);
        return isIdTaken ? "mvcc: duplicate watch ID provided on the WatchStream" : null;
    }

    private long TakeFreeId()
    {
        while (_watches.ContainsKey(_nextId))
        {
            _nextId++;
        }

        return _nextId++;
    }

    /// <summary>Rejects a watch as etcd does: as created and cancelled at once, without an id of its own.</summary>
    private ValueTask RejectWatchAsync(string reason) =>
        stream.WriteAsync(
            new WatchResponse
            {
                Header = headers.At(api.Store.Applied.Revision),
                WatchId = AllWatches,
                Created = true,
                Canceled = true,
                CancelReason = reason,
            }
        );
}
