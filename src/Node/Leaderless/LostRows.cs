using System.Text.Json;
using RaftCluster.Node.Configuration;
using RaftCluster.Shared;
using RaftCluster.StateMachine.Copies;

namespace RaftCluster.Node.Leaderless;

/// <summary>Saves the rows of a table that the cluster has lost, as lines that <c>raftctl import</c> reads.</summary>
internal static class LostRows
{
    /// <summary>Writes the rows that are there at a time. A table without any leaves no file.</summary>
    /// <returns>How many were written.</returns>
    /// <exception cref="IOException">The disk is low, or has failed.</exception>
    public static long Save(LocalCopy copy, long table, string path, long now, Func<bool> isDiskLow)
    {
        var count = 0L;
        using (var file = new FileStream(path, FileMode.Create, FileAccess.Write))
        using (var json = new Utf8JsonWriter(file))
        {
            foreach (var (key, row) in Read(copy, table, now))
            {
                if (isDiskLow())
                {
                    throw new IOException("the disk is low");
                }

                Write(json, key, row);
                file.WriteByte((byte)'\n');
                count++;
            }

            file.Flush();
            FileSync.Sync(file.SafeFileHandle, path);
        }

        if (count == 0)
        {
            File.Delete(path);
        }

        DurableFile.SyncFolder(Path.GetDirectoryName(path)!);
        return count;
    }

    /// <summary>Whether a folder has any record of a table.</summary>
    public static bool HasRecords(LocalCopy copy, long table) =>
        RangesOf(table).SelectMany(range => CopyPage.ReadAll(copy, range)).Any(page => page.Rows.Count > 0);

    private static void Write(Utf8JsonWriter json, byte[] key, ShownRow row)
    {
        json.WriteStartObject();
        json.WriteString("key", key);
        json.WritePropertyName("value");
        json.WriteRawValue(row.Value.Span, skipInputValidation: true);
        if (row.TtlMs is { } left)
        {
            json.WriteNumber("ttlMs", left);
        }

        json.WriteEndObject();
        json.Flush();
        json.Reset();
    }

    /// <summary>The definition is lost, so the table may be of either kind.</summary>
    private static IEnumerable<PlaceRange> RangesOf(long table)
    {
        yield return PlaceRange.Of(table);
        if (table < CopyKey.PlacedBefore)
        {
            yield return new PlaceRange(
                CopyKey.Of(CopyKey.Partition(table, 0), []), CopyKey.Of(CopyKey.Partition(table + 1, 0), []));
        }
    }

    private static IEnumerable<(byte[] Key, ShownRow Row)> Read(LocalCopy copy, long table, long now) =>
        from range in RangesOf(table)
        from page in CopyPage.ReadAll(copy, range)
        from kept in page.Rows
        let versions = CopyRecord.TryRead(kept.Record)
        where versions is not null
        from row in ShownRow.Live(versions!, now)
        select (kept.Place[CopyKey.TableLength..], row);
}
