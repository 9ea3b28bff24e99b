using Google.Protobuf;
using RaftCluster.Node.Core.Changes;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Rows;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Etcd.Watches;

/// <summary>The result of one read of a watch's events.</summary>
/// <param name="Events">The events, in their order.</param>
/// <param name="HasMore">Whether more events are available now.</param>
/// <param name="Compacted">The revision from which the client can watch again, when this watch must end; otherwise
/// 0.</param>
/// <param name="Refusal">Why the next revision got no memory; null when it did.</param>
internal readonly record struct WatchStep(
    List<Event> Events, bool HasMore, long Compacted = 0, EtcdStatus? Refusal = null);

/// <summary>Converts the changes that a watch's cursor yields into etcd's events. Not thread-safe.</summary>
/// <param name="budget">Counts their memory; null for a watch of a few small rows.</param>
internal sealed class WatchEvents(ResponseMeter? budget) : IChangeReceiver
{
    /// <summary>How much is read before it is sent, unless one revision has more.</summary>
    private const int SliceBytes = 32 << 10;

    private Watch _watch = null!;
    private List<Event> _events = [];
    private long _bytes;
    private bool _isRest;
    private long _failedAt;
    private EtcdStatus? _refusal;

    /// <inheritdoc/>
    public bool IsFull => _bytes >= SliceBytes || _failedAt > 0;

    /// <summary>Reads complete revisions. Only a watch that allows fragments may get a part of one.</summary>
    /// <param name="watch">The watch.</param>
    /// <param name="stop">Cancelled when the client is gone.</param>
    public async ValueTask<WatchStep> ReadAsync(Watch watch, CancellationToken stop)
    {
        var cursor = watch.Cursor;
        _watch = watch;
_bytes = 0;
_isRest = cursor.IsInside;
_failedAt = 0;
_refusal = null;
        var events = _events;
        FeedStep step;
        do
        {
            step = await cursor.ReadAsync(this, stop);
        }
        while (step == FeedStep.More && cursor.IsInside && _failedAt == 0 && !watch.MaySplit);

        _events = [];
        if (step == FeedStep.Compacted)
        {
            return new WatchStep([], HasMore: false, cursor.OldestRevision);
        }

        if (_failedAt == 0)
        {
            return new WatchStep(events, HasMore: step != FeedStep.AtEnd);
        }

        // Send the earlier revisions first. The one that failed is then retried alone.
        _ = events.RemoveAll(made => made.Kv.ModRevision == _failedAt);
        cursor.MoveTo(_failedAt);
        if (events.Count > 0)
        {
            return new WatchStep(events, HasMore: true);
        }

        // "Compacted" makes a client read the rows again, which is the only way past that revision.
        var isBusy = _refusal == EtcdStatus.TooManyRequests;
        return new WatchStep([], HasMore: isBusy, Compacted: isBusy ? 0 : _failedAt + 1, _refusal);
    }

    /// <inheritdoc/>
    public bool Take(IChangeWalk change)
    {
        if (_failedAt > 0 || !_watch.Wants(change))
        {
            return _failedAt == 0;
        }

        var before = _watch.WantsBefore ? change.ReadBefore() : null;
        if (_watch.WantsBefore && before is null && change.Kind != ChangeOperation.Insert)
        {
            // Without the previous row, the client would mistake an update for an insert.
            _failedAt = change.Revision;
            return false;
        }

        var made = EventOf(change, before);
        var bytes = ResponseMeter.SizeOf(made.Kv) + (made.PrevKv is null ? 0 : ResponseMeter.SizeOf(made.PrevKv));

        // A revision whose first fragments were sent can't be restarted, so it is not subject to the budget. Its rest
        // is read one slice at a time.
        if (!_isRest && budget?.Spend(bytes) is { } refusal)
        {
            _failedAt = change.Revision;
_refusal = refusal;
            return false;
        }

        _bytes += bytes;
        _events.Add(made);
        return !_watch.MaySplit || !IsFull;
    }

    /// <inheritdoc/>
    public void EndTransaction()
    {
        // End the slice after a fragmented revision, because other watches have waited for all its fragments.
        _bytes = _isRest ? SliceBytes : _bytes;
    }

    private static Event EventOf(IChangeWalk walk, Row? before)
    {
        var made = walk.Kind == ChangeOperation.Delete || walk.ReadAfter() is not { } after
            ? new Event
            {
                Type = Event.Types.EventType.Delete,
                Kv = new KeyValue { Key = ByteString.CopyFrom(walk.Key), ModRevision = walk.Revision },
            }
            : new Event { Kv = RangeAnswer.Show(after) };
        made.PrevKv = before is null ? null : RangeAnswer.Show(before);
        return made;
    }
}
