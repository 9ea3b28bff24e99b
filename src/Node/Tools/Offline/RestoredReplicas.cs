using System.Buffers;
using RaftCluster.Node.Core.Routing;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Features.Leaderless;
using RaftCluster.Shared;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>A table without a leader, as restored from backups.</summary>
/// <param name="Rows">How many rows it had when its backup was made.</param>
/// <param name="File">That backup; null when none has the table's rows.</param>
internal sealed record RestoredTable(string Name, long Rows, string? File)
{
    /// <summary>
    /// Whether its rows are newer than the restored revision, and it has a column that is not nullable. If that column
    /// was dropped in between, later rows show null in it, so the restore warns.
    /// </summary>
    public bool MayLackColumns { get; init; }

    /// <summary>Whether it comes from a local backup that reached too few of its replicas.</summary>
    public bool MayLackRows { get; init; }

    /// <summary>Whether a partial backup has left it out.</summary>
    public bool IsMissing { get; init; }
}

/// <summary>
/// Restores the tables without a leader. They have no revisions, so each full backup and each increment has all their
/// rows, and a table is taken from the last backup that has it. A table's id is <c>Created</c>, the revision that
/// created it.
/// </summary>
/// <remarks>
/// For example, the backups end at revisions 100 and 150, and the restore stops at 120. The tables come from the second
/// backup. But one that was dropped at 130 is not in that, so it comes from the first.
/// </remarks>
internal static class RestoredReplicas
{
    /// <summary>
    /// Collects the rows of all such tables in the file <see cref="ReplicasFile.Name"/>, and syncs it.
    /// </summary>
    /// <param name="folder">The folder in which <see cref="BackupChain.Assemble"/> assembled them.</param>
    /// <param name="revision">The revision at which that stopped.</param>
    public static List<RestoredTable> Gather(BackupChain chain, string folder, long revision)
    {
        // In the example, lastRows has the rows from 150, and earlierRows those from 100. The second file exists only
        // if the restore stops inside the last backup. The tables that only it has are appended to the first file.
        var lastRows = Path.Combine(folder, ReplicasFile.Name);
        var earlierRows = Path.Combine(folder, ReplicasFile.Earlier);
        var last = chain.Backups[^1];
        var restoresAllOfLast = last.Header.Revision <= revision;

        // A shortcut: the restored store is exactly that of the last backup, which has no table without a leader.
        // Segments, the small files with later revisions, could have created one.
        var endsAtLastBackup = restoresAllOfLast && chain.Segments == 0;
        if (endsAtLastBackup && !last.Header.HasLeaderlessRows && !File.Exists(lastRows))
        {
            DirectoryEntries.Delete(earlierRows);
            return [];
        }

        var tables = TablesOf(folder);
        var lastCounts = Count(lastRows, last.Header);
        var fromEarlier = tables.Where(IsOnlyInEarlierBackup).Select(table => table.Created).ToHashSet();
        var earlierCounts = fromEarlier.Count > 0 ? Count(earlierRows, chain.Backups[^2].Header) : [];
        if (tables.Length > 0)
        {
            Append(lastRows, earlierRows, fromEarlier);
        }

        DirectoryEntries.Delete(earlierRows);
        return [.. tables.Select(Describe)];

        bool IsInLastBackup(Table table)
        {
            if (!last.Header.Leaderless.IsDefault)
            {
                return last.Header.Leaderless.Contains(table.Created);
            }

            // The header of the older backup format 2 does not list the tables. There a table is included if it has
            // records, or if it existed at the backup's revision and so was merely empty.
            return lastCounts.ContainsKey(table.Created) || (restoresAllOfLast && last.Header.HasLeaderlessRows);
        }

        bool IsOnlyInEarlierBackup(Table table) =>
            !IsInLastBackup(table) && File.Exists(earlierRows) && table.Created <= chain.Backups[^2].Header.Revision;

        RestoredTable Describe(Table table)
        {
            if (fromEarlier.Contains(table.Created))
            {
                var earlierCount = earlierCounts.GetValueOrDefault(table.Created);
                return new RestoredTable(table.Name, earlierCount, chain.Backups[^2].Input.Name)
                {
                    MayLackRows = IsIncompleteIn(chain.Backups[^2].Header, table),
                };
            }

            var isInBackup = IsInLastBackup(table);
            var count = lastCounts.GetValueOrDefault(table.Created);
            return new RestoredTable(table.Name, count, isInBackup ? last.Input.Name : null)
            {
                MayLackColumns = !restoresAllOfLast && isInBackup && HasRequiredColumn(table.Definition),
                MayLackRows = IsIncompleteIn(last.Header, table),
                IsMissing = !last.Header.Missing.IsDefault && last.Header.Missing.Any(one => one.Id == table.Created),
            };
        }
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

    private static bool IsIncompleteIn(BackupHeader header, Table table) =>
        !header.IncompleteTables.IsDefault && header.IncompleteTables.Contains(table.Name);

    private static bool HasRequiredColumn(TableDefinition definition) =>
        !definition.IsFree && definition.Columns.Any(static column => !column.Nullable);

    /// <summary>The tables without a leader that the restored store defines, sorted by name.</summary>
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
        var rows =
            tables.Count > 0
                ? ReplicaDump.Read(earlier).Where(row => tables.Contains(StorageKeys.TableOf(row.StorageKey)))
                : [];
        foreach (var row in rows)
        {
            ReplicaDump.Write(bytes, row);
            file.Write(bytes.WrittenSpan);
            bytes.ResetWrittenCount();
        }

        file.Flush();
        FileSync.Sync(file.SafeFileHandle, path);
    }
}
