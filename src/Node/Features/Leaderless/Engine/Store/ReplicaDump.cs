using System.Buffers;
using System.Buffers.Binary;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Storage.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Writes and reads a list of rows of tables without a leader, as in a backup or a page that a replica returns:
/// <c>(key length:u16, storage key, record length:u32, record) × n</c>, little-endian. It also imports a backup's rows.
/// </summary>
internal static class ReplicaDump
{
    private const int RowsPerBatch = 1000;
    private const int BytesPerBatch = 4 << 20;
    private const int FileBufferBytes = 128 << 10;
    private const int KeyLengthBytes = sizeof(ushort);
    private const int RecordLengthBytes = sizeof(uint);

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
        var fileLength = source.Length;
        while (source.Position < fileLength)
        {
            var storageKey = ReadBytes(BinaryPrimitives.ReadUInt16LittleEndian(ReadBytes(KeyLengthBytes)));
            var record = ReadBytes(BinaryPrimitives.ReadUInt32LittleEndian(ReadBytes(RecordLengthBytes)));
            yield return new StoredReplicaRow(storageKey, record);
        }

        byte[] ReadBytes(long length)
        {
            // A damaged length must not cause a huge allocation.
            if (length > Math.Min(fileLength - source.Position, Array.MaxLength))
            {
                throw new EndOfStreamException($"{path} is truncated in the middle of a row");
            }

            var bytes = new byte[length];
            source.ReadExactly(bytes);
            return bytes;
        }
    }

    /// <summary>Reads the first row of some bytes, and advances past it.</summary>
    /// <returns>Null if the bytes are truncated or malformed.</returns>
    public static StoredReplicaRow? ReadNext(ref ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length < KeyLengthBytes)
        {
            return null;
        }

        var keyLength = BinaryPrimitives.ReadUInt16LittleEndian(bytes);
        var keyEnd = KeyLengthBytes + keyLength;
        var recordStart = keyEnd + RecordLengthBytes;

        // Every storage key starts with a partition's id, so a shorter one is malformed.
        if (keyLength < StorageKeys.PrefixLength || bytes.Length < recordStart)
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

    /// <summary>
    /// Merges the rows of a backup's file into a replica, which ignores those of tables that it does not store. It
    /// blocks until they are on disk, because it runs while the replica is opened, before any request is served.
    /// </summary>
    /// <param name="placed">
    /// The tables that are split into partitions, whose rows need other keys in a replica than in a backup.
    /// </param>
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

    /// <summary>
    /// Converts a backup's key to a replica's. In a backup, every key starts with its table's id. In a replica, the key
    /// of a placed table starts with the id of the partition that the row's key hashes to.
    /// </summary>
    private static byte[] StorageKeyIn(Dictionary<long, Table> placed, byte[] storageKey) =>
        placed.TryGetValue(StorageKeys.TableOf(storageKey), out var table)
            ? Partitions.StorageKeyOf(table, storageKey.AsSpan(StorageKeys.PrefixLength))
            : storageKey;
}
