using System.Buffers;
using System.Buffers.Binary;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Storage.Replicas;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// The format in which backups hold the rows of tables without a leader: <c>(key length:u16, storage key, record
/// length:u32, record) × n</c>.
/// </summary>
internal static class ReplicaDump
{
    private const int RowsPerBatch = 1000;
    private const int BytesPerBatch = 4 << 20;

    /// <summary>Writes a row.</summary>
    public static void Write(IBufferWriter<byte> target, StoredReplicaRow row)
    {
        BinaryPrimitives.WriteUInt16LittleEndian(target.GetSpan(2), (ushort)row.StorageKey.Length);
        target.Advance(2);
        target.Write(row.StorageKey);
        BinaryPrimitives.WriteInt32LittleEndian(target.GetSpan(4), row.Record.Length);
        target.Advance(4);
        target.Write(row.Record);
    }

    /// <summary>Reads the rows of a file, one after the other.</summary>
    /// <exception cref="EndOfStreamException">The file ends within a row.</exception>
    public static IEnumerable<StoredReplicaRow> Read(string path)
    {
        using var source = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.Read, 128 << 10);
        var head = new byte[4];
        while (source.ReadAtLeast(head.AsSpan(0, 2), 2, throwOnEndOfStream: false) == 2)
        {
            var storageKey = Read(source, BinaryPrimitives.ReadUInt16LittleEndian(head));
            source.ReadExactly(head);
            yield return new StoredReplicaRow(storageKey, Read(source, BinaryPrimitives.ReadInt32LittleEndian(head)));
        }
    }

    /// <summary>Reads the first row of some bytes, and advances past it.</summary>
    /// <returns>Null if the bytes are truncated or malformed.</returns>
    public static StoredReplicaRow? ReadNext(ref ReadOnlySpan<byte> bytes)
    {
        // The offset at which the key ends. A valid key has at least a partition's id.
        var end = bytes.Length < 2 ? 0 : 2 + BinaryPrimitives.ReadUInt16LittleEndian(bytes);
        if (end < 2 + StorageKeys.PrefixLength || bytes.Length < end + 4)
        {
            return null;
        }

        var length = BinaryPrimitives.ReadUInt32LittleEndian(bytes[end..]);
        if (length > bytes.Length - end - 4)
        {
            return null;
        }

        var row = new StoredReplicaRow(bytes[2..end].ToArray(), bytes.Slice(end + 4, (int)length).ToArray());
        bytes = bytes[(end + 4 + (int)length)..];
        return row;
    }

    /// <summary>Merges the rows of a file into a replica. Rows of tables that it does not store are skipped.</summary>
    /// <exception cref="EndOfStreamException">The file ends within a row.</exception>
    public static void Import(string path, LocalReplica replica, IReadOnlyList<Table> placed)
    {
        var batch = new List<ReplicaWrite>();
        var bytes = 0L;
        var tables = placed.ToDictionary(table => table.Created);
        foreach (var (storageKey, record) in Read(path))
        {
            batch.Add(
                new ReplicaWrite(StorageKeyIn(tables, storageKey), stored => ReplicaRecord.Merge(stored, record))
            );
            bytes += record.Length;
            if (batch.Count == RowsPerBatch || bytes >= BytesPerBatch)
            {
                replica.ApplyAsync(batch).GetAwaiter().GetResult();
                batch = [];
                bytes = 0;
            }
        }

        replica.ApplyAsync(batch).GetAwaiter().GetResult();
    }

    /// <summary>A backup stores all keys without a partition. This adds the partition for a placed table.</summary>
    private static byte[] StorageKeyIn(Dictionary<long, Table> placed, byte[] storageKey) =>
        placed.TryGetValue(StorageKeys.TableOf(storageKey), out var table)
            ? Partitions.StorageKeyOf(table, storageKey.AsSpan(StorageKeys.PrefixLength))
            : storageKey;

    private static byte[] Read(Stream source, int length)
    {
        var bytes = new byte[length];
        source.ReadExactly(bytes);
        return bytes;
    }
}
