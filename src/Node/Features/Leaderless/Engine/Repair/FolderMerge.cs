using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Merges the rows of a replica folder that was set aside (renamed, because it was damaged or rolled back) back into
/// the cluster, once an operator has renamed it to <see cref="FolderName"/>. They merge like any replica's rows, so
/// deleted rows whose tombstones are forgotten return.
/// </summary>
internal sealed partial class FolderMerge(LeaderlessServices services, Quorums quorums, ILogger logger)
{
    /// <summary>The folder name that requests the merge.</summary>
    public const string FolderName = LocalReplica.FolderName + ".merge";

    private static readonly TimeSpan _retryDelay = TimeSpan.FromSeconds(5);

    private readonly string _folder = Path.Combine(services.Options.Data, FolderName);

    /// <summary>Whether there is such a folder.</summary>
    public bool IsDue => Directory.Exists(_folder);

    /// <summary>Merges the folder, and sets it aside again.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        if (!IsDue)
        {
            return;
        }

        try
        {
            var records = await MergeAsync(stop);
            var aside = services.Local.SetAside(_folder);
            LogMerged(logger, records, aside);
        }
        catch (StorageException damaged) when (damaged.Folder.StartsWith(_folder, StringComparison.Ordinal))
        {
            // The folder to merge is damaged, not this node's replica. Rename it, so that it is not tried again.
            var aside = services.Local.SetAside(_folder);
            LogUnreadable(logger, damaged.Message, aside);
        }
    }

    /// <summary>Writes all records of the folder to the cluster, and returns their number.</summary>
    private async Task<long> MergeAsync(CancellationToken stop)
    {
        // A failure of this folder must not end the node, so its callback does nothing.
        await using var aside = LocalReplica.Open(
            services.Options.Data,
            failed: static _ => { },
            FolderName,
            services.Options.Environment
        );
        // A folder from before a recovery may have later tables, whose ids this cluster has reused for others. A
        // table's id is the revision that created it, so merge only the tables from before the histories forked.
        var lastSharedRevision = services.Guard.LastSharedRevision(aside);
        var records = 0L;
        foreach (var table in services.Tables.Leaderless.Where(table => table.Created <= lastSharedRevision))
        {
            var ranges = Partitions.Of(table).Select(StorageKeyRange.Of);
            foreach (var page in ranges.SelectMany(range => ReplicaPage.ReadAll(aside, range)))
            {
                await ReplicateWithRetriesAsync(table, page, stop);
                records += page.Rows.Count;
                await services.CompareRateLimit.PaceAsync(page.Bytes, stop);
            }
        }

        return records;
    }

    /// <summary>Writes a page until a majority has it, or the table is dropped.</summary>
    private async Task ReplicateWithRetriesAsync(Table table, ReplicaPage page, CancellationToken stop)
    {
        while (!services.Tables.IsDropped(table.Created))
        {
            if (await ReplicateAsync(table, page, stop))
            {
                return;
            }

            await Task.Delay(_retryDelay, services.Time, stop);
        }
    }

    /// <summary>Writes a page's rows to the replicas, and returns whether a majority has each.</summary>
    private async Task<bool> ReplicateAsync(Table table, ReplicaPage page, CancellationToken stop)
    {
        var replica = await services.Local.OpenAsync(table.Created);

        // Replicas reject a record that was read before the last sweeps of tombstones. These records are that old, but
        // the operator wants them, so they name the current sweep generation.
        var writes = page.Rows.Select(row => ReplicaRequest.Write(row.StorageKey, row.Record, services.BeginRead()));

        // The default options require a majority.
        var results = await Task.WhenAll(
            writes.Select(write => quorums.WriteAsync(replica, write, options: default, read: null, stop).AsTask())
        );
        return Array.TrueForAll(results, result => result.IsReached);
    }

    [LoggerMessage(
        1923,
        LogLevel.Information,
        "merged {Records} records into the leaderless tables; the source directory was renamed to {Aside}"
    )]
    private static partial void LogMerged(ILogger logger, long records, string aside);

    [LoggerMessage(
        1924,
        LogLevel.Error,
        "the directory to merge into the leaderless tables can't be read: {Reason}; it was renamed to {Aside}"
    )]
    private static partial void LogUnreadable(ILogger logger, string reason, string aside);
}
