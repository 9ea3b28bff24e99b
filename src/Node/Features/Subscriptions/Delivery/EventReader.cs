using RaftCluster.Node.Core.Changes;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>Receives the events that an <see cref="EventReader"/> finds.</summary>
internal interface IEventSink
{
    bool IsFull { get; }

    /// <summary>The position of the first event that the sink needs. The reader skips earlier ones.</summary>
    EventPosition NextNeeded { get; }

    void Add(EventPosition position, EventMetadata metadata);

    /// <summary>Reports that there are no more events before a position.</summary>
    void ReadUpTo(EventPosition position);
}

/// <summary>
/// Reads a subscription's events into a sink, a bounded slice at a time: first all existing rows, if the subscription
/// starts with them, and then the changes. An event's position is its revision and its index within that revision,
/// which also counts the rows and changes that are filtered out. <c>WindowFiller</c> and <c>LaneRefill</c> each call
/// <c>ReadAsync</c> of their own reader until it returns false, and again after a wake-up. Not thread-safe.
/// </summary>
internal sealed class EventReader : IChangeReceiver, IDisposable
{
    private const int BytesInSlice = 4 << 20;

    /// <summary>The bytes that a row counts besides its key and value, so that tiny rows end a slice too.</summary>
    private const int CostOfRow = 512;

    private readonly SubscriptionDefinition _definition;
    private readonly IStateMachine _store;
    private readonly IEventSink _sink;
    private readonly EventSelector _selector;
    private readonly ChangeCursor _cursor;

    // Opens a view on first use. ReadAsync closes it at the end of the slice.
    private readonly Func<IRowReader> _openView;
    private IRowReader? _view;

    // The last slice ended before a change that the filter can't evaluate, because the table has lost a column that it
    // names. The subscription pauses until it is changed.
    private bool _isBlocked;

    // While the initial rows are read: the next row's position, and the remaining tables and keys.
    private EventPosition? _nextInitialRow;
    private Queue<string>? _tables;
    private KeyRange _remainingKeys;

    /// <param name="owner">Whom it reads for. Owners take turns at scanning the history.</param>
    /// <param name="wake">Called when there may be more.</param>
    public EventReader(
        string name,
        SubscriptionDefinition definition,
        string owner,
        SubscriptionProgress saved,
        SubscriptionServices node,
        IEventSink sink,
        Action wake
    )
    {
        var hub = node.Hub;
        _definition = definition;
        _store = hub.Store;
        _sink = sink;
        _selector = new EventSelector(name, definition, node.Tables);
        _openView = () => _view ??= _store.Read();
        _remainingKeys = KeyRange.Prefix(definition.PrefixBytes());

        // A subscription may start with the rows that exist at the revision RowsAt (0 if it does not). Next is the
        // oldest revision with unfinished events, so it equals RowsAt until those rows are done. If a restore has lost
        // the progress, both are 0, and ReadRows then reads nothing.
        var startsWithRows = saved.Next == saved.RowsAt;
        _nextInitialRow = startsWithRows ? new EventPosition(saved.RowsAt, Position: 0) : null;
        var filter = new ChangeFilter(definition.Table, definition.PrefixBytes(), definition.On.AsSpan());
        _cursor = new ChangeCursor(hub, filter, startsWithRows ? saved.Next + 1 : saved.Next, wake: wake)
        {
            Owner = owner,
            // The cursor expands a range delete into one change for each row. An event's index counts all of those,
            // even the ones before the subscription's prefix. So only the end of the keys is limited, and not their
            // start.
            Keys = _remainingKeys with
            {
                Start = default,
            },
        };
    }

    /// <summary>The first revision that was not read to its end.</summary>
    public long Next => _nextInitialRow?.Revision ?? _cursor.Next;

    bool IChangeReceiver.IsFull => _sink.IsFull;

    // This is not about memory. When LacksMemory is true, the cursor offers the current change again in its next slice,
    // which is just what a blocked filter needs.
    bool IChangeReceiver.LacksMemory => _isBlocked;

