using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Platform.Space;

/// <summary>Reports the size and free space of the disk that a folder is on.</summary>
public interface IVolume
{
    /// <summary>Reads them with one system call, without scanning files.</summary>
    /// <exception cref="IOException">The folder is gone, or the disk does not respond.</exception>
    VolumeSpace Read();
}

/// <summary>The size and free space of a disk.</summary>
/// <param name="Total">Its size in bytes.</param>
/// <param name="Free">How many bytes this process may still use.</param>
public readonly record struct VolumeSpace(long Total, long Free);

/// <summary>The disk that a folder of this machine is on.</summary>
public sealed class FolderVolume(string folder) : IVolume
{
    public VolumeSpace Read()
    {
        var (total, free) = VolumeSize.Of(folder);
        return new VolumeSpace(total, free);
    }
}
