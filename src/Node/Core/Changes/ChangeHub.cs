using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Core.Changes;

/// <summary>
/// Reads the applied changes once for all readers that have reached the end of the change log. For each transaction it
/// finds the interested readers, and marks them: it notes the revision in each one's <see cref="Subscriber"/>. It
/// renders (serializes) the transaction as an event if any of them needs that, caches the event for a while, and wakes
/// only those readers. If several need its rows, it caches those too. It runs as its own task, so the apply loop knows
/// nothing of it.
/// </summary>
/// <remarks>
/// Each round waits for a new revision, reads batches of transactions, and then wakes their readers. After each batch
/// it publishes <see cref="Reached"/>, up to which a reader may rely on its marks. For example, a reader wants table A,
/// and only revision 7 of 5 to 9 writes it. The reader gets the mark 7, reads that revision, and continues at 10.
/// </remarks>
internal sealed partial class ChangeHub : IAsyncDisposable
{
    /// <summary>The maximum number of transactions that are read from one view.</summary>
    private const int MaxTransactionsInBatch = 512;

    private const long MaxBytesInBatch = 1 << 20;

    private readonly IConsensus _consensus;
    private readonly BackgroundLoops _loops = new();
    private readonly Lock _gate = new();

    // The subscribed readers, indexed by what they want, and those of them that the current transaction concerns.
    private readonly Interests _interests = new();
    private readonly List<Subscriber> _found = [];
    private readonly List<Subscriber> _foundForRows = [];
    private readonly List<Subscriber> _toWake = [];
    private RenderedEvent.Renderer _renderer;
    private readonly FairQueue<string> _readPermits = new(Math.Max(1, Environment.ProcessorCount / 2));

    // Completes when a reader joins the idle hub.
    private TaskCompletionSource _joined = NewSignal();

    // Whether the hub is idle, without readers. The next reader then restarts it at the current revision.
    private bool _isIdle;

    // The last revision whose readers were marked. The hub's task reads it without the lock, because only that task
    // writes it unless the hub is idle.
    private long _lastMarked;

    // The value of _lastMarked after the last complete batch. Readers see only this one.
    private long _reached;

    // Each run of WakeMarkedReaders and of Deduplicate has a number. A reader remembers the last run that has included
    // it, which keeps it out of _toWake or _found a second time, without a set.
    private long _wakeRound = 1;
    private long _deduplication;

    /// <summary>Starts the hub. It does nothing while there is no reader.</summary>
    /// <param name="store">The rows and the change log.</param>
    /// <param name="cursorSuffix">The suffix of a revision in a cursor, which identifies the history.</param>
    public ChangeHub(
        IConsensus consensus,
        IStateMachine store,
        FeedLimits limits,
        TimeProvider time,
        string cursorSuffix = ""
    )
    {
        _consensus = consensus;
        Store = store;
        Limits = limits;
        Time = time;
        CursorSuffix = cursorSuffix;
        _renderer = new RenderedEvent.Renderer(cursorSuffix, Tables);
        Recent = new RecentEvents(limits.RecentBytes);
        Dropped = new DroppedHistory(this);

        // After an exception its buffer may miss changes, and nothing more may be served from it.
        _loops.Start("change feed", OnFailure.EndNode, _ => Task.Run(RunAsync, CancellationToken.None));
    }

    public IStateMachine Store { get; }

    public FeedLimits Limits { get; }

    public TimeProvider Time { get; }

    /// <summary>The suffix of a revision in a cursor, which identifies the history.</summary>
    public string CursorSuffix { get; }

    /// <summary>The node's table definitions, by which rows are formatted.</summary>
    public Definitions Tables { get; } = new();

    public RecentEvents Recent { get; }

    /// <summary>Retains compacted history for a few seconds, so that readers that kept up can still read it.</summary>
    public DroppedHistory Dropped { get; }

    /// <summary>The revision up to which the hub has marked all interested readers. It never decreases.</summary>
    public long Reached => Volatile.Read(ref _reached);

    public int WaitingReaders => _readPermits.Waiting;

    /// <summary>Whether the node stops: all readers are to end.</summary>
    public bool IsStopping => _loops.IsStopping;

    /// <summary>
    /// The maximum number of batches before readers are woken. Their events fill about half of the cache, so that they
    /// are not evicted before the readers have run.
    /// </summary>
    private long MaxBatches => Limits.RecentBytes / 2 / MaxBytesInBatch;

    /// <summary>
    /// Waits for a permit to read a slice from the store. The permits limit the readers that are behind, so that they
    /// never take all processors from the writers. Callers take turns, however many readers each has.
    /// </summary>
    /// <param name="owner">The reader's caller. All readers without one count as one caller.</param>
    public ValueTask<FairQueue<string>.Permit> AcquirePermitAsync(string? owner, CancellationToken cancellation)
    {
        cancellation.ThrowIfCancellationRequested();
        return _readPermits.AcquireAsync(owner ?? "", cost: 1, cancellation);
    }

