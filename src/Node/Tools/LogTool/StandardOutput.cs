using System.Runtime.InteropServices;

namespace RaftCluster.Node.Tools.LogTool;

/// <summary>
/// Detects that the reader of standard output has closed it, as <c>head</c> does, so that a long dump can stop. Writes
/// do not report that.
/// </summary>
internal static partial class StandardOutput
{
    private const int Descriptor = 1;

    // POLLERR, which poll reports for a pipe without a reader.
    private const short Error = 8;

    /// <summary>Whether its reader is gone.</summary>
    public static bool IsClosed()
    {
        if (OperatingSystem.IsWindows())
        {
            return false;
        }

        // No events are requested, because poll always reports errors.
        var descriptor = new PollDescriptor { File = Descriptor };
        return Poll(ref descriptor, count: 1, milliseconds: 0) > 0 && (descriptor.ReturnedEvents & Error) != 0;
    }

    [LibraryImport("libc", EntryPoint = "poll")]
    private static partial int Poll(ref PollDescriptor files, nuint count, int milliseconds);

    [StructLayout(LayoutKind.Sequential)]
    private struct PollDescriptor
    {
        public int File;
        public short Events;
        public short ReturnedEvents;
    }
}
