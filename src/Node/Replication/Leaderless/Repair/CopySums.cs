using System.Buffers.Binary;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.StateMachine.Copies;
using RaftCluster.StateMachine.Storage.Copies;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>A row's storage key and the hash of its record.</summary>
internal readonly record struct RowSum(byte[] Place, ulong Hash);

/// <summary>
/// Encodes the row hashes that a replica returns when a compared page differs: <c>complete:u8, (key length:u16, storage
/// key, hash:u64) × n</c>.
/// </summary>
internal static class CopySums
{
    /// <summary>Writes the hashes of rows.</summary>
    /// <param name="rows">The rows, ordered by key.</param>
    /// <param name="isWhole">Whether they cover the complete range that was requested.</param>
    public static byte[] Write(IReadOnlyList<KeptRow> rows, bool isWhole)
    {
        var bytes = new byte[1 + rows.Sum(row => 2 + row.Place.Length + 8)];
        bytes[0] = isWhole ? (byte)1 : (byte)0;
        var rest = bytes.AsSpan(1);
        foreach (var (place, record) in rows)
        {
            BinaryPrimitives.WriteUInt16LittleEndian(rest, (ushort)place.Length);
            place.CopyTo(rest[2..]);
            BinaryPrimitives.WriteUInt64LittleEndian(rest[(2 + place.Length)..], CopyRecord.HashOf(record));
            rest = rest[(2 + place.Length + 8)..];
        }

        return bytes;
    }

    /// <summary>Reads them.</summary>
    /// <exception cref="InvalidDataException">The bytes are malformed.</exception>
    public static IReadOnlyList<RowSum> Read(ReadOnlyMemory<byte> bytes, out bool isWhole)
    {
        var reader = new FrameReader(bytes.Span);
        var sums = new List<RowSum>();
        isWhole = reader.Byte() == 1;
        while (reader.Remaining > 0)
        {
            sums.Add(new RowSum(reader.Bytes(reader.UInt16()).ToArray(), reader.UInt64()));
        }

        return isWhole || sums.Count > 0 ? sums : throw new InvalidDataException("a replica's response ends before it begins");
    }
}
