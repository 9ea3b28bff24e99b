namespace RaftCluster.Tests.StateMachine;

/// <summary>A folder of a test's own, removed afterwards.</summary>
internal sealed class TemporaryFolder : IDisposable
{
    public string Path { get; } = MemoryFolders.Create("raftcluster-store-").FullName;

    public string Sub(string name) => System.IO.Path.Combine(Path, name);

    public void Dispose()
    {
        const int notEmpty = 145;
        try
        {
            Directory.Delete(Path, recursive: true);
        }
        catch (IOException failed) when (Needs.IsWine && (failed.HResult & 0xFFFF) == notEmpty)
        {
            // Wine keeps the name of a deleted spill file until the garbage collector closes it.
        }
    }
}
