using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Log.Disk;

namespace RaftCluster.Node.Host;

/// <summary>
/// Creates an empty file outside the data directory once the node's cluster exists. By that file, a later start on an
/// empty directory can tell a missing volume from a first start.
/// </summary>
internal static class ClusterMark
{
    /// <param name="path">The file; null if the node keeps no mark.</param>
    public static IAsyncDisposable Start(string? path, IClusterStatus consensus) =>
        new BackgroundLoops().Start("cluster mark", OnFailure.Restart, stop => RunAsync(path, consensus, stop));

    private static async Task RunAsync(string? path, IClusterStatus consensus, CancellationToken stop)
    {
        if (path is null || File.Exists(path))
        {
            return;
        }

        // Until there is a leader, an operator may correct the members and begin again.
        _ = await consensus.WaitForLeaderAsync(stop);
        await Task.Run(() => Create(path), CancellationToken.None);
    }

    /// <summary>It renames nothing, because the containers of one machine share the file.</summary>
    private static void Create(string path)
    {
        var (disk, folder) = (LocalDisk.Instance, Path.GetDirectoryName(path)!);
        disk.CreateFolder(folder);
        using var file = disk.Open(path, DiskOpen.Create);
        file.Sync();
        disk.SyncFolder(folder);
    }
}
