using RaftCluster.Node.Core.Leases;

namespace RaftCluster.Node.Core.Changes;

internal enum FeedPhase
{
    /// <summary>It is being sent the initial rows.</summary>
    InRows,

    /// <summary>It is catching up from the change log.</summary>
    Behind,

    /// <summary>It has caught up, and is notified of new changes.</summary>
    AtEnd,
}

/// <summary>
/// One client's change feed: first all rows if it wants them, then the changes as events. It connects a
/// <see cref="ChangeCursor"/> to an event writer. Not thread-safe. The caller alternates between
/// <see cref="ReadAsync"/>, which writes a slice (a bounded batch of events), and sending that. The hub is the node's
/// one reader of new changes, which wakes the feeds that they concern.
/// </summary>
internal sealed class Feed : IDisposable
{
    private readonly ChangeHub _hub;
    private readonly ChangeCursor _cursor;
    private readonly IFeedEvents _events;

    // Null without initial rows.
    private readonly OverdueRows? _overdue;

    // The initial rows; null if none were requested, or once all are sent.
    private SnapshotRows? _rows;

    // The oldest retained revision, once the revision of the initial rows turns out to be compacted.
    private long _oldestOfRows;

    private Feed(
        ChangeHub hub,
        string? owner,
        ChangeFilter filter,
        long next,
        OverdueRows? overdue,
        DebeziumJson? envelope,
        SnapshotPosition? resumeAt = null
    )
    {
        // The shaper gives rows the columns that their table had at their revision. With an envelope, each change is an
        // event in Debezium's format. Otherwise each transaction is one event.
        var shaper = new RowShaper(hub.Tables);
        var enveloped = envelope is null ? null : new DebeziumEvents(filter, envelope, shaper);
        _hub = hub;
        _overdue = overdue;
        _rows = overdue is not null ? new SnapshotRows(filter, shaper, enveloped) { ResumeAt = resumeAt } : null;
        _events = enveloped ?? (IFeedEvents)new FeedEvents(filter, shaper);
        _cursor = new ChangeCursor(hub, filter, next, takesEvents: _events is IEventReceiver)
        {
            Owner = owner,
            IsOfClient = true,
        };
        hub.Add(this);
    }

    /// <summary>
    /// The first revision that was not processed yet, from which another node can resume. It is 0 while the rows are
    /// being sent.
    /// </summary>
    public long Next => _cursor.Next;

    /// <summary>Whether an event is partly written. Nothing else may be written in its middle.</summary>
    public bool IsInsideTransaction => _events.IsInsideTransaction;

    /// <summary>What the last read's scan of the change log cost, in bytes, even if it wrote no event.</summary>
    public long ScanCost => _cursor.ScanCost;

    /// <summary>Its phase, for metrics. Any thread may read it, and may see a slightly old value.</summary>
    public FeedPhase Phase
    {
        get
        {
            if (Next == 0)
            {
                return FeedPhase.InRows;
            }

            if (_cursor.IsLive)
            {
                return FeedPhase.AtEnd;
            }

            return FeedPhase.Behind;
        }
    }

    /// <summary>The first relevant revision that it has not processed, for metrics.</summary>
    /// <param name="applied">The newest revision.</param>
    /// <returns>The revision after <paramref name="applied"/> when there is none.</returns>
    public long FirstUnseen(long applied) =>
        Phase switch
        {
            FeedPhase.InRows => applied + 1, // The rows are as new as their view; later changes follow them.
            // FirstMarked is the first unread revision that the hub has found relevant; 0 for none.
            FeedPhase.AtEnd when _cursor.FirstMarked is not 0 and var first => Math.Min(first, applied + 1),
            FeedPhase.AtEnd => applied + 1,
            _ => Math.Min(Next, applied + 1),
        };

    /// <summary>The revision that must be retained for it to continue.</summary>
    public long Needed => _rows?.Revision ?? Next;

    /// <summary>The oldest retained revision, after <see cref="FeedStep.Compacted"/>.</summary>
    public long OldestRevision => _rows is null ? _cursor.OldestRevision : _oldestOfRows;

    /// <summary>Begins at a revision, which may be in the future.</summary>
    public static Feed From(
        ChangeHub hub,
        string? owner,
        ChangeFilter filter,
        long revision,
        DebeziumJson? envelope = null
    ) => new(hub, owner, filter, revision, overdue: null, envelope);

    /// <summary>Begins with every row as it is now, or with the rest of the rows of an interrupted feed.</summary>
    public static Feed FromRows(
        ChangeHub hub,
        OverdueRows overdue,
        string? owner,
        ChangeFilter filter,
        DebeziumJson? envelope = null,
        SnapshotPosition? resumeAt = null
    ) => new(hub, owner, filter, next: 0, overdue, envelope, resumeAt);

    /// <summary>
    /// Writes a slice of the initial rows or of the events, and returns what the caller must do next.
    /// </summary>
    public ValueTask<FeedStep> ReadAsync(IFeedOutput output, CancellationToken cancellation)
    {
        _events.Begin(output);
        return _rows is null ? _cursor.ReadAsync(_events, cancellation) : ReadRowsAsync(output, _rows, cancellation);
    }

    /// <summary>Completes the event of initial rows that a failed read has begun.</summary>
    public void EndRows(IFeedOutput output) => _rows?.EndEvent(output);

    /// <summary>Waits until there may be more, or until <see cref="Wake"/>.</summary>
    public ValueTask WaitAsync() => _cursor.WaitAsync();

    /// <summary>Ends the wait. Safe from any thread.</summary>
    public void Wake() => _cursor.Wake();

    public void Dispose()
    {
        _hub.Remove(this);
        _cursor.Dispose();
        _events.Dispose();
        _rows?.Dispose();
    }

    private async ValueTask<FeedStep> ReadRowsAsync(
        IFeedOutput output,
        SnapshotRows rows,
        CancellationToken cancellation
    )
    {
        // Continue on a fresh thread of the pool, because the current one may have other readers to wake. The permit
        // limits how many readers scan the store at once.
        await Task.Yield();
        using var permit = await _hub.AcquirePermitAsync(_cursor.Owner, cancellation);
        using var view = _overdue!.HideIn(_hub.Store.Read());
        // All slices read the rows at one revision. Begin returns false if that was compacted meanwhile.
        if (!rows.Begin(view))
        {
            _oldestOfRows = view.OldestRevision;
            return FeedStep.Compacted;
        }

        if (rows.Write(output, view, FeedEvents.SliceBytes))
        {
            // That was the last slice of rows. The changes follow from the next revision on.
            _cursor.MoveTo(rows.Revision + 1);
            rows.Dispose();
            _rows = null;
        }

        return FeedStep.More;
    }
}
