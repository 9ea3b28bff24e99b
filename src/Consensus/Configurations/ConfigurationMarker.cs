using System.Buffers.Binary;
using RaftCluster.Node.Consensus.Log.Disk;

namespace RaftCluster.Node.Consensus.Configurations;

/// <summary>
/// A small file with the index of the first configuration in the <see cref="ConfigurationStore"/>, whose entry the log
/// may have dropped. It reveals a missing or older list of members, with which the first node of a grown cluster would
/// elect itself. It is written after that list, so it may be older, but never newer. It also has the term up to
/// which that list contains no cancelled configuration.
/// </summary>
internal sealed class ConfigurationMarker(IDisk disk, string data)
{
    private const string FileName = "configuration.index";

    // The index, the term and a checksum.
    private const int Bytes = (2 * sizeof(long)) + sizeof(ulong);

    private readonly string _path = Path.Combine(data, FileName);

    /// <summary>Returns zeros if the file is missing or corrupt.</summary>
    public (long Index, long CheckedTerm) Read() =>
        SmallFile.Read(disk, _path) is { Length: Bytes } bytes && SmallFile.HasValidChecksum(bytes)
            ? (
                BinaryPrimitives.ReadInt64LittleEndian(bytes),
                BinaryPrimitives.ReadInt64LittleEndian(bytes.AsSpan(sizeof(long)))
            )
            : default;

    public void Write(long index, long checkedTerm)
    {
        if ((index, checkedTerm) != Read())
        {
            Span<byte> bytes = stackalloc byte[Bytes];
            BinaryPrimitives.WriteInt64LittleEndian(bytes, index);
            BinaryPrimitives.WriteInt64LittleEndian(bytes[sizeof(long)..], checkedTerm);
            SmallFile.WriteChecksum(bytes);
            SmallFile.Replace(disk, _path, bytes);
        }
    }
}
