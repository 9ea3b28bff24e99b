using System.Diagnostics;
using RaftCluster.Chaos.Cluster;

namespace RaftCluster.Bench.Servers;

/// <summary>A server process whose output goes to a file; killed with its children when it is disposed.</summary>
internal sealed class ServerProcess(string logPath) : LaunchedProcess
{
    private readonly StreamWriter _log = new(logPath, append: true) { AutoFlush = true };
    private bool _isDisposed;

    /// <summary>The process.</summary>
    public int Id => ProcessId;

    /// <summary>When it was started, as a <see cref="Stopwatch.GetTimestamp"/>.</summary>
    public long Started { get; private set; }

    /// <summary>Starts a program, and appends its output to a file.</summary>
    public static ServerProcess Start(string file, IEnumerable<string> arguments, string logPath)
    {
        var (server, start) = (new ServerProcess(logPath), new ProcessStartInfo(file, arguments));
        RemoveInheritedOptions(start);
        server.Launch(start, server.Write, server.Write);
        server.Started = Stopwatch.GetTimestamp();
        return server;
    }

    /// <summary>Throws with the end of its log if the process has exited by itself.</summary>
    /// <exception cref="IOException">The process has exited.</exception>
    public void MustRun()
    {
        if (!_isDisposed && ExitCode is { } code)
        {
            var last = string.Join('\n', File.ReadLines(logPath).TakeLast(10));
            throw new IOException($"a server ended with exit code {code}:\n{last}");
        }
    }

    /// <summary>Sends a signal.</summary>
    /// <param name="signal">Its number on Linux.</param>
    /// <exception cref="IOException">The process is gone.</exception>
    public void Send(int signal)
    {
        if (!TrySignal(signal))
        {
            throw new IOException($"process {Id} takes no signal {signal}");
        }
    }

    /// <inheritdoc/>
    public override async ValueTask DisposeAsync()
    {
        _isDisposed = true;
        Kill(entireProcessTree: true);
        await base.DisposeAsync();
        await _log.DisposeAsync();
    }

    private void Write(string? line)
    {
        if (line is not null)
        {
            lock (_log)
            {
                _log.WriteLine(line);
            }
        }
    }
}
