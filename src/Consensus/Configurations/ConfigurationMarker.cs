using System.Buffers.Binary;
using RaftCluster.Node.Consensus.Log.Disk;

namespace RaftCluster.Node.Consensus.Configurations;

/// <summary>
/// A small file with the index of the first configuration in the <see cref="ConfigurationStore"/>, whose entry the log
/// may have dropped. It reveals a missing or older list of members, with which the first node of a grown cluster would
/// elect itself. It is written after that list, so it may be older, but never newer.
/// </summary>
internal sealed class ConfigurationMarker(IDisk disk, string data)
{
    private const string FileName = "configuration.index";

    // The index and a checksum.
    private const int Bytes = sizeof(long) + sizeof(ulong);

    private readonly string _path = Path.Combine(data, FileName);

    public bool Exists => SmallFile.Read(disk, _path) is not null;

    /// <summary>The recorded index; 0 if the file is missing or corrupt.</summary>
    public long Read() =>
        SmallFile.Read(disk, _path) is { Length: Bytes } bytes && SmallFile.HasValidChecksum(bytes)
            ? BinaryPrimitives.ReadInt64LittleEndian(bytes)
            : 0;

    public void Write(long index)
    {
        if (index != Read() || !Exists)
        {
            Span<byte> bytes = stackalloc byte[Bytes];
            BinaryPrimitives.WriteInt64LittleEndian(bytes, index);
            SmallFile.WriteChecksum(bytes);
            SmallFile.Replace(disk, _path, bytes);
        }
    }
}
