using System.Buffers.Binary;
using System.IO.Hashing;

namespace RaftCluster.Node.Consensus.Log.Disk;

/// <summary>Files that are read and written as a whole.</summary>
internal static class SmallFile
{
    private const string TemporarySuffix = ".new";

    /// <summary>
    /// Replaces a file atomically and durably: after a crash at any moment, it has the complete old or new content.
    /// </summary>
    /// <exception cref="DiskException">The disk failed. The file may have either content.</exception>
    public static void Replace(IDisk disk, string path, ReadOnlySpan<byte> content)
    {
        using (var file = disk.Open(path + TemporarySuffix, DiskOpen.Create))
        {
            file.SetLength(content.Length);
            file.Write(0, content);
            file.Sync();
        }

        disk.Rename(path + TemporarySuffix, path);
        disk.SyncFolder(Path.GetDirectoryName(path)!);
    }

    /// <summary>Writes a file again if it is missing or has other content, and returns whether it did.</summary>
    /// <exception cref="DiskException">The disk failed.</exception>
    public static bool Restore(IDisk disk, string path, ReadOnlySpan<byte> content)
    {
        if (content.SequenceEqual(Read(disk, path)))
        {
            return false;
        }

        Replace(disk, path, content);
        return true;
    }

    /// <summary>All of a file; null when there is none.</summary>
    /// <exception cref="DiskException">The disk failed.</exception>
    public static byte[]? Read(IDisk disk, string path)
    {
        if (!disk.List(Path.GetDirectoryName(path)!).Contains(Path.GetFileName(path)))
        {
            return null;
        }

        using var file = disk.Open(path, DiskOpen.Read);
        var content = new byte[file.Length];
        file.Read(0, content);
        return content;
    }

    /// <summary>Fills the last eight bytes of a file's content with the checksum of the bytes before them.</summary>
    public static void WriteChecksum(Span<byte> content) =>
        BinaryPrimitives.WriteUInt64LittleEndian(content[^8..], XxHash3.HashToUInt64(content[..^8]));

    /// <summary>Checks what <see cref="WriteChecksum"/> wrote. The content must have at least eight bytes.</summary>
    public static bool HasValidChecksum(ReadOnlySpan<byte> content) =>
        XxHash3.HashToUInt64(content[..^8]) == BinaryPrimitives.ReadUInt64LittleEndian(content[^8..]);
}