    /// <summary>Registers a reader, which is notified of relevant revisions from now on.</summary>
    /// <param name="reader">
    /// The reader. Its <see cref="Subscriber.Start"/> is set to the first revision that the hub covers.
    /// </param>
    /// <param name="next">The first revision that it has not seen.</param>
    public void Subscribe(Subscriber reader, long next)
    {
        lock (_gate)
        {
            if (_isIdle)
            {
                // Changes that were applied while the hub was idle are read from the store.
                Restart(Store.Applied.Revision);
                _isIdle = false;
                _joined.TrySetResult();
            }

            reader.Begin(Math.Max(next, _lastMarked + 1));
            _interests.Add(reader);
        }
    }

    public void Unsubscribe(Subscriber reader)
    {
        lock (_gate)
        {
            _interests.Remove(reader);
        }
    }

    public void Stop()
    {
        _loops.Cancel();
        Subscriber[] all;
        lock (_gate)
        {
            all = [.. _interests.All];
        }

        foreach (var reader in all)
        {
            reader.Wake();
        }
    }

    public async ValueTask DisposeAsync()
    {
        Stop();
        await _loops.DisposeAsync();
        Dropped.Dispose();
        _renderer.Dispose();
    }

    private static TaskCompletionSource NewSignal() => new(TaskCreationOptions.RunContinuationsAsynchronously);

    private async Task RunAsync()
    {
        try
        {
            var coalescing = new CoalescingDelay();
            var ended = Time.GetTimestamp();
            while (true)
            {
                await WaitForReaderAsync().WaitAsync(_loops.Token);
                await _consensus.WaitForRevisionAsync(_lastMarked + 1, _loops.Token);
                var started = Time.GetTimestamp();
                var hasMore = ReadBatch();
                for (var batches = 1; hasMore && batches < MaxBatches; batches++)
                {
                    // A reader that this batch concerns may be concerned by the next one too, so wake it once for both.
                    hasMore = ReadBatch();
                }

                WakeMarkedReaders();

                // On a busy node, pause in proportion to this round's duration, so that changes accumulate and writers
                // get the processors. Do not pause while there is more to read, which would delay the readers.
                var delay = hasMore
                    ? TimeSpan.Zero
                    : coalescing.Next(Time.GetElapsedTime(started), Time.GetElapsedTime(ended, started));
                ended = Time.GetTimestamp();
                if (delay > TimeSpan.Zero)
                {
                    await Task.Delay(delay, Time, _loops.Token);
                }
            }
        }
        catch (StorageException failed)
        {
            // The store must serve nothing more, and the next start must know of the failure, or it would fail here
            // again.
            _consensus.Fail(failed);
        }
    }

    private Task WaitForReaderAsync()
    {
        lock (_gate)
        {
            if (_interests.Count > 0)
            {
                return Task.CompletedTask;
            }

            _isIdle = true;
            _joined = NewSignal();
            return _joined.Task;
        }
    }

    /// <summary>Reads a batch, and marks the readers that it concerns.</summary>
    /// <returns>Whether there is more already.</returns>
    private bool ReadBatch()
    {
        bool hasMore;
        try
        {
            using var view = Dropped.Read(_lastMarked + 1);

            // After a gap the hub has restarted at a later revision, and the caller reads again from there.
            if (_lastMarked + 1 < view.OldestRevision)
            {
                ResetReaders(next: view.OldestRevision);
                return true;
            }

            hasMore = MarkAndRender(view);
        }
        catch (StorageException corrupt) when (_consensus.TryContain(corrupt))
        {
            // The readers continue from the store, where each gets the error itself.
            ResetReaders(next: Store.Applied.Revision + 1);
            return false;
        }

        Volatile.Write(ref _reached, _lastMarked);
        return hasMore;
    }

    private void WakeMarkedReaders()
    {
        foreach (var reader in _toWake)
        {
            reader.Wake();
        }

        _toWake.Clear();
        _wakeRound++;
    }

    /// <summary>
    /// Drops all readers and restarts after a gap in the revisions, which an installed snapshot can bring. Each reader
    /// then finds out what it has missed.
    /// </summary>
    private void ResetReaders(long next)
    {
        Subscriber[] all;
        lock (_gate)
        {
            all = [.. _interests.All];
            foreach (var reader in all)
            {
                _interests.Remove(reader);
                reader.Reset();
            }

            // Restart only now, so that a reader that sees the new end also sees that it was reset.
            Restart(next - 1);
        }

        foreach (var reader in all)
        {
            reader.Wake();
        }
    }

