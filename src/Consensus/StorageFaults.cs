using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node;

/// <summary>Maps failures of the row store to exit codes.</summary>
internal static class StorageFaults
{
    /// <summary>The fault for the exit code with which a store's write-ahead log has failed.</summary>
    public static StorageFault Of(int exitCode) =>
        exitCode switch
        {
            ExitCode.DiskFull => StorageFault.DiskFull,
            ExitCode.OpenFiles => StorageFault.OpenFiles,
            ExitCode.Corrupt => StorageFault.Corrupt,
            _ => StorageFault.Disk,
        };

    public static int ExitCodeOf(StorageFault fault) =>
        fault switch
        {
            StorageFault.DiskFull => ExitCode.DiskFull,
            StorageFault.OpenFiles => ExitCode.OpenFiles,
            StorageFault.Corrupt => ExitCode.Corrupt,
            StorageFault.Locked or StorageFault.NewerFormat => ExitCode.DataFolder,
            _ => ExitCode.Disk,
        };
}
