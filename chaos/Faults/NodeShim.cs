using System.Buffers.Binary;
using System.Text;

namespace RaftCluster.Chaos.Faults;

/// <summary>The disk system calls of a node, numbered as in the preloaded library.</summary>
[Flags]
internal enum DiskCalls
{
    /// <summary>None.</summary>
    None = 0,

    /// <summary><c>write</c>, by which RocksDB writes.</summary>
    Write = 1,

    /// <summary><c>pwrite64</c>, by which .NET writes.</summary>
    PositionedWrite = 2,

    /// <summary><c>fsync</c>.</summary>
    Sync = 4,

    /// <summary><c>fdatasync</c>.</summary>
    DataSync = 8,

    /// <summary><c>rename</c>.</summary>
    Rename = 16,
}

/// <summary>
/// Controls a library that is preloaded into every node and is inactive by default. On request, it makes syncs fail
/// (with a kernel filter) or take longer, shifts the wall clock, or kills the process right before a call. It can also
/// route a node's connections through the harness's proxies.
/// </summary>
internal static class NodeShim
{
    /// <summary>In a node's environment: the file that says how far its wall clock is off.</summary>
    public const string ClockVariable = "CHAOS_CLOCK";

    /// <summary>
    /// An environment variable of a node: other nodes' ports, each followed by the port to connect to instead.
    /// </summary>
    public const string RoutesVariable = "CHAOS_ROUTES";

    // As call-shim.c lays it out.
    private const int LeftAt = 0;
    private const int CallsAt = 4;
    private const int PartAt = 8;
    private const int SlowAt = 128;
    private const int SlowedAt = 136;
    private const int MetAt = 144;
    private const int HungAt = 1_168;
    private const int HeldAt = 1_172;
    private const int ToldBytes = 1_176;

    /// <summary>Compiles it.</summary>
    /// <param name="folder">The folder for the library and its control files.</param>
    /// <returns>The library's path.</returns>
    /// <exception cref="HarnessException">There is no C compiler, or this is no Linux.</exception>
    public static Task<string> BuildAsync(string folder) => Shim.BuildAsync(folder, "node-shim", "call-shim");

    /// <summary>Creates a node's control files, and returns the environment variables that point to them.</summary>
    public static async Task<IReadOnlyDictionary<string, string>> PrepareAsync(
        string folder,
        string library,
        string node
    )
    {
        if (LinuxCalls.MakeFifo(Pipe(folder, node), UnixFileMode.UserRead | UnixFileMode.UserWrite) != 0)
        {
            throw new HarnessException($"the named pipe {Pipe(folder, node)} can't be created");
        }

        await File.WriteAllBytesAsync(Clock(folder, node), new byte[sizeof(long)]);
        await File.WriteAllBytesAsync(Calls(folder, node), new byte[ToldBytes]);
        return new Dictionary<string, string>(Shim.EnvironmentOf(library))
        {
            ["CHAOS_FAIL_SYNC"] = Pipe(folder, node),
            [ClockVariable] = Clock(folder, node),
            ["CHAOS_CALLS"] = Calls(folder, node),
        };
    }

    /// <summary>Fails every fdatasync of a node from now on, until it is started again.</summary>
    public static Task FailSyncsAsync(string folder, string node) => File.WriteAllTextAsync(Pipe(folder, node), "now");

    /// <summary>Offsets a node's wall clock. Its other clocks are not affected.</summary>
    public static async Task SetClockAsync(string folder, string node, TimeSpan off)
    {
        await using var file = new FileStream(Clock(folder, node), FileMode.Open, FileAccess.Write);
        await file.WriteAsync(BitConverter.GetBytes((long)off.TotalNanoseconds));
    }

    /// <summary>Arranges for a node to be killed right before a future call.</summary>
    /// <param name="folder">The folder of the library's control files.</param>
    /// <param name="node">The node's name.</param>
    /// <param name="calls">Which calls count.</param>
    /// <param name="part">Only calls on files whose path contains this text count. For a rename, the new path is
    /// used.</param>
    /// <param name="number">The number of the call to stop at; 1 is the next.</param>
    public static void EndBefore(string folder, string node, DiskCalls calls, string part, int number)
    {
        var told = new byte[SlowAt];
        BinaryPrimitives.WriteInt32LittleEndian(told.AsSpan(CallsAt), (int)calls);
        Encoding.UTF8.GetBytes(part, told.AsSpan(PartAt, SlowAt - PartAt - 1));
        using var file = File.OpenHandle(Calls(folder, node), FileMode.Open, FileAccess.Write);
        RandomAccess.Write(file, told, 0);
        RandomAccess.Write(file, new byte[HungAt - MetAt], MetAt);

        // Write the number last, because it arms the countdown.
        BinaryPrimitives.WriteInt32LittleEndian(told.AsSpan(LeftAt), number);
        RandomAccess.Write(file, told.AsSpan(LeftAt, sizeof(int)), LeftAt);
    }

    /// <summary>Cancels the arranged kill, unless it has already happened.</summary>
    public static void GoOn(string folder, string node)
    {
        using var file = File.OpenHandle(Calls(folder, node), FileMode.Open, FileAccess.Write);
        RandomAccess.Write(file, new byte[sizeof(int)], LeftAt);
    }

    /// <summary>The call before which a node was killed, and the file; null when it was not.</summary>
    public static string? EndedBefore(string folder, string node)
    {
        var met = File.ReadAllBytes(Calls(folder, node)).AsSpan(MetAt);
        return met[0] == 0 ? null : Encoding.UTF8.GetString(met[..met.IndexOf((byte)0)]);
    }

    /// <summary>Makes each sync of a node take longer from now on.</summary>
    /// <param name="folder">The folder of the library's control files.</param>
    /// <param name="node">The node's name.</param>
    /// <param name="least">The minimum delay, with millisecond precision.</param>
    /// <param name="most">The maximum delay; zero for no delay.</param>
    public static void SlowSyncs(string folder, string node, TimeSpan least, TimeSpan most)
    {
        var told = new byte[SlowedAt - SlowAt];
        BinaryPrimitives.WriteInt32LittleEndian(told, (int)least.TotalMilliseconds);
        BinaryPrimitives.WriteInt32LittleEndian(told.AsSpan(sizeof(int)), (int)most.TotalMilliseconds);
        using var file = File.OpenHandle(Calls(folder, node), FileMode.Open, FileAccess.Write);
        RandomAccess.Write(file, told, SlowAt);
    }

    /// <summary>How many syncs of a node have been delayed so far.</summary>
    public static long SlowedSyncs(string folder, string node) =>
        BinaryPrimitives.ReadInt64LittleEndian(File.ReadAllBytes(Calls(folder, node)).AsSpan(SlowedAt));

    /// <summary>Makes these calls of a node hang, and lets all others go on.</summary>
    public static void Hang(string folder, string node, DiskCalls calls)
    {
        using var file = File.OpenHandle(Calls(folder, node), FileMode.Open, FileAccess.Write);
        RandomAccess.Write(file, BitConverter.GetBytes((int)calls), HungAt);
    }

    /// <summary>How many calls of a node have hung so far.</summary>
    public static int HungCalls(string folder, string node) =>
        BinaryPrimitives.ReadInt32LittleEndian(File.ReadAllBytes(Calls(folder, node)).AsSpan(HeldAt));

    private static string Calls(string folder, string node) => Path.Combine(folder, $"{node}.calls");

    private static string Pipe(string folder, string node) => Path.Combine(folder, $"{node}.fail-sync");

    private static string Clock(string folder, string node) => Path.Combine(folder, $"{node}.clock");
}
