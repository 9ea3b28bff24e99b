namespace RaftCluster.StateMachine.Storage;

/// <content>
/// The class stores the replicated rows in RocksDB. This part updates the count index on a background thread. That
/// index counts a range without reading its rows. It consists of runs: sorted lists of the keys that a span of
/// revisions has added or removed.
/// <para>
/// <c>_instance</c> is the open database with its index (<c>Counts</c>); installing a snapshot from another node
/// replaces it. <c>_view</c> is the newest read view, a reference-counted RocksDB snapshot, and is replaced under
/// <c>_viewLock</c>.
/// </para>
/// </content>
public sealed partial class RowStore
{
    // Held while the index is written.
    private readonly Lock _indexing = new();

    // The requests that the indexing thread has not yet handled; 0 while no thread runs.
    private int _indexRequests;
    private volatile bool _isClosing;

    /// <summary>Brings the count index up to date, on the caller's thread.</summary>
    /// <param name="minRevision">A revision that the index must reach, unless it is stopped.</param>
    /// <returns>
    /// The last revision that the index covers; 0 if the store is closing or is switching to a snapshot.
    /// </returns>
    internal long IndexCounts(long minRevision, CancellationToken stop)
    {
        lock (_indexing)
        {
            var (instance, view) = EnterNewest();
            if (view is null)
            {
                return 0;
            }

            // The work is useless once a snapshot has replaced the instance.
            bool ShouldStop() => _isClosing || stop.IsCancellationRequested || instance != Volatile.Read(ref _instance);
            try
            {
                var hasWritten = instance.Counts.CatchUp(view, minRevision, ShouldStop);
                if (hasWritten && !ShouldStop())
                {
                    // Publish a new view. Otherwise readers of an idle store would not see the new runs.
                    RenewView();
                }

                return instance.Counts.End;
            }
            finally
            {
                view.Leave();
            }
        }
    }

    /// <summary>
    /// Returns the current instance and a reference to its newest view, which the caller must release with
    /// <c>Leave</c>. The view is null while the store closes, or while a new instance has no view yet.
    /// </summary>
    private (StoreInstance Instance, ReadView? View) EnterNewest()
    {
        lock (_viewLock)
        {
            var instance = Volatile.Read(ref _instance);
            var isOpen = !_isClosing && instance.Database == _view.Database && _view.TryEnter();
            return (instance, isOpen ? _view : null);
        }
    }

    /// <summary>Starts the indexing thread. If it is running already, it makes one more pass instead.</summary>
    private void RequestIndexing()
    {
        if (_options.IndexesInBackground && Interlocked.Increment(ref _indexRequests) == 1)
        {
            new Thread(IndexInBackground) { Name = "count index", IsBackground = true }.Start();
        }
    }

    private void IndexInBackground()
    {
        int seen;
        do
        {
            seen = Volatile.Read(ref _indexRequests);
            try
            {
                _ = IndexCounts(minRevision: 0, CancellationToken.None);
            }
            catch (Exception failed) when (failed is StorageException or ExpectationException)
            {
                // Counts scan the rows meanwhile. The next entry or sweep hits the same failure, and reports it.
            }

            // This pass has served the requests that were seen before it. Repeat if more have come meanwhile.
        } while (Interlocked.Add(ref _indexRequests, -seen) > 0);
    }

    /// <summary>Stops the indexing thread for good, and waits until it has released its view.</summary>
    private void StopIndexing()
    {
        _isClosing = true;
        lock (_indexing)
        {
            // Acquiring the lock waits until the indexer has released its view.
        }
    }
}
