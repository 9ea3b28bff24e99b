using System.Runtime.InteropServices;

namespace RaftCluster.Node.Platform.Security;

/// <summary>The operating system user who runs this process.</summary>
internal static partial class ProcessUser
{
    /// <summary>The user's name, or the numeric id of a user who has none, as is common in containers.</summary>
    public static string Name =>
        Environment.UserName is var name && (name.Length > 0 || OperatingSystem.IsWindows())
            ? name
            : $"uid {GetEffectiveId()}";

    [LibraryImport("libc", EntryPoint = "geteuid")]
    private static partial uint GetEffectiveId();
}
