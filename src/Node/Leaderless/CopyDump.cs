using System.Buffers.Binary;
using RaftCluster.StateMachine.Copies;

namespace RaftCluster.Node.Leaderless;

/// <summary>All rows of tables without a leader as one file, for backups: <c>(place length:u16, place, record length:u32, record) × n</c>.</summary>
internal static class CopyDump
{
    private const int RowsAtOnce = 1000;

    /// <summary>Writes the rows of some tables.</summary>
    public static async Task WriteAsync(Stream target, LocalCopy copy, IEnumerable<long> tables, CancellationToken stop)
    {
        var head = new byte[4];
        foreach (var table in tables.Order())
        {
            var (from, to) = (CopyKey.Of(table, []), CopyKey.Of(table + 1, []));
            while (copy.Read(from, to, RowsAtOnce, 4 << 20) is { Count: > 0 } page)
            {
                foreach (var (place, record) in page)
                {
                    BinaryPrimitives.WriteUInt16LittleEndian(head, (ushort)place.Length);
                    await target.WriteAsync(head.AsMemory(0, 2), stop).ConfigureAwait(false);
                    await target.WriteAsync(place, stop).ConfigureAwait(false);
                    BinaryPrimitives.WriteInt32LittleEndian(head, record.Length);
                    await target.WriteAsync(head, stop).ConfigureAwait(false);
                    await target.WriteAsync(record, stop).ConfigureAwait(false);
                }

                from = [.. page[^1].Place, 0];
            }
        }

        await target.FlushAsync(stop).ConfigureAwait(false);
    }

    /// <summary>Merges the rows of a file into a copy, which leaves out those of tables that it does not keep.</summary>
    /// <exception cref="EndOfStreamException">The file ends within a row.</exception>
    public static void Take(Stream source, LocalCopy copy)
    {
        var batch = new List<CopyWrite>();
        var head = new byte[4];
        while (source.ReadAtLeast(head.AsSpan(0, 2), 2, throwOnEndOfStream: false) == 2)
        {
            var place = Read(source, BinaryPrimitives.ReadUInt16LittleEndian(head));
            source.ReadExactly(head);
            var record = Read(source, BinaryPrimitives.ReadInt32LittleEndian(head));
            batch.Add(new CopyWrite(place, kept => CopyRecord.Merge(kept, record)));
            if (batch.Count == RowsAtOnce)
            {
                copy.WriteAsync(batch).GetAwaiter().GetResult();
                batch = [];
            }
        }

        copy.WriteAsync(batch).GetAwaiter().GetResult();
    }

    private static byte[] Read(Stream source, int length)
    {
        var bytes = new byte[length];
        source.ReadExactly(bytes);
        return bytes;
    }
}
