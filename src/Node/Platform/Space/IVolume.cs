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
    // On Unix the folder itself is queried, so that a project quota applies too. On Windows its drive is.
    private readonly DriveInfo _drive = new(OperatingSystem.IsWindows() ? Path.GetPathRoot(folder)! : folder);

    public VolumeSpace Read() => new(_drive.TotalSize, _drive.AvailableFreeSpace);
}