    /// <summary>Marks the readers of one batch of transactions, and caches the events that they need.</summary>
    /// <returns>True if the batch is full, so that there may be more; false at the end of the change log.</returns>
    private bool MarkAndRender(IRowReader view)
    {
        using var iterator = view.Changes(new ChangePosition(_lastMarked + 1));
        var bytes = 0L;
        for (var count = 0; count < MaxTransactionsInBatch && bytes < MaxBytesInBatch; count++)
        {
            if (!iterator.NextTransaction())
            {
                return false;
            }

            // A restore has skipped revisions.
            if (iterator.Revision > _lastMarked + 1)
            {
                ResetReaders(next: iterator.Revision);
                return true;
            }

            RenderedEvent? rendered = null;
            if (MarkReaders(iterator))
            {
                iterator.Rewind();
                // The readers of an event that is not cached get it from the store.
                rendered = TryRender(iterator) ?? RenderedEvent.TooLarge(_found);
                bytes += rendered.Length;
            }

            var changes = CacheRows(iterator);
            bytes += iterator.Length + (changes?.Length ?? 0);
            Recent.Add(iterator.Revision, rendered, changes);
        }

        return true;
    }

    /// <summary>
    /// Reads the transaction's rows if several of the found readers take them from the cache. Otherwise, or if that
    /// fails, each reads the store on its own thread, so that the hub never pauses on account of a lone reader.
    /// </summary>
    private CachedChanges? CacheRows(IChangeIterator iterator)
    {
        foreach (var reader in _found)
        {
            if (reader.CachedRows != CachedRows.None)
            {
                _foundForRows.Add(reader);
            }
        }

        try
        {
            if (_foundForRows.Count > 1 && TryReadRows(iterator) is { } changes)
            {
                return changes;
            }

            foreach (var reader in _foundForRows)
            {
                reader.LastUncached = iterator.Revision;
            }

            return null;
        }
        finally
        {
            _foundForRows.Clear();
        }
    }

    private CachedChanges? TryReadRows(IChangeIterator iterator)
    {
        try
        {
            return CachedChanges.Read(iterator, _foundForRows);
        }
        catch (Exception failure) when (TaskFailures.IsContained(failure))
        {
            _ = TaskFailures.Current.Report("event of the change feed", OnFailure.Log, failure);
            return null;
        }
    }

    /// <summary>Returns null for an event that is too large, or that fails. Only its own readers then fail.</summary>
    private RenderedEvent? TryRender(IChangeIterator iterator)
    {
        try
        {
            return _renderer.Render(iterator);
        }
        catch (Exception failure) when (TaskFailures.IsContained(failure))
        {
            _ = TaskFailures.Current.Report("event of the change feed", OnFailure.Log, failure);
            // The renderer may have kept a part of the event.
            _renderer.Dispose();
            _renderer = new RenderedEvent.Renderer(CursorSuffix, Tables);
            return null;
        }
    }

    /// <summary>
    /// Marks the readers that the transaction concerns, and returns whether one needs a rendered event. A reader that
    /// joins later starts with the next transaction.
    /// </summary>
    private bool MarkReaders(IChangeIterator iterator)
    {
        _found.Clear();
        lock (_gate)
        {
            while (iterator.NextChange())
            {
                _interests.Find(iterator.ExactKind, iterator.Table, iterator.Key, _found);
                if (_found.Count >= 2 * _interests.Count)
                {
                    // A range of many rows finds the same readers again and again.
                    Deduplicate();
                    // All readers are found, so the remaining changes can't add any.
                    if (_found.Count == _interests.Count)
                    {
                        break;
                    }
                }
            }

            Deduplicate();
            _lastMarked = iterator.Revision;
            foreach (var reader in _found)
            {
                reader.Mark(iterator.Revision);
                if (reader.LastWakeRound != _wakeRound)
                {
                    reader.LastWakeRound = _wakeRound;
                    _toWake.Add(reader);
                }
            }
        }

        // A reader with ReadsRows gets its changes from the store.
        return _found.Exists(static reader => !reader.ReadsRows);
    }

    /// <summary>Removes duplicates from the found readers, and readers that start at a later revision.</summary>
    private void Deduplicate()
    {
        var count = 0;
        var run = ++_deduplication;
        for (var at = 0; at < _found.Count; at++)
        {
            if (_found[at].LastDeduplication != run && _found[at].Start <= _lastMarked + 1)
            {
                _found[at].LastDeduplication = run;
                _found[count++] = _found[at];
            }
        }

        _found.RemoveRange(count, _found.Count - count);
    }

    /// <summary>Continues after a revision, with an empty cache of events.</summary>
    private void Restart(long reached)
    {
        _lastMarked = reached;
        Volatile.Write(ref _reached, reached);
        Recent.Restart(reached + 1);
    }
}
