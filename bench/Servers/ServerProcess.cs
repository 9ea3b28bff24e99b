using System.Diagnostics;
using System.Globalization;
using System.Net.NetworkInformation;

namespace RaftCluster.Bench.Servers;

/// <summary>A server process whose output goes to a file; killed when it is disposed.</summary>
internal sealed partial class ServerProcess : IAsyncDisposable
{
    private readonly Process _process;
    private readonly StreamWriter _log;
    private readonly string _logPath;
    private bool _disposed;

    private ServerProcess(Process process, StreamWriter log, string logPath)
    {
        _process = process;
        Id = process.Id;
        Started = Stopwatch.GetTimestamp();
        _log = log;
        _logPath = logPath;
    }

    /// <summary>The process.</summary>
    public int Id { get; }

    /// <summary>When it was started, as a <see cref="Stopwatch.GetTimestamp"/>.</summary>
    public long Started { get; }

    /// <summary>Its exit code, once it has ended.</summary>
    public int ExitCode => _process.ExitCode;

    /// <summary>Starts a process.</summary>
    /// <param name="file">The program.</param>
    /// <param name="arguments">Its arguments.</param>
    /// <param name="logPath">Where its output goes.</param>
    public static ServerProcess Start(string file, IEnumerable<string> arguments, string logPath)
    {
        var log = new StreamWriter(logPath, append: true) { AutoFlush = true };
        var process = new Process
        {
            StartInfo = new ProcessStartInfo(file, arguments)
            {
                RedirectStandardOutput = true,
                RedirectStandardError = true,
            },
        };

        // A node rejects variables of this form that are not its own.
        _ = process.StartInfo.Environment.Remove("RAFT_TEST_PORTS");
        void Write(object sender, DataReceivedEventArgs line)
        {
            if (line.Data is not null)
            {
                lock (log)
                {
                    log.WriteLine(line.Data);
                }
            }
        }

        process.OutputDataReceived += Write;
        process.ErrorDataReceived += Write;
        process.Start();
        process.BeginOutputReadLine();
        process.BeginErrorReadLine();
        return new ServerProcess(process, log, logPath);
    }

    /// <summary>
    /// Finds distinct free loopback ports below Linux's ephemeral range, so that no outgoing connection takes the port
    /// of a restarting node. On a shared machine, <c>RAFT_TEST_PORTS</c> specifies another range, such as 20000-20999.
    /// </summary>
    public static int[] FreePorts(int count)
    {
        var (first, last) = Environment.GetEnvironmentVariable("RAFT_TEST_PORTS")?.Split('-') is [var from, var to]
            ? (int.Parse(from, CultureInfo.InvariantCulture), int.Parse(to, CultureInfo.InvariantCulture))
            : (10_000, 31_999);
        var taken = IPGlobalProperties
            .GetIPGlobalProperties()
            .GetActiveTcpListeners()
            .Select(listener => listener.Port)
            .ToHashSet();
        var free = Enumerable.Range(first, last - first + 1).Where(port => !taken.Contains(port)).ToArray();
        Random.Shared.Shuffle(free);
        return free[..count];
    }

    /// <summary>Throws with the end of its log if the process has exited by itself.</summary>
    /// <exception cref="IOException">The process has exited.</exception>
    public void MustRun()
    {
        if (!_disposed && _process.HasExited)
        {
            var last = string.Join('\n', File.ReadLines(_logPath).TakeLast(10));
            throw new IOException(
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"a server ended with exit code {_process.ExitCode}:\n{last}"
                )
            );
        }
    }

    /// <summary>Sends a signal.</summary>
    /// <param name="signal">Its number on Linux.</param>
    /// <exception cref="IOException">The process is gone.</exception>
    public void Send(int signal)
    {
        if (Kill(Id, signal) != 0)
        {
            throw new IOException($"process {Id} takes no signal {signal}");
        }
    }

    /// <summary>Waits until it has ended.</summary>
    public Task EndedAsync(CancellationToken stop) => _process.WaitForExitAsync(stop);

    [System.Runtime.InteropServices.LibraryImport("libc", EntryPoint = "kill", SetLastError = true)]
    private static partial int Kill(int process, int signal);

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        if (_disposed)
        {
            return;
        }

        _disposed = true;
        if (!_process.HasExited)
        {
            _process.Kill(entireProcessTree: true);
        }

        await _process.WaitForExitAsync();
        _process.Dispose();
        await _log.DisposeAsync();
    }
}
