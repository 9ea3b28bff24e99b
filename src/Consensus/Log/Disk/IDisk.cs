using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Consensus.Log.Disk;

internal enum DiskOpen
{
    Read,

    ReadWrite,

    /// <summary>To read and write; made, empty, when it is not there.</summary>
    Create,
}

/// <summary>
/// All disk operations of the log, behind an interface so that tests can substitute a disk that loses writes, tears
/// them and fails. Every member throws <see cref="DiskException"/> when the system reports an error; none retries.
/// </summary>
internal interface IDisk
{
    /// <summary>The names of the files in <paramref name="folder"/>, in any order.</summary>
    IReadOnlyList<string> List(string folder);

    /// <summary>The names of the folders in <paramref name="folder"/>, in any order.</summary>
    IReadOnlyList<string> ListFolders(string folder);

    /// <summary>
    /// Removes a folder and all that is in it. Durable only after <see cref="SyncFolder"/> of the one it is in.
    /// </summary>
    void DeleteFolder(string folder);

    /// <summary>
    /// Makes <paramref name="folder"/> and what is missing above it, durably. Nothing happens when it is there.
    /// </summary>
    void CreateFolder(string folder);

    /// <summary>Opens a directory, so that no mount or rename redirects its files; null on a simulated disk.</summary>
    PinnedDirectory? Pin(string folder) => null;

    /// <summary>Opens a file. A new one is durable only after <see cref="SyncFolder"/>.</summary>
    IDiskFile Open(string path, DiskOpen openMode);

    /// <summary>
    /// Renames a closed file, replacing what has the new name. Durable only after <see cref="SyncFolder"/>.
    /// </summary>
    void Rename(string from, string to);

    /// <summary>Removes a file. Durable only after <see cref="SyncFolder"/>.</summary>
    void Delete(string path);

    /// <summary>Makes the directory entries of <paramref name="folder"/> durable.</summary>
    void SyncFolder(string folder);
}

internal interface IDiskFile : IDisposable
{
    /// <summary>Where it is now: follows <see cref="Rename"/>.</summary>
    string Path { get; }

    /// <summary>Whether <see cref="Path"/> still leads to this file.</summary>
    bool IsAtPath => true;

    /// <summary>Its length in bytes.</summary>
    long Length { get; }

    /// <summary>Fills <paramref name="buffer"/> from <paramref name="offset"/>.</summary>
    /// <returns>How much was read: less than asked for only at the end of the file.</returns>
    int Read(long offset, Span<byte> buffer);

    /// <summary>Writes all of <paramref name="bytes"/> at <paramref name="offset"/>.</summary>
    void Write(long offset, ReadOnlySpan<byte> bytes);

    /// <summary>Returns when all that was written, and the length, is on the disk.</summary>
    void Sync();

    /// <summary>Has the disk keep up with a long series of writes. Unlike a sync, it makes nothing durable.</summary>
    void WriteBack() { }

    /// <summary>
    /// Makes the file at least <paramref name="length"/> bytes long and reserves the space where the file system can.
    /// </summary>
    void Allocate(long length);

    /// <summary>Truncates the file to <paramref name="length"/>, or lengthens it with zeros.</summary>
    void SetLength(long length);

    /// <summary>Renames the file while it is open. Durable only after <see cref="IDisk.SyncFolder"/>.</summary>
    void Rename(string to);
}
