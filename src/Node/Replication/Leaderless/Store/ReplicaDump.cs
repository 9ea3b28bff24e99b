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
    private const int FileBufferBytes = 128 << 10;
    private const int KeyLengthBytes = sizeof(ushort);
    private const int RecordLengthBytes = sizeof(uint);

    /// <summary>Writes a row.</summary>
    public static void Write(IBufferWriter<byte> target, StoredReplicaRow row)
    {
        BinaryPrimitives.WriteUInt16LittleEndian(target.GetSpan(KeyLengthBytes), (ushort)row.StorageKey.Length);
        target.Advance(KeyLengthBytes);
        target.Write(row.StorageKey);
        BinaryPrimitives.WriteInt32LittleEndian(target.GetSpan(RecordLengthBytes), row.Record.Length);
        target.Advance(RecordLengthBytes);
        target.Write(row.Record);
    }

    /// <summary>Reads the rows of a file, one after the other.</summary>
    /// <exception cref="EndOfStreamException">The file ends within a row.</exception>
    public static IEnumerable<StoredReplicaRow> Read(string path)
    {
        using var source = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.Read, FileBufferBytes);
        var head = new byte[RecordLengthBytes];
        while (
            source.ReadAtLeast(head.AsSpan(0, KeyLengthBytes), KeyLengthBytes, throwOnEndOfStream: false)
            == KeyLengthBytes
        )
        {
            var storageKey = ReadBytes(source, BinaryPrimitives.ReadUInt16LittleEndian(head));
            source.ReadExactly(head);
            yield return new StoredReplicaRow(
                storageKey,
                ReadBytes(source, BinaryPrimitives.ReadInt32LittleEndian(head))
            );
        }
    }

    /// <summary>Reads the first row of some bytes, and advances past it.</summary>
    /// <returns>Null if the bytes are truncated or malformed.</returns>
    public static StoredReplicaRow? ReadNext(ref ReadOnlySpan<byte> bytes)
    {
        // A valid key has at least a partition's id. If not even its length is there, 0 fails that check too.
        var keyEnd =
            bytes.Length < KeyLengthBytes ? 0 : KeyLengthBytes + BinaryPrimitives.ReadUInt16LittleEndian(bytes);
        var recordStart = keyEnd + RecordLengthBytes;
        if (keyEnd < KeyLengthBytes + StorageKeys.PrefixLength || bytes.Length < recordStart)
        {
            return null;
        }

        var recordLength = BinaryPrimitives.ReadUInt32LittleEndian(bytes[keyEnd..]);
        if (recordLength > bytes.Length - recordStart)
        {
            return null;
        }

        var recordEnd = recordStart + (int)recordLength;
        var row = new StoredReplicaRow(
            bytes[KeyLengthBytes..keyEnd].ToArray(),
            bytes[recordStart..recordEnd].ToArray()
        );
        bytes = bytes[recordEnd..];
        return row;
    }

    /// <summary>Merges the rows of a file into a replica. Rows of tables that it does not store are skipped.</summary>
    /// <exception cref="EndOfStreamException">The file ends within a row.</exception>
    public static void Import(string path, LocalReplica replica, IReadOnlyList<Table> placed)
    {
        var batch = new List<ReplicaWrite>();
        var bytes = 0L;
        // A table's id is the revision that created it.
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

    private static byte[] ReadBytes(Stream source, int length)
    {
        var bytes = new byte[length];
        source.ReadExactly(bytes);
        return bytes;
    }
}
