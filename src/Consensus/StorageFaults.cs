using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node;

/// <summary>Maps failures of the row store to exit codes.</summary>
internal static class StorageFaults
{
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
