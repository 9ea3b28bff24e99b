namespace RaftCluster.Node.Changes;

/// <summary>Where a reader of the changes is.</summary>
internal enum FeedPlace
{
    /// <summary>It is sent all rows.</summary>
    InRows,

    /// <summary>It is sent what the change log holds.</summary>
    Behind,

    /// <summary>It has all that there is, and is told what comes.</summary>
    AtEnd,
}

/// <summary>
/// A reader of the feed: all rows first if it wants them, then the changes as events. For one reader.
/// </summary>
internal sealed class Feed : IDisposable
{
    private readonly ChangeHub _hub;
    private readonly ChangeCursor _cursor;
    private readonly IFeedEvents _events;
    private SnapshotRows? _rows;
    private long _oldestOfRows;

    private Feed(ChangeHub hub, ChangeFilter filter, long next, bool withRows, DebeziumJson? envelope)
    {
        var shaper = new RowShaper(hub.Tables);
        var enveloped = envelope is null ? null : new DebeziumEvents(filter, envelope, shaper);
        (_hub, _rows) = (hub, withRows ? new SnapshotRows(filter, shaper, enveloped) : null);
        _events = enveloped ?? (IFeedEvents)new FeedEvents(filter, shaper);
        _cursor = new ChangeCursor(hub, filter, next, takesEvents: _events is IEventReceiver);
        hub.Add(this);
    }

    /// <summary>
    /// The first revision that was not considered yet: from there on another node can go on. 0 while the rows are being
    /// sent, when nobody can.
    /// </summary>
    public long Next => _cursor.Next;

    /// <summary>Whether an event has been begun and not ended: nothing else may be written in its middle.</summary>
    public bool IsInside => _events.IsInside;

    /// <summary>Where it is, for who measures: read from any thread, as it was a moment ago.</summary>
    public FeedPlace Where => Next == 0 ? FeedPlace.InRows : _cursor.IsLive ? FeedPlace.AtEnd : FeedPlace.Behind;

    /// <summary>The first revision that is of interest to it and that it has not looked at, for who measures.</summary>
    /// <param name="applied">The newest revision.</param>
    /// <returns>The revision after <paramref name="applied"/> when there is none.</returns>
    public long FirstUnseen(long applied) => Where switch
    {
        FeedPlace.InRows => applied + 1, // The rows are as new as their view; what came since is looked at after them.
        FeedPlace.AtEnd when _cursor.FirstMarked is var first =>
            first == 0 ? applied + 1 : Math.Min(first, applied + 1),
        _ => Math.Min(Next, applied + 1),
    };

    /// <summary>The revision that has to be kept for it to go on.</summary>
    public long Needed => _rows?.Revision ?? Next;

    /// <summary>The oldest revision that is kept, once there was something that is not.</summary>
    public long OldestRevision => _rows is null ? _cursor.OldestRevision : _oldestOfRows;

    /// <summary>Begins at a revision, which may be in the future.</summary>
    public static Feed From(ChangeHub hub, ChangeFilter filter, long revision, DebeziumJson? envelope = null) =>
        new(hub, filter, revision, withRows: false, envelope);

    /// <summary>Begins with every row as it is now.</summary>
    public static Feed FromRows(ChangeHub hub, ChangeFilter filter, DebeziumJson? envelope = null) =>
        new(hub, filter, next: 0, withRows: true, envelope);

    /// <summary>Writes some events.</summary>
    /// <param name="output">Where to.</param>
    /// <param name="cancellation">The reader is gone.</param>
    public ValueTask<FeedStep> ReadAsync(IFeedOutput output, CancellationToken cancellation)
    {
        _events.Begin(output);
        return _rows is null ? _cursor.ReadAsync(_events, cancellation) : ReadRowsAsync(output, _rows, cancellation);
    }

    /// <summary>Waits until there may be more, or until <see cref="Wake"/>.</summary>
    public ValueTask WaitAsync() => _cursor.WaitAsync();

    /// <summary>Ends the wait. Safe from any thread.</summary>
    public void Wake() => _cursor.Wake();

    /// <inheritdoc/>
    public void Dispose()
    {
        _hub.Remove(this);
        _cursor.Dispose();
        _events.Dispose();
        _rows?.Dispose();
    }

    private async ValueTask<FeedStep> ReadRowsAsync(
        IFeedOutput output, SnapshotRows rows, CancellationToken cancellation)
    {
        await Task.Yield();
        using var turn = await _hub.TakeTurnAsync(cancellation);
        using var view = _hub.Store.Read();
        if (!rows.Begin(view))
        {
            _oldestOfRows = view.OldestRevision;
            return FeedStep.Compacted;
        }

        if (rows.Write(output, view, FeedEvents.SliceBytes))
        {
            _cursor.MoveTo(rows.Revision + 1);
            rows.Dispose();
            _rows = null;
        }

        return FeedStep.More;
    }
}
