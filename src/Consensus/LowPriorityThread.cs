using System.Diagnostics;
using System.Runtime.InteropServices;

namespace RaftCluster.Node.Consensus;

/// <summary>
/// A thread that runs one action each time it is woken, and yields to all other threads while the processors are busy.
/// </summary>
/// <param name="run">What it does. An exception ends the process.</param>
internal sealed partial class LowPriorityThread(string name, Action run) : IDisposable
{
    // Added to the process's niceness. The thread then gets about a tenth of another thread's share of a busy
    // processor.
    private const int Niceness = 10;

    /// <summary>
    /// If the thread is woken within this time after a run, it first waits this long, so that one run serves several
    /// wakes.
    /// </summary>
    private static readonly TimeSpan _coalescingDelay = TimeSpan.FromMilliseconds(5);

    private readonly Lock _starting = new();
    private readonly AutoResetEvent _woken = new(initialState: false);
    private readonly ManualResetEvent _stopRequested = new(initialState: false);
    private Thread? _thread;
    private volatile bool _isDisposed;

    /// <summary>Requests one more run. Requests made while the thread is busy are merged into one.</summary>
    public void Wake()
    {
        lock (_starting)
        {
            if (_isDisposed)
            {
                return;
            }

            if (_thread is null)
            {
                _thread = new Thread(Loop)
                {
                    Name = name,
                    IsBackground = true,
                    Priority = ThreadPriority.BelowNormal,
                };
                _thread.Start();
            }

            _woken.Set();
        }
    }

    /// <summary>Ends the thread after its current run, without waiting for it.</summary>
    public void Dispose()
    {
        lock (_starting)
        {
            if (_isDisposed)
            {
                return;
            }

            _isDisposed = true;
            if (_thread is null)
            {
                _woken.Dispose();
                _stopRequested.Dispose();
            }
            else
            {
                // The thread disposes the events when it ends.
                _stopRequested.Set();
                _woken.Set();
            }
        }
    }

    private void Loop()
    {
        if (OperatingSystem.IsLinux())
        {
            // On Linux, .NET ignores thread priorities, and nice affects only the calling thread. If it fails, the
            // priority stays normal.
            _ = Nice(Niceness);
        }

        long? lastRunEndedAt = null;
        while (_woken.WaitOne() && !_isDisposed)
        {
            // Right after a run, pause to collect more wakes. A stop request during the pause ends the thread.
            var hasJustRun = lastRunEndedAt is { } last && Stopwatch.GetElapsedTime(last) < _coalescingDelay;
            if (hasJustRun && _stopRequested.WaitOne(_coalescingDelay))
            {
                break;
            }

            run();
            lastRunEndedAt = Stopwatch.GetTimestamp();
        }

        lock (_starting)
        {
            // Under the lock, because Dispose may be about to set these events.
            _woken.Dispose();
            _stopRequested.Dispose();
        }
    }

    [LibraryImport("libc", EntryPoint = "nice")]
    private static partial int Nice(int more);
}
