using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Shared;

namespace RaftCluster.Node.Consensus.Snapshots;

/// <summary>
/// A snapshot that is being received, file by file, into its own folder. A file gets its final name when all of it is
/// on disk. So a transfer resumes at the next byte after a broken connection, and at the next file after a crash.
/// </summary>
internal sealed class IncomingSnapshot : IDisposable
{
    /// <summary>The suffix of a file that is not complete yet.</summary>
    public const string PartialSuffix = ".part";

    private readonly IDisk _disk;
    private IDiskFile? _open;

    private IncomingSnapshot(IDisk disk, string folder, SnapshotManifest manifest, int file)
    {
        _disk = disk;
        Folder = folder;
        Manifest = manifest;
        File = file;
    }

    public string Folder { get; }

    public SnapshotManifest Manifest { get; }

    /// <summary>The number of the next file to receive; the number of files when all are complete.</summary>
    public int File { get; private set; }

    /// <summary>The next offset to receive in that file.</summary>
    public long Offset { get; private set; }

    public long Received => Manifest.BytesBefore(File, Offset);

    /// <summary>Whether all of it is here, and on the disk.</summary>
    public bool IsComplete => File == Manifest.Files.Length;

    /// <summary>Resumes with the files that a folder has, or starts an empty one.</summary>
    /// <exception cref="DiskException">The disk failed, or is full.</exception>
    public static IncomingSnapshot Open(IDisk disk, string folder, SnapshotManifest manifest)
    {
        disk.CreateFolder(folder);
        var here = disk.List(folder).ToHashSet(StringComparer.Ordinal);
        var file = 0;
        while (file < manifest.Files.Length && here.Contains(manifest.Files[file].Name))
        {
            file++;
        }

        if (file > 0)
        {
            // The process may have ended between renaming a file and syncing the folder. Files that count as received
            // must be durable.
            disk.SyncFolder(folder);
        }

        return new IncomingSnapshot(disk, folder, manifest, file);
    }

    /// <summary>Writes the next bytes.</summary>
    /// <exception cref="InvalidDataException">They are more than the file has.</exception>
    /// <exception cref="DiskException">The disk failed, or is full.</exception>
    public void Append(ReadOnlySpan<byte> bytes)
    {
        var (name, length) = IsComplete ? default : Manifest.Files[File];
        if (IsComplete || Offset + bytes.Length > length)
        {
            throw new InvalidDataException($"received more bytes than expected for the snapshot file {name}");
        }

        _open ??= _disk.Open(Path.Combine(Folder, name + PartialSuffix), DiskOpen.Create);
        _open.Write(Offset, bytes);
        var before = Offset;
        Offset += bytes.Length;
        if (Offset / FileSync.WriteBackBytes > before / FileSync.WriteBackBytes && Offset < length)
        {
            _open.WriteBack();
        }

        if (Offset == length)
        {
            Finish(_open, name, length);
        }
    }

    public void Dispose() => _open?.Dispose();

    private void Finish(IDiskFile file, string name, long length)
    {
        file.SetLength(length); // An earlier, broken transfer may have left more.
        file.Sync();
        file.Rename(Path.Combine(Folder, name));
        file.Dispose();
        _disk.SyncFolder(Folder);
        _open = null;
        Offset = 0;
        File++;
    }
}
