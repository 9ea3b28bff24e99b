using System.Buffers;
using RaftCluster.Node.Core.Backups;
using RaftCluster.Node.Core.Routing;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Replication.Leaderless;
using RaftCluster.Shared;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>A table without a leader, as restored from backups.</summary>
/// <param name="Name">Its name.</param>
/// <param name="Rows">How many rows it had when its backup was made.</param>
/// <param name="File">That backup; null when none has the table's rows.</param>
internal sealed record RestoredTable(string Name, long Rows, string? File)
{
    /// <summary>
    /// Whether its rows are newer than the restored revision, and it has a column that is not nullable. If that column
    /// was dropped in between, later rows show null in it, so the restore warns.
    /// </summary>
    public bool MayLackColumns { get; init; }
}

/// <summary>Restores each table without a leader from the last backup that has its rows.</summary>
internal static class RestoredReplicas
{
    /// <summary>
    /// Collects the rows of all such tables in the file <see cref="ReplicasFile.Name"/>, and syncs it.
    /// </summary>
    /// <param name="chain">The backups.</param>
    /// <param name="folder">The folder in which <see cref="BackupChain.Assemble"/> assembled them.</param>
    /// <param name="revision">The revision at which that stopped.</param>
    public static List<RestoredTable> Gather(BackupChain chain, string folder, long revision)
    {
        // Assembling has left the rows of the last backup in "path". If the restore stops before that backup's
        // revision, "earlier" has those of the backup before it, because the last one lacks the tables that were
        // dropped in between.
        var path = Path.Combine(folder, ReplicasFile.Name);
        var earlier = Path.Combine(folder, ReplicasFile.Earlier);
        var header = chain.Backups[^1].Header;
        var reachesEnd = header.Revision <= revision;

        // The last backup has no such table, so there is nothing to collect. That is not certain if archive segments
        // were replayed after it: they carry no rows of such tables, but may have created one.
        if (reachesEnd && !File.Exists(path) && chain.Segments == 0)
        {
            File.Delete(earlier);
            return [];
        }

        var tables = TablesOf(folder);
        var counts = Count(path, header);

        // Whether the last backup has the table's rows. Its header lists the tables, except in backup format 2. There a
        // table is included if it has records, or if it existed at the backup's revision and so was merely empty.
        bool IsInLastBackup(Table table) =>
            header.Leaderless.IsDefault
                ? counts.ContainsKey(table.Created) || (reachesEnd && header.HasReplicas)
                : header.Leaderless.Contains(table.Created);

        // A table that the backup lacks is taken from the one before, if it existed by then. A table's id is the
        // revision that created it.
        var older = tables
            .Where(table =>
                !IsInLastBackup(table) && File.Exists(earlier) && table.Created <= chain.Backups[^2].Header.Revision
            )
            .Select(table => table.Created)
            .ToHashSet();
        var olderCounts = older.Count > 0 ? Count(earlier, chain.Backups[^2].Header) : [];
        if (tables.Length > 0)
        {
            Append(path, earlier, older);
        }

        File.Delete(earlier);
        return
        [
            .. tables.Select(table =>
                older.Contains(table.Created)
                    ? new RestoredTable(
                        table.Name,
                        olderCounts.GetValueOrDefault(table.Created),
                        chain.Backups[^2].Input.Name
                    )
                    : new RestoredTable(
                        table.Name,
                        counts.GetValueOrDefault(table.Created),
                        IsInLastBackup(table) ? chain.Backups[^1].Input.Name : null
                    )
                    {
                        MayLackColumns =
                            !reachesEnd
                            && IsInLastBackup(table)
                            && !table.Definition.IsFree
                            && table.Definition.Columns.Any(static column => !column.Nullable),
                    }
            ),
        ];
    }

    /// <summary>
    /// Extracts the last backup's rows of the tables that are not placed, for a restore that loads the placed tables
    /// later. The chain must have been assembled without the rows of any table without a leader.
    /// </summary>
    /// <returns>The names of the placed tables, whose rows are left out.</returns>
    public static string[] LeavePlacedOut(BackupChain chain, string folder)
    {
        var placed = TablesOf(folder)
            .Where(Partitions.IsPlaced)
            .ToDictionary(table => table.Created, table => table.Name);
        using var file = new FileStream(Path.Combine(folder, ReplicasFile.Name), FileMode.Create, FileAccess.Write);
        BackupRows.WriteRows(chain.Backups[^1].Input, file, table => !placed.ContainsKey(table));
        return [.. placed.Values];
    }

    private static Table[] TablesOf(string folder)
    {
        using var store = RowStore.Open(folder);
        return [.. new TableRouter(store).Leaderless.OrderBy(table => table.Name, StringComparer.Ordinal)];
    }

    /// <summary>
    /// Counts the rows that were live when the backup was made, by table id. A table with only tombstones is listed
    /// with 0, and a record that can't be read counts as a row.
    /// </summary>
    private static Dictionary<long, long> Count(string path, BackupHeader header)
    {
        var counts = new Dictionary<long, long>();
        var backupTime = header.CreatedAt.ToUnixTimeMilliseconds() * TimeSpan.MicrosecondsPerMillisecond;
        foreach (var (storageKey, record) in File.Exists(path) ? ReplicaDump.Read(path) : [])
        {
            var isLive =
                ReplicaRecord.TryRead(record)?.Versions.Any(version => Tombstones.IsLive(version, backupTime)) ?? true;
            var table = StorageKeys.TableOf(storageKey);
            counts[table] = counts.GetValueOrDefault(table) + (isLive ? 1 : 0);
        }

        return counts;
    }

    /// <summary>
    /// Appends the rows of some tables from the earlier file. Even without any, it creates the file and syncs it.
    /// </summary>
    private static void Append(string path, string earlier, HashSet<long> tables)
    {
        using var file = new FileStream(path, FileMode.Append, FileAccess.Write, FileShare.None, 128 << 10);
        var bytes = new ArrayBufferWriter<byte>();
        foreach (
            var row in tables.Count > 0
                ? ReplicaDump.Read(earlier).Where(row => tables.Contains(StorageKeys.TableOf(row.StorageKey)))
                : []
        )
        {
            ReplicaDump.Write(bytes, row);
            file.Write(bytes.WrittenSpan);
            bytes.ResetWrittenCount();
        }

        file.Flush();
        FileSync.Sync(file.SafeFileHandle, path);
    }
}