    /// <summary>Reads a slice.</summary>
    /// <param name="awaited">
    /// A revision that must be read now, even if the hub, which announces new changes to readers, has not reached it.
    /// </param>
    /// <returns>Whether more can be read at once.</returns>
    public async ValueTask<bool> ReadAsync(long awaited, CancellationToken cancellation)
    {
        try
        {
            _isBlocked = false;
            if (_sink.NextNeeded.Revision > _nextInitialRow?.Revision)
            {
                // The sink is already past the initial rows.
                _nextInitialRow = null;
            }

            return _nextInitialRow is null ? await ReadChangesAsync(awaited, cancellation) : ReadRows(_openView());
        }
        finally
        {
            _view?.Dispose();
            _view = null;
        }
    }

    public void Dispose() => _cursor.Dispose();

    // Passes a change to the sink, unless the sink has it or the filter drops it. Returns false to end the slice.
    bool IChangeReceiver.Receive(IChangeIterator change)
    {
        var position = new EventPosition(change.Revision, _cursor.Position);
        if (position < _sink.NextNeeded)
        {
            return !_sink.IsFull;
        }

        // The cursor takes a newer view when it catches up with the hub in the middle of a slice.
        if (_view is not null && _view.Position.Revision < change.Revision)
        {
            _view.Dispose();
            _view = null;
        }

        // A deleted row is filtered as it was before the delete.
        var evaluatedAt = change.Kind == ChangeOperation.Delete ? change.Revision - 1 : change.Revision;
        _isBlocked = !_selector.CanEvaluate(_openView, evaluatedAt);
        if (_isBlocked)
        {
            return false;
        }

        if (_selector.Select(change, _openView) is { } metadata)
        {
            _sink.Add(position, metadata);
        }

        return !_sink.IsFull;
    }

    void IChangeReceiver.EndTransaction() { }

    private async ValueTask<bool> ReadChangesAsync(long awaited, CancellationToken cancellation)
    {
        if (_sink.NextNeeded.Revision is var needed && needed > _cursor.Next)
        {
            _cursor.MoveTo(needed);
        }

        var step = await _cursor.ReadAsync(this, cancellation);
        // A slice may end in the middle of a revision. The cursor's position is then the last change that it read.
        _sink.ReadUpTo(new EventPosition(_cursor.Next, _cursor.IsInsideTransaction ? _cursor.Position + 1 : 0));
        // The store has the awaited revision, but the hub has not announced it yet. Repositioning makes the cursor look
        // again.
        if (step == FeedStep.AtEnd && _cursor.Next <= awaited)
        {
            _cursor.MoveTo(_cursor.Next);
            return true;
        }

        return step == FeedStep.More && !_isBlocked;
    }

    /// <summary>Reads a slice of the initial rows, table by table.</summary>
    /// <returns>False when the rows can't be read. True after the last row too, because the changes follow.</returns>
    private bool ReadRows(IRowReader view)
    {
        var revision = _nextInitialRow!.Value.Revision;
        // The rows can't be read if a restore has lost the subscription's progress (revision 0), if their revision is
        // compacted, or if the filter does not fit them.
        if (revision == 0 || revision < view.OldestRevision || !_selector.CanEvaluate(_openView, revision))
        {
            return false;
        }

        _tables ??= new(
            _definition.Table is { } onlyTable ? [onlyTable] : view.Tables().Where(name => !SystemTables.IsSystem(name))
        );
        var time = ChangeTimes.Of(view, revision);
        var bytesLeft = (long)BytesInSlice;
        while (_tables.TryPeek(out var table))
        {
            foreach (var row in view.Range(table, _remainingKeys, revision))
            {
                var position = _nextInitialRow.Value;
                if (position >= _sink.NextNeeded && _selector.Select(view, table, row, revision, time) is { } metadata)
                {
                    _sink.Add(position, metadata);
                }

                _nextInitialRow = position.Next;
                bytesLeft -= CostOfRow + row.Key.Length + row.Value.Length;
                if (bytesLeft <= 0 || _sink.IsFull)
                {
                    // The next slice starts at the smallest key after this row.
                    _remainingKeys = _remainingKeys with
                    {
                        Start = (byte[])[.. row.Key.Span, 0],
                    };
                    _sink.ReadUpTo(position.Next);
                    return true;
                }
            }

            _ = _tables.Dequeue();
            _remainingKeys = KeyRange.Prefix(_definition.PrefixBytes());
        }

        _nextInitialRow = null;
        _sink.ReadUpTo(new EventPosition(revision + 1, Position: 0));
        return true;
    }
}
