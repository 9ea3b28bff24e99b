using System.Runtime.InteropServices;

namespace RaftCluster.Node;

/// <summary>
/// The only way from a running node to standard error. One thread writes the lines, so a reader that has stopped
/// blocks nothing else. The oldest waiting lines are dropped, because the last ones say why a node has ended.
/// </summary>
internal static partial class StandardError
{
    private const int MaxWaitingChars = 1 << 20;
    private const int MaxCharsAtExit = 16 << 10;

    private static readonly object _gate = new();
    private static readonly Queue<string> _lines = new();
    private static readonly ManualResetEventSlim _drained = new(initialState: true);

    // Null until the thread runs.
    private static volatile Func<long, string>? _describeGap;
    private static int _waitingChars;
    private static long _dropped;
    private static bool _hasLastLine;

    // The tick at which the current write began; 0 between writes.
    private static long _writingSince;

    /// <summary>How long the current write has been blocked; zero if there is none.</summary>
    public static TimeSpan Blocked =>
        TimeSpan.FromMilliseconds(
            Volatile.Read(ref _writingSince) is > 0 and var at ? Environment.TickCount64 - at : 0
        );

    /// <summary>How many lines were dropped, or could not be written.</summary>
    public static long Dropped => Interlocked.Read(ref _dropped);

    /// <summary>Starts the thread. Until then, as in offline commands, callers write their lines themselves.</summary>
    /// <param name="describeGap">Formats the line that stands for a number of dropped ones.</param>
    public static void Start(Func<long, string> describeGap)
    {
        if (Interlocked.Exchange(ref _describeGap, describeGap) is null)
        {
            new Thread(Run) { IsBackground = true, Name = "standard error" }.UnsafeStart();
        }
    }

    /// <summary>Queues a line, which includes its newline.</summary>
    /// <param name="isLast">
    /// Whether it says why the process ends. Other threads may still log, and must not push that line out.
    /// </param>
    public static void Write(string line, bool isLast = false)
    {
        if (_describeGap is null)
        {
            Console.Error.Write(line);
            return;
        }

        lock (_gate)
        {
            if (_hasLastLine && !isLast)
            {
                return;
            }

            _hasLastLine = isLast;
            _lines.Enqueue(line);
            _waitingChars += line.Length;
            DropBeyond(MaxWaitingChars);
            _drained.Reset();
            Monitor.Pulse(_gate);
        }
    }

    /// <summary>Waits for the queued lines before the process ends, for three seconds at most.</summary>
    public static void Flush()
    {
        if (_drained.Wait(TimeSpan.FromSeconds(0.5)))
        {
            return;
        }

        lock (_gate)
        {
            DropBeyond(MaxCharsAtExit);
        }

        EnlargeBuffer();
        _ = _drained.Wait(TimeSpan.FromSeconds(2.5));
    }

    private static void DropBeyond(int chars)
    {
        while (_waitingChars > chars && _lines.Count > 1)
        {
            _waitingChars -= _lines.Dequeue().Length;
            _ = Interlocked.Increment(ref _dropped);
        }
    }

    private static void Run()
    {
        for (var reported = 0L; ; )
        {
            Volatile.Write(ref _writingSince, 0);
            var line = Take();
            Volatile.Write(ref _writingSince, Environment.TickCount64);
            try
            {
                var dropped = Dropped;
                Console.Error.Write(dropped > reported ? _describeGap!(dropped - reported) + line : line);
                reported = dropped;
            }
            catch (Exception lost)
                when (lost is IOException or UnauthorizedAccessException or ArgumentException or OutOfMemoryException)
            {
                // A log file that is closed, too long or on a full disk must not end the node.
                _ = Interlocked.Increment(ref _dropped);
            }
        }
    }

    private static string Take()
    {
        lock (_gate)
        {
            while (_lines.Count == 0)
            {
                _drained.Set();
                _ = Monitor.Wait(_gate);
            }

            _waitingChars -= _lines.Peek().Length;
            return _lines.Dequeue();
        }
    }

    /// <summary>Makes room in a full pipe, where the last lines then outlast the process.</summary>
    private static void EnlargeBuffer()
    {
        const int standardError = 2;
        const int setPipeSize = 1031;
        if (OperatingSystem.IsLinux())
        {
            _ = Control(standardError, setPipeSize, 1 << 20);
        }
    }

    [LibraryImport("libc", EntryPoint = "fcntl")]
    private static partial int Control(int descriptor, int command, int argument);
}
