using System.Runtime.InteropServices;

namespace RaftCluster.Tests.Node;

/// <summary>Makes file permissions apply on Linux, also to a test that runs as root.</summary>
internal static partial class Unprivileged
{
    private const int Nobody = 65534;

    /// <summary>Runs a function that stays on this thread, which alone changes its user.</summary>
    public static T Run<T>(Func<T> function)
    {
        var before = SetFileUser(Nobody);
        try
        {
            return function();
        }
        finally
        {
            _ = SetFileUser(before);
        }
    }

    [LibraryImport("libc", EntryPoint = "setfsuid")]
    private static partial int SetFileUser(int user);
}
