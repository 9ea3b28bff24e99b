using Microsoft.Data.Sqlite;
using RaftCluster.Client;
using RaftCluster.Replica.Storage;

namespace RaftCluster.Replica.Sync;

/// <summary>
/// Keeps the device's copy of one scope (a table and a key prefix) up to date: by a full listing at first, and then by
/// the change feed. Revisions are valid only within one history, which a restore of the cluster replaces; the scope is
/// then listed again.
/// </summary>
/// <remarks>
/// A <c>history</c> is a token that names the cluster's history. A cluster with another one rejects each request. A
/// listing reads all rows at one revision, page by page, and then sets the feed's cursor after it.
/// </remarks>
#pragma warning disable CA1001 // The semaphore has no handle.
internal sealed class Download(DeviceStore store, ClusterCalls cluster, Scope scope)
#pragma warning restore CA1001
{
    /// <summary>How often one call restarts because its history or revision is gone.</summary>
    private const int MaxRestarts = 5;

    /// <summary>
    /// A batch of the feed can't be made smaller, so after this many failed transfers the scope is listed instead.
    /// </summary>
    private const int MaximumBrokenBatches = 2;

    // Lets only one catch-up run at a time.
    private readonly SemaphoreSlim _gate = new(1);

    /// <summary>The listing that a failure has interrupted; null for none.</summary>
    private Listing? _listing;

    // store.HistoriesLeft at the last catch-up. Comparing tokens is not enough to detect that the history was left,
    // because after a rollback the new one may have the same token.
    private int _historiesLeft;

    // Whether the device's file was checked for a listing that an earlier run of the app left unfinished.
    private bool _hasLoadedListing;
    private int _brokenBatches;

    /// <summary>
    /// The feed's cursor: the first revision that the device lacks; null while the scope must be listed.
    /// </summary>
    private long? Cursor => store.Rows.StateOf(scope).Next;

    /// <summary>Brings the rows up to the revision of a linearizable read.</summary>
    public async Task CatchUpAsync(CancellationToken cancellation)
    {
        await _gate.WaitAsync(cancellation);
        try
        {
            for (var restarts = 0; ; )
            {
                var history = await store.ReadAsync(() => store.Device.History, cancellation);
                try
                {
                    if (await TryCatchUpAsync(history, cancellation))
                    {
                        return;
                    }
                }
                catch (RaftClusterException rejected) when (rejected.Code == "compacted" && restarts++ < MaxRestarts)
                {
                    // The cluster no longer has the revision. The next attempt lists the rows at a newer one.
                    _listing = null;
                }
                catch (RaftClusterException rejected)
                    when (history is not null && ClusterCalls.IsOfOtherHistory(rejected) && restarts++ < MaxRestarts)
                {
                    // The cluster was restored. The next attempt adopts its new history.
                    await store.LeaveHistoryAsync(history, cancellation);
                }
            }
        }
        finally
        {
            _gate.Release();
        }
    }

    /// <summary>Waits for changes and stores them. May run concurrently with <see cref="CatchUpAsync"/>.</summary>
    /// <returns>False if the scope must catch up before it can continue.</returns>
    public async Task<bool> FollowAsync(TimeSpan wait, CancellationToken cancellation)
    {
        var (history, next) = await store.ReadAsync(() => (store.Device.History, Cursor), cancellation);
        try
        {
            if (history is null || next is not { } from)
            {
                return false;
            }

            // Only a catch-up reads the table's definition, so ask for one if a row does not fit the known columns.
            var mayHaveNewColumns = await PullAsync(history, from, wait, cancellation);
            return !mayHaveNewColumns;
        }
        catch (RaftClusterException rejected)
            when (rejected.Code == "compacted" || ClusterCalls.IsOfOtherHistory(rejected))
        {
            return false;
        }
    }

    /// <summary>
    /// Reads the table's columns and the cluster's revision, lists the scope if necessary, and follows the feed up to
    /// that revision.
    /// </summary>
    /// <returns>Whether the scope has caught up. If not, the caller tries again.</returns>
    private async Task<bool> TryCatchUpAsync(string? history, CancellationToken cancellation)
    {
        var (columns, revision, clusterHistory) = await cluster.ReadTableAsync(scope.Table, history, cancellation);
        if (history is null)
        {
            // The device has no history yet. Adopt the cluster's, and repeat the read within it.
            await store.WriteAsync(() => store.Device.EnterHistory(clusterHistory), cancellation);
            return false;
        }

        await LoadUnfinishedListingAsync(cancellation);
        var hasLeftHistory = _historiesLeft != store.HistoriesLeft;
        _historiesLeft = store.HistoriesLeft;
        if (_listing is not null && (hasLeftHistory || IsOutdated(_listing, history, columns)))
        {
            _listing = null;
        }

        // List the scope if it has no cursor, or if the columns differ from those that it was listed with (Shape). That
        // affects how every row reads, and the feed does not report it.
        var state = store.Rows.StateOf(scope);
        if (state.Next is null || state.Shape?.Text != columns)
        {
            _listing ??= new Listing(store, cluster, scope, history, revision, columns);
            await _listing.RunAsync(cancellation);
            _listing = null;
        }

        // Follow the feed until the cursor has passed the revision of the read.
        while (Cursor is { } from && from <= revision)
        {
            await CatchUpByFeedAsync(history, from, cancellation);
            if (Cursor == from)
            {
                // The feed brought nothing, so its node lags. The next linearizable read waits for it, or fails.
                return false;
            }
        }

        // Another task may have left the history or cleared the cursor meanwhile.
        return await store.ReadAsync(() => store.Device.History == history && Cursor > revision, cancellation);
    }

    /// <summary>On the first catch-up, takes over a listing that an earlier run of the app left unfinished.</summary>
    private async Task LoadUnfinishedListingAsync(CancellationToken cancellation)
    {
        if (!_hasLoadedListing)
        {
            var progress = await store.ReadAsync(() => store.Rows.FindProgress(scope), cancellation);
            _listing = progress is null ? null : Listing.Resume(store, cluster, scope, progress);
            _hasLoadedListing = true;
        }
    }

    /// <summary>
    /// Whether an interrupted listing can't be continued: the history or the columns have changed, or the feed's cursor
    /// has passed its revision, so that its rows would replace newer ones.
    /// </summary>
    private bool IsOutdated(Listing listing, string history, string columns) =>
        listing.History != history || listing.Columns != columns || Cursor > listing.Revision + 1;

    /// <summary>
    /// Reads and stores one batch of the feed. The cluster has just responded, so a broken transfer is probably caused
    /// by the batch's size.
    /// </summary>
    private async Task CatchUpByFeedAsync(string history, long from, CancellationToken cancellation)
    {
        try
        {
            await PullAsync(history, from, wait: TimeSpan.Zero, cancellation);
            _brokenBatches = 0;
        }
        catch (Exception failure) when (failure is not SqliteException && TransferSize.IsBrokenTransfer(failure))
        {
            if (++_brokenBatches >= MaximumBrokenBatches)
            {
                // Without a cursor, the next catch-up lists the scope.
                _brokenBatches = 0;
                await store.WriteIfInHistoryAsync(history, () => store.Rows.ClearCursor(scope, from), cancellation);
            }

            throw;
        }
    }

    /// <summary>Reads one batch of the feed from a revision on, and stores it together with the new cursor.</summary>
    /// <returns>Whether a row suggests that the table's definition has changed.</returns>
    private async Task<bool> PullAsync(string history, long from, TimeSpan wait, CancellationToken cancellation)
    {
        try
        {
            var (changes, next) = await cluster.FollowAsync(scope, from, history, wait, cancellation);
            var mayHaveNewColumns = false;
            await store.WriteIfInHistoryAsync(
                history,
                () =>
                {
                    mayHaveNewColumns = store.Rows.ApplyChanges(scope, from, changes, next);

                    // Local edits that the downloaded rows now include are no longer needed.
                    store.Edits.DropDownloaded(from, next);
                },
                cancellation
            );
            return mayHaveNewColumns;
        }
        catch (RaftClusterException rejected) when (rejected.Code == "compacted")
        {
            // The cluster no longer has these changes. Clear the cursor, so that the scope is listed again.
            await store.WriteIfInHistoryAsync(history, () => store.Rows.ClearCursor(scope, from), cancellation);
            throw;
        }
    }
}
