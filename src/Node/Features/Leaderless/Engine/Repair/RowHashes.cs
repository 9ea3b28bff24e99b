using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Storage.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

internal readonly record struct RowHash(byte[] StorageKey, ulong Hash);

/// <summary>
/// Encodes the row hashes that a replica returns when a compared page differs: <c>complete:u8, (key length:u16, storage
/// key, hash:u64) × n</c>.
/// </summary>
internal static class RowHashes
{
    /// <summary>Writes the hashes of rows.</summary>
    /// <param name="rows">The rows, ordered by key.</param>
    public static byte[] Write(IReadOnlyList<StoredReplicaRow> rows, bool isComplete)
    {
        var bytes = new byte[sizeof(byte) + rows.Sum(row => sizeof(ushort) + row.StorageKey.Length + sizeof(ulong))];
        var writer = new SpanWriter(bytes);
        writer.U8(isComplete ? (byte)1 : (byte)0);
        foreach (var (storageKey, record) in rows)
        {
            writer.U16((ushort)storageKey.Length);
            writer.Bytes(storageKey);
            writer.U64(ReplicaRecord.HashOf(record));
        }

        return bytes;
    }

    /// <summary>Decodes what <see cref="Write"/> wrote.</summary>
    /// <exception cref="InvalidDataException">The bytes are malformed.</exception>
    public static IReadOnlyList<RowHash> Read(ReadOnlyMemory<byte> bytes, out bool isComplete)
    {
        var reader = SpanReader.OfUntrusted(bytes.Span);
        var hashes = new List<RowHash>();
        isComplete = reader.U8() == 1;
        while (reader.Remaining > 0)
        {
            hashes.Add(new RowHash(reader.Slice(reader.U16()).ToArray(), reader.U64()));
        }

        // The caller continues after the last row of a partial response, so it could make no progress without one.
        return isComplete || hashes.Count > 0
            ? hashes
            : throw new InvalidDataException("a replica's response is marked as partial, but has no rows");
    }
}
