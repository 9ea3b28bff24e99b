using System.Buffers.Binary;
using RaftCluster.Node.Consensus.Log.Disk;

namespace RaftCluster.Node.Consensus.Log;

/// <summary>
/// A small file beside the log's folder that records the index and the term of a committed entry. It is not synced,
/// because an older value is still true.
/// </summary>
/// <remarks>
/// At startup, a node otherwise knows only from its rows how far the log was committed, and a crash loses the rows that
/// were in memory. For example, entry 100 was committed, and the rows on disk end at 90. If a majority then returns
/// with old copies, its leader could replace 91 to 100 unnoticed. With this file, the node detects that, and stops.
/// </remarks>
internal sealed class CommitMarker(IDisk disk, string folder)
{
    public const string FileName = "log.committed";

    /// <summary>The file's length: the entry's index, its term, and a checksum.</summary>
    private const int Bytes = (2 * sizeof(long)) + sizeof(ulong);

    private readonly string _path = Path.Combine(folder, FileName);

    // The index in the file. A node that restarts with older rows must not lower it.
    private long _written;

    /// <summary>The recorded index; 0 if the file is missing, torn or belongs to another log.</summary>
    /// <exception cref="DiskException">The disk failed.</exception>
    public long Read(IRaftLog log) => _written = Read() is var (index, term) && log.TermAt(index) == term ? index : 0;

    /// <summary>The recorded entry, which the node has applied; null if the file is missing or torn.</summary>
    /// <exception cref="DiskException">The disk failed.</exception>
    public (long Index, long Term)? Read()
    {
        if (SmallFile.Read(disk, _path) is not { Length: Bytes } bytes || !SmallFile.HasValidChecksum(bytes))
        {
            return null;
        }

        var index = BinaryPrimitives.ReadInt64LittleEndian(bytes);
        var term = BinaryPrimitives.ReadInt64LittleEndian(bytes.AsSpan(sizeof(long)));
        return (index, term);
    }

    /// <summary>Records a committed entry, unless it or a later one is recorded.</summary>
    public void Write(long index, long term)
    {
        if (index <= _written)
        {
            return;
        }

        Span<byte> bytes = stackalloc byte[Bytes];
        BinaryPrimitives.WriteInt64LittleEndian(bytes, index);
        BinaryPrimitives.WriteInt64LittleEndian(bytes[sizeof(long)..], term);
        SmallFile.WriteChecksum(bytes);
        try
        {
            using var file = disk.Open(_path, DiskOpen.Create);
            file.Write(0, bytes);
            _written = index;
        }
        catch (DiskException)
        {
            // The next call tries again. A disk that fails for good ends the node through its log.
        }
    }
}
