using Google.Protobuf;
using RaftCluster.Node.Core.Changes;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Rows;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Etcd.Watches;

/// <summary>The result of one read of a watch's events.</summary>
/// <param name="Compacted">The revision from which the client can watch again, when this watch must end; otherwise
/// 0.</param>
/// <param name="Rejection">Why the next revision got no memory; null when it did.</param>
internal readonly record struct WatchStep(
    List<Event> Events,
    bool HasMore,
    long Compacted = 0,
    EtcdStatus? Rejection = null
);

/// <summary>
/// Converts the changes that a watch's cursor yields into etcd's events. The cursor calls <c>Receive</c> for
/// each change, and <see cref="EndTransaction"/> after each revision. Not thread-safe.
/// </summary>
/// <remarks>
/// A read normally ends between two revisions, once it has <see cref="SliceBytes"/>. There are two exceptions:
/// - If the watch allows fragments, a read may end inside a large revision. The next read is then a continuation.
/// - If an event can't be built, for lack of memory or because its previous row was compacted, its revision has failed.
///   The read returns only the earlier revisions, and the next one starts at the failed revision again.
/// </remarks>
/// <param name="budget">Counts their memory; null for a watch of a few small rows.</param>
internal sealed class WatchEvents(ResponseMeter? budget) : ICachedChangeReceiver
{
    /// <summary>How much is read before it is sent, unless one revision has more.</summary>
    private const int SliceBytes = 32 << 10;

    private Watch _watch = null!;
    private List<Event> _events = [];
    private long _bytes;

    // Whether this read continues a revision whose first fragments were sent already.
    private bool _isContinuation;

    // The revision whose events could not be built, for lack of memory or of a previous row; 0 for none.
    private long _failedRevision;
    private EtcdStatus? _rejection;

    /// <summary>Whether this read should end. The cursor checks this between two revisions.</summary>
    public bool IsFull => _bytes >= SliceBytes || _failedRevision > 0;

    /// <summary>Reads complete revisions. Only a watch that allows fragments may get a part of one.</summary>
    public async ValueTask<WatchStep> ReadAsync(Watch watch, CancellationToken stop)
    {
        var cursor = watch.Cursor;
        _watch = watch;
        _bytes = 0;
        _isContinuation = cursor.IsInsideTransaction;
        _failedRevision = 0;
        _rejection = null;
        var events = _events;
        FeedStep step;

        // The cursor may pause inside a large revision. Without fragments, read on to its end.
        do
        {
            step = await cursor.ReadAsync(this, stop);
        } while (step == FeedStep.More && cursor.IsInsideTransaction && _failedRevision == 0 && !watch.AllowsFragments);

        _events = [];
        if (step == FeedStep.Compacted)
        {
            return new WatchStep([], HasMore: false, Compacted: cursor.OldestRevision);
        }

        if (_failedRevision == 0)
        {
            return new WatchStep(events, HasMore: step != FeedStep.AtEnd);
        }

        return RewindToFailedRevision(cursor, events);
    }

    /// <summary>Ends a read in which the events of one revision could not be built.</summary>
    private WatchStep RewindToFailedRevision(ChangeCursor cursor, List<Event> events)
    {
        // Drop the events of the failed revision, and move the cursor back to it. If earlier revisions have events,
        // send them first: that frees their memory for the retry.
        _ = events.RemoveAll(watchEvent => watchEvent.Kv.ModRevision == _failedRevision);
        cursor.MoveTo(_failedRevision);
        if (events.Count > 0)
        {
            return new WatchStep(events, HasMore: true);
        }

        // Memory is only short for now, so the caller retries.
        if (_rejection == EtcdStatus.TooManyRequests)
        {
            return new WatchStep([], HasMore: true, Rejection: _rejection);
        }

        // The revision can never be sent. Reporting it as compacted makes the client read the rows again, which is the
        // only way past it.
        return new WatchStep([], HasMore: false, Compacted: _failedRevision + 1, _rejection);
    }

    /// <summary>Converts a change into an event, if the watch wants it.</summary>
    /// <returns>False to end this read inside the revision: after a failure, or when a fragment is full.</returns>
    public bool Receive(IChangeIterator change)
    {
        if (_failedRevision > 0)
        {
            return false;
        }

        if (!_watch.Wants(change.Key))
        {
            return true;
        }

        var before = _watch.WantsPrevious ? change.ReadBefore() : null;
        return TryAdd(change.Revision, change.Kind, change.Key, before, change.ReadAfter())
            && (!_watch.AllowsFragments || !IsFull);
    }

    /// <summary>Does the same for a cached change. Its revision is small enough to be read at once.</summary>
    public void Receive(CachedChange change)
    {
        if (_failedRevision == 0 && _watch.Wants(change.Key))
        {
            var before = _watch.WantsPrevious ? change.Before : null;
            _ = TryAdd(change.Revision, change.Kind, change.Key, before, change.After);
        }
    }

    /// <returns>False if the event can't be built, which fails its revision.</returns>
    private bool TryAdd(long revision, ChangeOperation kind, ReadOnlySpan<byte> key, Row? before, Row? after)
    {
        if (_watch.WantsPrevious && before is null && kind != ChangeOperation.Insert)
        {
            // Compaction has dropped the previous row. Without it, the client would mistake an update for an insert.
            _failedRevision = revision;
            return false;
        }

        var watchEvent = EventOf(revision, key, before, after);
        var bytes =
            ResponseMeter.SizeOf(watchEvent.Kv)
            + (watchEvent.PrevKv is null ? 0 : ResponseMeter.SizeOf(watchEvent.PrevKv));

        // A revision whose first fragments were sent can't be restarted, so it is not subject to the budget. Its rest
        // is read one slice at a time.
        if (!_isContinuation && budget?.Charge(bytes) is { } rejection)
        {
            _failedRevision = revision;
            _rejection = rejection;
            return false;
        }

        _bytes += bytes;
        _events.Add(watchEvent);
        return true;
    }

    public void EndTransaction()
    {
        // This read has finished a fragmented revision, for which the stream's other watches had to wait. Let them go
        // next: setting the size to the maximum makes IsFull end the read.
        if (_isContinuation)
        {
            _bytes = SliceBytes;
        }
    }

    private static Event EventOf(long revision, ReadOnlySpan<byte> key, Row? before, Row? after)
    {
        var watchEvent = after is null
            ? new Event
            {
                Type = Event.Types.EventType.Delete,
                Kv = new KeyValue { Key = ByteString.CopyFrom(key), ModRevision = revision },
            }
            : new Event { Kv = RangeResponses.ToKeyValue(after) };
        watchEvent.PrevKv = before is null ? null : RangeResponses.ToKeyValue(before);
        return watchEvent;
    }
}
