using System.Runtime.InteropServices;

namespace RaftCluster.Cli;

/// <summary>
/// Takes the place of the <see cref="Watchdog"/> on Windows: the system kills a job's processes when its last handle
/// closes. raftctl joins the job itself, so that no child can start outside it, and keeps the handle until it exits.
/// </summary>
internal sealed partial class WindowsJob
{
    private const int ExtendedLimitInformation = 9;
    private const uint BreakawayOk = 0x800;
    private const uint KillOnClose = 0x2000;
    private const nint CurrentProcess = -1;

    private readonly nint _handle = Create(attributes: 0, name: 0);

    /// <summary>Makes all processes that raftctl starts from now on exit with it.</summary>
    /// <returns>Null on other systems, and if raftctl is not a separate process.</returns>
    internal static WindowsJob? Arm(Terminal terminal)
    {
        if (!OperatingSystem.IsWindows() || terminal.Program is null)
        {
            return null;
        }

        var job = new WindowsJob();
        if (!job.TryLimit(BreakawayOk | KillOnClose) || Assign(job._handle, CurrentProcess) == 0)
        {
            terminal.Error.WriteLine(
                $"raftctl: the command will keep running if raftctl is killed: {Marshal.GetLastPInvokeErrorMessage()}"
            );
        }

        return job;
    }

    /// <summary>Spares the processes that a finished command has left running.</summary>
    internal void Disarm() => _ = TryLimit(BreakawayOk);

    private bool TryLimit(uint flags)
    {
        // JOBOBJECT_EXTENDED_LIMIT_INFORMATION, in which LimitFlags follows two 64-bit times.
        var limits = new uint[Environment.Is64BitProcess ? 36 : 28];
        limits[4] = flags;
        return SetInformation(_handle, ExtendedLimitInformation, limits, limits.Length * sizeof(uint)) != 0;
    }

    [LibraryImport("kernel32", EntryPoint = "CreateJobObjectW")]
    private static partial nint Create(nint attributes, nint name);

    [LibraryImport("kernel32", EntryPoint = "AssignProcessToJobObject", SetLastError = true)]
    private static partial int Assign(nint job, nint process);

    [LibraryImport("kernel32", EntryPoint = "SetInformationJobObject", SetLastError = true)]
    private static partial int SetInformation(nint job, int kind, ReadOnlySpan<uint> information, int length);
}
