using RaftCluster.Node.Consensus.Log.Disk;

namespace RaftCluster.Node.Consensus.Snapshots;

/// <summary>
/// A small file in the data folder that exists while an operator has drained this node for maintenance. A drained node
/// leads only if no other can. The file keeps it drained across a restart.
/// </summary>
internal sealed class DrainMark(IDisk disk, string data)
{
    public const string FileName = "drained";

    private readonly string _path = Path.Combine(data, FileName);

    public bool IsSet => SmallFile.Read(disk, _path) is not null;

    /// <summary>Creates or removes the file, durably.</summary>
    /// <exception cref="DiskException">The disk failed.</exception>
    public void Set(bool drained)
    {
        if (drained)
        {
            SmallFile.Replace(disk, _path, "drained\n"u8);
        }
        else
        {
            disk.Delete(_path);
            disk.SyncFolder(data);
        }
    }
}
