using System.Text.Json;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Shared;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Saves rows that the cluster has lost or must not receive to a file, as lines that <c>raftctl import</c> reads. The
/// node reports each such file until an operator removes it. The rows are of a table that a recovery has lost, that has
/// continued without this disk (<c>--accept-loss</c>), or that was dropped while this node still acknowledged writes.
/// </summary>
internal sealed partial class LostRows(LeaderlessOptions options, TimeProvider time, ILogger logger)
{
    /// <summary>The files are in the data folder, and named <c>leaderless.lost-TABLE-MILLISECONDS.json</c>.</summary>
    private const string Prefix = LocalReplica.FolderName + ".lost-";

    /// <summary>The names of the saved files that an operator has not removed yet.</summary>
    public string[] Files
    {
        get
        {
            if (!Directory.Exists(options.Data))
            {
                return [];
            }

            var files = new DirectoryInfo(options.Data).GetFiles($"{Prefix}*");
            return [.. files.Select(file => file.Name).Order(StringComparer.Ordinal)];
        }
    }

    /// <summary>Writes the live rows to a new file, and logs that. If there are none, no file is left.</summary>
    /// <param name="table">The table's id: the revision that created it.</param>
    /// <param name="reason">Why they are saved, for the log message.</param>
    /// <param name="since">
    /// Rows that were last written before this time, in microseconds since 1970, are left out.
    /// </param>
    /// <exception cref="IOException">The disk is low, or has failed.</exception>
    public void Save(
        LocalReplica replica,
        long table,
        IEnumerable<StorageKeyRange> ranges,
        string reason,
        long since = 0
    )
    {
        var nowMs = time.GetUtcNow().ToUnixTimeMilliseconds();
        var path = Path.Combine(options.Data, $"{Prefix}{table}-{nowMs}.json");
        try
        {
            // In a table without a leader, the revision of a row is the time of its last write.
            var rows = ReadLiveRows(replica, ranges, TimeSpan.MicrosecondsPerMillisecond * nowMs)
                .Where(found => found.Row.Revision >= since);
            var count = WriteFile(rows, path);
            if (count > 0)
            {
                LogSaved(logger, reason, count, PinnedDirectory.Describe(path));
            }
        }
        catch (IOException)
        {
            // A partial file would look like the complete rows.
            DirectoryEntries.Delete(path);
            throw;
        }
        catch (UnauthorizedAccessException denied)
        {
            // The callers treat a folder that they may not write like a full disk.
            throw new IOException(denied.Message, denied);
        }
    }

    /// <summary>Writes rows to a file and syncs it, and returns their number. An empty file is deleted.</summary>
    private long WriteFile(IEnumerable<(byte[] Key, RowView Row)> rows, string path)
    {
        var count = 0L;
        using (var file = new FileStream(path, FileMode.Create, FileAccess.Write))
        using (var json = new Utf8JsonWriter(file))
        {
            foreach (var (key, row) in rows)
            {
                // Don't use up the disk's reserve for this file. Save then deletes the partial file.
                if (options.IsDiskLow())
                {
                    throw new IOException("free disk space is low");
                }

                WriteRow(json, key, row);
                file.WriteByte((byte)'\n');
                count++;
            }

            file.Flush();
            FileSync.Sync(file.SafeFileHandle, path);
        }

        if (count == 0)
        {
            DirectoryEntries.Delete(path);
        }

        // The caller removes the rows next, so the file's name must be on disk too.
        LocalDisk.Instance.SyncFolder(Path.GetDirectoryName(path)!);
        return count;
    }

    /// <summary>Whether a replica has any record of a table, even a tombstone.</summary>
    public static bool HasRecords(LocalReplica replica, long table) =>
        RangesOf(table).SelectMany(range => ReplicaPage.ReadAll(replica, range)).Any(page => page.Rows.Count > 0);

    private static void WriteRow(Utf8JsonWriter json, byte[] key, RowView row)
    {
        json.WriteStartObject();
        json.WriteString("key", key);
        json.WritePropertyName("value");
        json.WriteRawValue(row.Value.Span, skipInputValidation: true);
        json.WriteNumber("revision", row.Revision);
        if (row.TtlMs is { } remainingMs)
        {
            json.WriteNumber("ttlMs", remainingMs);
        }

        json.WriteEndObject();
        json.Flush();

        // A writer accepts only one top-level value, unless it is reset.
        json.Reset();
    }

    /// <summary>
    /// All key ranges that a table may use. A storage key starts with the table's id, or in a placed table with the id
    /// of its partition. The definition is gone, so it is unknown which of the two applies.
    /// </summary>
    public static IEnumerable<StorageKeyRange> RangesOf(long table)
    {
        yield return StorageKeyRange.Of(table);

        // The partitions of a placed table have consecutive ids, so one range covers all of them: from its first
        // partition to that of the next table id. A partition's id contains its table's, so a table whose id is too
        // large for that is never placed.
        if (table < StorageKeys.PlacedTableIdLimit)
        {
            yield return new StorageKeyRange(
                StorageKeys.Of(StorageKeys.Partition(table, number: 0), []),
                StorageKeys.Of(StorageKeys.Partition(table + 1, number: 0), [])
            );
        }
    }

    /// <summary>
    /// Returns each version in the ranges that is neither deleted nor expired, with its row's key as clients know it.
    /// So a row with a conflict appears several times. A damaged record decodes to null, and is skipped.
    /// </summary>
    private static IEnumerable<(byte[] Key, RowView Row)> ReadLiveRows(
        LocalReplica replica,
        IEnumerable<StorageKeyRange> ranges,
        long nowMicroseconds
    ) =>
        from range in ranges
        from page in ReplicaPage.ReadAll(replica, range)
        from stored in page.Rows
        let versions = ReplicaRecord.TryRead(stored.Record)
        where versions is not null
        from row in RowView.Live(versions!, nowMicroseconds)
        select (stored.StorageKey[StorageKeys.PrefixLength..], row);

    [LoggerMessage(
        1922,
        LogLevel.Warning,
        "{Reason}. This node's {Rows} rows are saved in {Path}, which 'raftctl import' reads"
    )]
    private static partial void LogSaved(ILogger logger, string reason, long rows, string path);
}
