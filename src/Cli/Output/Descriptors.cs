using System.Runtime.InteropServices;

namespace RaftCluster.Cli;

internal static partial class Descriptors
{
    internal const int Input = 0;
    internal const int Output = 1;
    internal const int Error = 2;

    private const int F_GETFD = 1;
    private const int FD_CLOEXEC = 1;
    private const int EINTR = 4;
    private const int EAGAIN = 11;
    private const int EAGAINOfMac = 35;
    private const int EPIPE = 32;
    private const short POLLIN = 1;
    private const short POLLOUT = 4;

    /// <summary>
    /// Whether a descriptor was inherited. If it was closed at startup, as by <c>&lt;&amp;-</c>, one of the runtime's
    /// files has its number, and must be neither read nor written. Such a file is close-on-exec, which an inherited one
    /// can't be.
    /// </summary>
    internal static bool IsInherited(int descriptor) =>
        OperatingSystem.IsWindows()
        || (Control(descriptor, F_GETFD) is >= 0 and var flags && (flags & FD_CLOEXEC) == 0);

    /// <summary>Waits until a descriptor has bytes or has ended. A signal can end the wait early.</summary>
    internal static bool WaitForInput(int descriptor, TimeSpan timeout)
    {
        var waiting = new PollRequest { Descriptor = descriptor, Events = POLLIN };
        return Poll(ref waiting, count: 1, Math.Max(0, (int)Math.Ceiling(timeout.TotalMilliseconds))) > 0;
    }

    /// <summary>Writes all bytes.</summary>
    /// <returns>False if the reader has closed the pipe.</returns>
    /// <exception cref="IOException">It can't be written, as to a full disk.</exception>
    internal static unsafe bool TryWrite(int descriptor, ReadOnlySpan<byte> bytes)
    {
        while (bytes.Length > 0)
        {
            nint written;
            fixed (byte* begin = bytes)
            {
                written = Write(descriptor, begin, bytes.Length);
            }

            if (written >= 0)
            {
                bytes = bytes[(int)written..];
                continue;
            }

            switch (Marshal.GetLastPInvokeError())
            {
                case EPIPE:
                    return false;
                case EINTR:
                    // A signal has interrupted the call, so try again.
                    break;
                case EAGAIN or EAGAINOfMac:
                    // The descriptor is non-blocking, and full. Wait until it accepts bytes again.
                    var waiting = new PollRequest { Descriptor = descriptor, Events = POLLOUT };
                    _ = Poll(ref waiting, count: 1, milliseconds: Timeout.Infinite);
                    break;
                default:
                    throw new IOException(Marshal.GetLastPInvokeErrorMessage());
            }
        }

        return true;
    }

    [LibraryImport("libc", EntryPoint = "fcntl")]
    private static partial int Control(int descriptor, int command);

    [LibraryImport("libc", EntryPoint = "write", SetLastError = true)]
    private static unsafe partial nint Write(int descriptor, byte* bytes, nint count);

    [LibraryImport("libc", EntryPoint = "poll")]
    private static partial int Poll(ref PollRequest waiting, nuint count, int milliseconds);

    [StructLayout(LayoutKind.Sequential)]
    private struct PollRequest
    {
        public int Descriptor;
        public short Events;
        public short Happened;
    }
}
