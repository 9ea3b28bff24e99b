using System.Runtime.InteropServices;

namespace RaftCluster.StateMachine.Storage;

/// <summary>Creates hard links, for which .NET has no call.</summary>
public static partial class HardLink
{
    /// <summary>Gives a file a second path. Returns false on any error, and always on Windows.</summary>
    public static bool TryCreate(string existing, string path) =>
        !OperatingSystem.IsWindows() && Link(existing, path) == 0;

    [LibraryImport("libc", EntryPoint = "link", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Link(string existing, string path);
}
