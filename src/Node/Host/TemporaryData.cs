using RaftCluster.Shared;

namespace RaftCluster.Node.Host;

/// <summary>
/// The data directory of a read replica without <c>--data</c>. A killed replica can't delete its own, so each new one
/// deletes those that no process has locked. The lock lies beside the data, and also holds while a replica rejoins.
/// </summary>
internal sealed class TemporaryData : IDisposable
{
    private const string Prefix = "raftcluster-replica-";
    private const string DataName = "data";

    private readonly string _root;
    private FileStream? _lock;

    public TemporaryData(string parent)
    {
        _root = Path.Combine(parent, $"{Prefix}{Guid.NewGuid():N}");

        // If this fails, opening the data directory reports why.
        Attempt(() =>
        {
            PrivateFolder.Create(_root);
            _lock = Lock(_root, FileMode.CreateNew);
            var withoutLinks = new EnumerationOptions { AttributesToSkip = FileAttributes.ReparsePoint };
            foreach (var other in Directory.GetDirectories(parent, $"{Prefix}*", withoutLinks))
            {
                // Without data, its replica may be about to take the lock.
                if (Directory.Exists(Path.Combine(other, DataName)))
                {
                    DeleteUnlessLocked(other);
                }
            }
        });
    }

    public string Data => Path.Combine(_root, DataName);

    public void Dispose()
    {
        _lock?.Dispose();
        DeleteUnlessLocked(_root);
    }

    private static FileStream Lock(string root, FileMode mode) =>
        new(Path.Combine(root, "temporary.lock"), mode, FileAccess.ReadWrite, FileShare.None);

    private static void DeleteUnlessLocked(string root) =>
        Attempt(() =>
        {
            Lock(root, FileMode.Open).Dispose();
            DirectoryEntries.DeleteTree(root);
        });

    private static void Attempt(Action action)
    {
        try
        {
            action();
        }
        catch (Exception failed) when (failed is IOException or UnauthorizedAccessException)
        {
            // The directory is in use, belongs to another user, or is being deleted by another replica.
        }
    }
}
