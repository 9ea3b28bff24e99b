using System.Collections.Concurrent;
using System.Diagnostics;

namespace RaftCluster.Testing;

/// <summary>A node of a <see cref="TestCluster"/>: a process, which keeps its ports and data over restarts.</summary>
public sealed class TestClusterNode
{
    private const int MaxLines = 2000;

    private readonly TestCluster _cluster;
    private readonly ProcessStartInfo _start;
    private readonly ConcurrentQueue<string> _log = new();
    private Process? _process;

    internal TestClusterNode(
        TestCluster cluster,
        string id,
        Uri endpoint,
        string program,
        IEnumerable<string> arguments
    )
    {
        _cluster = cluster;
        Id = id;
        Endpoint = endpoint;
        _start = new ProcessStartInfo(program, arguments)
        {
            // The node runs with --exit-with-parent, so it stops when this pipe closes, however the test process ends.
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            CreateNoWindow = true,
        };
        // A node reads options from RAFT_ variables, and those of this machine may be meant for another cluster.
        foreach (var name in _start.Environment.Keys.Where(IsOption).ToList())
        {
            _ = _start.Environment.Remove(name);
        }
    }

    /// <summary>Its name: <c>n1</c>, <c>n2</c> and so on.</summary>
    public string Id { get; }

    /// <summary>The node's HTTP endpoint.</summary>
    public Uri Endpoint { get; }

    /// <summary>Whether its process runs.</summary>
    public bool IsRunning => _process is { HasExited: false };

    /// <summary>The id of its process; null while none runs.</summary>
    public int? ProcessId => _process is { HasExited: false } process ? process.Id : null;

    /// <summary>The last 2,000 lines that it wrote.</summary>
    public string Log => string.Join(Environment.NewLine, _log);

    /// <summary>Ends its process without warning, as a crash does. A node that is down stays so.</summary>
    public async Task KillAsync()
    {
        if (Interlocked.Exchange(ref _process, null) is { } process)
        {
            process.Kill();
            await process.WaitForExitAsync().ConfigureAwait(false);
            process.Dispose();
        }
    }

    /// <summary>
    /// Kills the node if it is running, and starts it again. Returns when it is ready or, if no majority is running,
    /// when it responds.
    /// </summary>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public async Task RestartAsync(CancellationToken cancellationToken = default)
    {
        _cluster.ThrowIfDisposed();
        await KillAsync().ConfigureAwait(false);
        Start();
        await _cluster.AwaitReadyAsync(this, cancellationToken).ConfigureAwait(false);
    }

    /// <inheritdoc/>
    public override string ToString() => Id;

    internal void Start()
    {
        var process = new Process { StartInfo = _start };
        process.OutputDataReceived += RecordLine;
        process.ErrorDataReceived += RecordLine;
        _ = process.Start();
        process.BeginOutputReadLine();
        process.BeginErrorReadLine();
        _process = process;
    }

    internal async Task ThrowIfEndedAsync()
    {
        if (_process is { HasExited: true } ended)
        {
            // Its last lines may still be on their way.
            await ended.WaitForExitAsync().ConfigureAwait(false);
            throw new InvalidOperationException($"{Id} ended with code {ended.ExitCode}:{Environment.NewLine}{Log}");
        }
    }

    private static bool IsOption(string variable) => variable.StartsWith("RAFT_", StringComparison.OrdinalIgnoreCase);

    private void RecordLine(object sender, DataReceivedEventArgs line)
    {
        if (line.Data is { } text)
        {
            _log.Enqueue(text);
            if (_log.Count > MaxLines)
            {
                _ = _log.TryDequeue(out _);
            }
        }
    }
}
