using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text;

namespace RaftCluster.Testing;

/// <summary>A node of a <see cref="TestCluster"/>: a process, which keeps its ports and data over restarts.</summary>
public sealed class TestClusterNode
{
    private const int MaxLines = 2000;

    private readonly TestCluster _cluster;
    private readonly ProcessStartInfo _start;
    private readonly ConcurrentQueue<string> _log = new();
    private readonly int? _proxiedPort;
    private Process? _process;
    private PeerProxy? _proxy;
    private Process? _pause;
    private volatile bool _isIsolated;
    private long _delayTicks;

    internal TestClusterNode(
        TestCluster cluster,
        string id,
        Uri endpoint,
        int? proxiedPort,
        string program,
        IEnumerable<string> arguments
    )
    {
        _cluster = cluster;
        _proxiedPort = proxiedPort;
        Id = id;
        Endpoint = endpoint;
        _start = new ProcessStartInfo(program, arguments)
        {
            // The node runs with --exit-with-parent, so it stops when this pipe closes, however the test process ends.
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            StandardOutputEncoding = Encoding.UTF8,
            StandardErrorEncoding = Encoding.UTF8,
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

    /// <summary>The exit code of a process that has exited by itself; otherwise null.</summary>
    internal int? ExitCode => _process is { HasExited: true } ended ? ended.ExitCode : null;

    /// <summary>The id of its process; null while none runs.</summary>
    public int? ProcessId => _process is { HasExited: false } process ? process.Id : null;

    /// <summary>The last 2,000 lines that it wrote.</summary>
    public string Log => string.Join(Environment.NewLine, _log);

    /// <summary>Whether it can take part in a majority.</summary>
    internal bool IsConnected => IsRunning && _pause is null && !_isIsolated;

    /// <summary>Freezes its process, as a long garbage collection does. Its connections stay open and silent.</summary>
    /// <exception cref="InvalidOperationException">It is not running.</exception>
    /// <exception cref="PlatformNotSupportedException">This is Windows.</exception>
    public async Task PauseAsync()
    {
        if (OperatingSystem.IsWindows())
        {
            throw new PlatformNotSupportedException("A node can't be paused on Windows.");
        }

        var id = ProcessId ?? throw new InvalidOperationException($"{Id} is not running.");
        if (_pause is null)
        {
            // The shell resumes the node when its input ends. So the node still exits if this process dies.
            var script = $"trap '' INT TERM; kill -STOP {id}; echo; read -r end; kill -CONT {id} 2>/dev/null";
            var start = new ProcessStartInfo("/bin/sh", ["-c", script])
            {
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
            };
            _pause = Process.Start(start)!;
            _ = await _pause.StandardOutput.ReadLineAsync().ConfigureAwait(false);
        }
    }

    /// <summary>Lets a paused node continue. This does not wait until it has caught up.</summary>
    public async Task ResumeAsync()
    {
        using var pause = Interlocked.Exchange(ref _pause, null);
        if (pause is not null)
        {
            pause.StandardInput.Close();
            await pause.WaitForExitAsync().ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Cuts it off from the other nodes until <see cref="HealAsync"/>, also over restarts. Clients still reach it. For
    /// a follower, this returns when it has lost its leader, and so forwards no more requests.
    /// </summary>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="InvalidOperationException"><see cref="TestClusterOptions.NetworkFaults"/> is off.</exception>
    public Task IsolateAsync(CancellationToken cancellationToken = default)
    {
        RequireProxy();
        _isIsolated = true;
        return IsRunning && _pause is null
            ? _cluster.AwaitLeaderLostAsync(this, cancellationToken)
            : Task.CompletedTask;
    }

    /// <summary>Delays its replication traffic until <see cref="HealAsync"/>, also over restarts.</summary>
    /// <param name="delay">The latency that is added in each direction.</param>
    /// <exception cref="InvalidOperationException"><see cref="TestClusterOptions.NetworkFaults"/> is off.</exception>
    public void Slow(TimeSpan delay)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(delay, TimeSpan.Zero);
        RequireProxy();
        Volatile.Write(ref _delayTicks, delay.Ticks);
    }

    /// <summary>Ends its pause, isolation and delay. If it is running, this waits as a restart does.</summary>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public async Task HealAsync(CancellationToken cancellationToken = default)
    {
        _isIsolated = false;
        Volatile.Write(ref _delayTicks, 0);
        await ResumeAsync().ConfigureAwait(false);
        if (IsRunning)
        {
            await _cluster.AwaitReadyAsync(this, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Ends its process without warning, as a crash does. A node that is down stays so.</summary>
    public async Task KillAsync()
    {
        Interlocked.Exchange(ref _proxy, null)?.Dispose();
        if (Interlocked.Exchange(ref _process, null) is { } process)
        {
            process.Kill();
            await ResumeAsync().ConfigureAwait(false);
            await process.WaitForExitAsync().ConfigureAwait(false);
            process.Dispose();
        }
    }

    /// <summary>
    /// Kills the node if it is running, and starts it again. Returns when it is ready or, if it reaches no majority,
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
        _proxy = _proxiedPort is { } port ? PeerProxy.Start(port, IsHeldBack) : null;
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

    /// <inheritdoc cref="PeerProxy.HoldsBack"/>
    private bool IsHeldBack(string caller, long received)
    {
        _cluster.ThrowIfDisposed();
        return _cluster.Nodes.Any(node => (node == this || node.Id == caller) && node.Delays(received));
    }

    private bool Delays(long received) =>
        _isIsolated || Stopwatch.GetElapsedTime(received).Ticks < Volatile.Read(ref _delayTicks);

    private void RequireProxy()
    {
        _cluster.ThrowIfDisposed();
        if (_proxiedPort is null)
        {
            throw new InvalidOperationException("Start the cluster with TestClusterOptions.NetworkFaults = true.");
        }
    }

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
