using RaftCluster.Client;
using RaftCluster.Replica.Storage;

namespace RaftCluster.Replica.Sync;

/// <summary>
/// Downloads all rows of a scope (a table and a key prefix) to the device, as they were at one revision. It stages them
/// in a side table, so the app sees the old rows until all are replaced at once. After a failure it resumes after the
/// last received page, with smaller pages.
/// </summary>
/// <remarks>
/// A full listing fetches every row, and also survives a restart of the process. If the device has the rows already, a
/// cheaper way has two steps:
/// <list type="number">
/// <item>List only keys and revisions, and queue the ranges of keys whose revisions differ from the device's.</item>
/// <item>Fetch those ranges. If c, d and x differ, and many keys lie between d and x, they are c to d, and x.</item>
/// </list>
/// </remarks>
/// <param name="store">The device's store.</param>
/// <param name="cluster">The client for the cluster.</param>
/// <param name="scope">The scope.</param>
/// <param name="history">Identifies the cluster's history that has the revision. A restore starts a new one.</param>
/// <param name="revision">The revision.</param>
/// <param name="columns">The table's columns at the revision.</param>
internal sealed class Listing(
    DeviceStore store,
    ClusterCalls cluster,
    Scope scope,
    string history,
    long revision,
    string columns
)
{
    /// <summary>
    /// Changed rows are fetched in one request if fewer than this many unchanged rows are between them.
    /// </summary>
    private const int MaxGap = 32;

    private const int FirstPageRows = 256;
    private const int MaximumPageRows = 100_000;

    /// <summary>The target size of a page in bytes, which shrinks after broken transfers.</summary>
    private readonly TransferSize _size = new(maximum: 1 << 20);

    /// <summary>The ranges whose rows are still to be fetched, in order.</summary>
    private readonly LinkedList<RangeQuery> _ranges = [];

    private bool _hasStarted;
    private bool _listsKeysFirst;

    /// <summary>The continuation token of the first range; null at its start.</summary>
    private string? _after;
    private int _pageRows = FirstPageRows;

    /// <summary>
    /// The number of unchanged keys listed since the last changed one. It starts at the maximum, so that the first
    /// changed key begins a new range.
    /// </summary>
    private int _gap = MaxGap;

    public string Table => scope.Table;

    public string History => history;

    public long Revision => revision;

    public string Columns => columns;

    private RangeQuery EntireScope => new() { Prefix = scope.Prefix.Length > 0 ? scope.Prefix : null };

    /// <summary>Resumes a listing after the pages that are staged in the file.</summary>
    public static Listing Resume(DeviceStore store, ClusterCalls cluster, Scope scope, ListingProgress progress)
    {
        var listing = new Listing(store, cluster, scope, progress.History, progress.Revision, progress.Columns)
        {
            _hasStarted = true,
            _after = progress.After,
        };
        listing._ranges.AddLast(listing.EntireScope);
        return listing;
    }

    /// <summary>Starts or continues replacing the scope's rows.</summary>
    /// <param name="cancellation">Cancels the listing, leaving the rows unchanged.</param>
    public async Task RunAsync(CancellationToken cancellation)
    {
        if (!_hasStarted)
        {
            await BeginAsync(cancellation);
        }

        while (_ranges.First?.Value is { } range)
        {
            await FetchAsync(range, cancellation);
            _ranges.RemoveFirst();
            // The page size was tuned to bare keys. The complete rows that follow are much larger.
            if (range.KeysOnly)
            {
                _pageRows = Math.Min(_pageRows, FirstPageRows);
            }
        }

        // The write is skipped if a restore has replaced the history meanwhile.
        await store.WriteIfInHistoryAsync(
            history,
            () =>
            {
                // Replace the scope's rows with the staged ones, and drop the local edits that these now include.
                store.Rows.EndListing(scope, revision, columns);
                store.Edits.DropDownloaded(from: 0, next: revision + 1);
            },
            cancellation
        );
    }

    /// <summary>
    /// Plans the first range to fetch. If the device already has rows, it lists only keys and revisions, and later
    /// fetches the rows that differ.
    /// </summary>
    private async Task BeginAsync(CancellationToken cancellation)
    {
        _listsKeysFirst = await store.WriteAsync(
            () =>
            {
                store.Rows.ClearListing(scope);

                // With other columns every row reads differently, even if its revision is the same.
                var hasSameColumns = store.Rows.StateOf(scope).Shape?.Text == columns;
                return hasSameColumns && store.Rows.HasRevisions(scope);
            },
            cancellation
        );
        // A table that does not exist has nothing to fetch, so the listing ends with no rows.
        if (columns != TableShape.Absent)
        {
            _ranges.AddLast(EntireScope with { KeysOnly = _listsKeysFirst });
        }

        _hasStarted = true;
    }

    /// <summary>Reads and stages all remaining pages of one range.</summary>
    private async Task FetchAsync(RangeQuery range, CancellationToken cancellation)
    {
        var staged = Task.CompletedTask;
        try
        {
            var after = _after;
            do
            {
                (var rows, after) = await ReadPageAsync(range, after, cancellation);

                // One page is stored while the next one comes.
                await staged;
                staged = StageAsync(rows, range.KeysOnly, after, cancellation);
            } while (after is not null);
        }
        finally
        {
            await staged;
        }
    }

    /// <summary>Reads one page, and adapts the size of the next one to the rows and to the link.</summary>
    private async Task<(List<SentRow> Rows, string? Next)> ReadPageAsync(
        RangeQuery range,
        string? after,
        CancellationToken cancellation
    )
    {
        while (true)
        {
            try
            {
                var (rows, next, bytes) = await cluster.ListAsync(
                    this,
                    range with
                    {
                        PageSize = _pageRows,
                    },
                    after,
                    cancellation
                );
                _size.Grow();

                // Request as many rows as fit into the target size, but at most eight times as many as before.
                var fitting = (long)_size.Bytes * Math.Max(1, rows.Count) / Math.Max(1, bytes);
                _pageRows = (int)Math.Clamp(fitting, 1, Math.Min(MaximumPageRows, 8L * _pageRows));
                return (rows, next);
            }
            catch (ResponseTooLongException)
            {
                // The rows are far larger than expected. Retry at once with far fewer.
                _pageRows = Math.Max(1, _pageRows / 16);
            }
            catch (Exception failure) when (TransferSize.IsBrokenTransfer(failure))
            {
                // The connection is poor. The caller retries later, and this listing then resumes with smaller pages.
                _size.Shrink(_size.Bytes);
                _pageRows = Math.Max(1, _pageRows / 4);
                throw;
            }
        }
    }

    /// <summary>Stores a page. For a page of keys, it also queues the changed ones to be fetched.</summary>
    private async Task StageAsync(List<SentRow> rows, bool areKeys, string? next, CancellationToken cancellation)
    {
        var isUnchanged = await store.WriteAsync(
            () =>
            {
                store.Rows.Stage(scope, rows);
                // Only a full listing can be resumed after a restart. The ranges of changed rows exist only in memory.
                if (!_listsKeysFirst && next is not null)
                {
                    store.Rows.SaveProgress(scope, new ListingProgress(history, revision, columns, next));
                }

                // Has is true if the device has the row with the same revision.
                return areKeys ? rows.ConvertAll(row => store.Rows.Has(scope.Table, row)) : [];
            },
            cancellation
        );
        for (var at = 0; at < isUnchanged.Count; at++)
        {
            QueueIfChanged(rows[at].Key, isUnchanged[at]);
        }

        _after = next;
    }

    /// <summary>Adds a changed key to the last range if that is near, and otherwise starts a new range.</summary>
    private void QueueIfChanged(string key, bool isUnchanged)
    {
        if (isUnchanged)
        {
            _gap++;
            return;
        }

        // The range's end is exclusive. No key contains a NUL, so this is the first possible key after this one.
        var end = $"{key}\u0001";
        if (_gap < MaxGap)
        {
            _ranges.Last!.Value = _ranges.Last.Value with { End = end };
        }
        else
        {
            _ranges.AddLast(new RangeQuery { Start = key, End = end });
        }

        _gap = 0;
    }
}
