using System.ComponentModel;
using System.Diagnostics;
using RaftCluster.Shared;

namespace RaftCluster.Cli.Up;

/// <summary>A running node process, whose output is copied to its log file.</summary>
internal sealed class NodeProcess : IDisposable
{
    /// <summary>The prefix of the line in which the node reports why it exits.</summary>
    private const string ExitMessagePrefix = "raftcluster-node: ";

    private readonly Process _process;
    private readonly FileStream _log;
    private volatile string? _exitMessage;

    private NodeProcess(Process process, FileStream log, TimeProvider time)
    {
        _process = process;
        _log = log;
        Pid = process.Id;
        StartedAt = time.GetTimestamp();
        Exited = RunAsync();
    }

    internal int Pid { get; }

    /// <summary>When it was started, as <see cref="TimeProvider.GetTimestamp"/>.</summary>
    internal long StartedAt { get; }

    /// <summary>The exit code, available once the process has exited and its output is in the log.</summary>
    internal Task<int> Exited { get; }

    internal bool HasResponded { get; set; }

    /// <summary>The reason for its exit, if the node printed one.</summary>
    internal string? ExitMessage => _exitMessage;

    /// <exception cref="UpRejectedException">The process can't be started.</exception>
    internal static NodeProcess Start(
        NodeProgram program,
        ClusterLayout layout,
        NodeLayout node,
        string logLevel,
        TimeProvider time
    )
    {
        FileStream? log = null;
        try
        {
            PrivateFolder.Create(node.Data);
            log = NodeLog.Open(node.Log);
            return new NodeProcess(ChildProcess.StartWithUtf8(program.Start(layout, node, logLevel)), log, time);
        }
        catch (Exception failed) when (failed is Win32Exception or IOException or UnauthorizedAccessException)
        {
            log?.Dispose();
            throw new UpRejectedException($"{node.Id} can't be started: {failed.Message}");
        }
    }

    /// <summary>
    /// Requests a clean stop by closing standard input. A signal would not do: Ctrl-C has already sent one, and a
    /// second forces an immediate stop.
    /// </summary>
    internal void RequestStop() => _process.StandardInput.Close();

    /// <summary>Sends SIGTERM as a second stop request, which makes the node stop without waiting.</summary>
    internal void Hurry()
    {
        if (!OperatingSystem.IsWindows() && !Exited.IsCompleted)
        {
            // The process may have exited meanwhile, which is fine.
            Posix.Send(Pid, Posix.SIGTERM);
        }
    }

    internal void Kill()
    {
        if (!Exited.IsCompleted)
        {
            _process.Kill();
        }
    }

    public void Dispose()
    {
        _process.Dispose();
        _log.Dispose();
    }

    private async Task<int> RunAsync()
    {
        await Task.WhenAll(
            PumpAsync(_process.StandardOutput, isError: false),
            PumpAsync(_process.StandardError, isError: true)
        );
        await _process.WaitForExitAsync();
        return _process.ExitCode;
    }

    private async Task PumpAsync(StreamReader from, bool isError)
    {
        while (await from.ReadLineAsync() is { } line)
        {
            if (isError && line.StartsWith(ExitMessagePrefix, StringComparison.Ordinal))
            {
                _exitMessage = line[ExitMessagePrefix.Length..];
            }

            var bytes = System.Text.Encoding.UTF8.GetBytes(line + "\n");

            // Standard output and standard error are copied concurrently.
            lock (_log)
            {
                _log.Write(bytes);
            }
        }
    }
}
