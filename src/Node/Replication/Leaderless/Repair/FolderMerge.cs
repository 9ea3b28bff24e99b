using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Merges the rows of a replica folder that was set aside back into the cluster, once an operator has renamed it to
/// <see cref="FolderName"/>. They merge like any replica's rows, so deleted rows whose tombstones are forgotten return.
/// </summary>
internal sealed partial class FolderMerge(CopyParts parts, Quorums quorums, ILogger logger)
{
    /// <summary>The folder name that requests the merge.</summary>
    public const string FolderName = LocalCopy.FolderName + ".merge";

    private static readonly TimeSpan _again = TimeSpan.FromSeconds(5);

    private readonly string _folder = Path.Combine(parts.Options.Data, FolderName);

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
            var records = await MergeAsync(stop).ConfigureAwait(false);
            var aside = parts.Own.SetAside(_folder);
            LogMerged(logger, records, aside);
        }
        catch (StorageException damaged) when (damaged.Folder.StartsWith(_folder, StringComparison.Ordinal))
        {
            var aside = parts.Own.SetAside(_folder);
            LogUnreadable(logger, damaged.Message, aside);
        }
    }

    private async Task<long> MergeAsync(CancellationToken stop)
    {
        await using var old = LocalCopy.Open(parts.Options.Data, static _ => { }, FolderName, parts.Options.Machine);
        var fork = parts.Guard.SharedWith(old);
        var records = 0L;
        foreach (var table in parts.Tables.Leaderless.Where(table => table.Created <= fork))
        {
            foreach (var page in Partitions.Of(table).SelectMany(one => CopyPage.ReadAll(old, PlaceRange.Of(one))))
            {
                while (!parts.Tables.IsDropped(table.Created)
                    && !await SpreadAsync(table, page, stop).ConfigureAwait(false))
                {
                    await Task.Delay(_again, parts.Time, stop).ConfigureAwait(false);
                }

                records += page.Rows.Count;
                await parts.ComparePace.PaceAsync(page.Bytes, stop).ConfigureAwait(false);
            }
        }

        return records;
    }

    private async Task<bool> SpreadAsync(Table table, CopyPage page, CancellationToken stop)
    {
        var copy = await parts.Own.OpenAsync(table.Created).ConfigureAwait(false);
        var writes = page.Rows.Select(row => CopyRequest.Write(row.Place, row.Record, parts.Gossip.Facts.Generation));
        var spread = await Task.WhenAll(
            writes.Select(write => quorums.SpreadAsync(copy, write, default, read: null, stop).AsTask()))
            .ConfigureAwait(false);
        return Array.TrueForAll(spread, one => one.IsReached);
    }

    [LoggerMessage(1923, LogLevel.Information,
        "merged {Records} records into the tables without a leader; their folder is now {Aside}")]
    private static partial void LogMerged(ILogger logger, long records, string aside);

    [LoggerMessage(1924, LogLevel.Error, "the folder to merge can't be read: {Reason}; it is now {Aside}")]
    private static partial void LogUnreadable(ILogger logger, string reason, string aside);
}
