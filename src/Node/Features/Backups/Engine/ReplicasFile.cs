using RaftCluster.Shared;

namespace RaftCluster.Node.Features.Backups;

/// <summary>
/// A temporary file with the rows of tables without a leader, for a backup of format 2. Disposing it deletes the file.
/// </summary>
/// <param name="Length">Its length in bytes.</param>
internal sealed record ReplicasFile(string Path, long Length) : IDisposable
{
    public const string Name = "leaderless.rows";

    /// <summary>
    /// The name of the previous backup's file, which is kept too when a restore ends within an increment.
    /// </summary>
    public const string Earlier = "leaderless.earlier";

    /// <summary>The file's name in a restored data folder, until the node has imported it.</summary>
    public const string Restored = "leaderless.restored";

    /// <summary>The file's entry in the backup's header.</summary>
    public BackupFile File => new(Name, Length);

    public void Dispose() => DirectoryEntries.Delete(Path);
}
