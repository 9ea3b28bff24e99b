using System.Collections.Concurrent;
using System.Runtime.InteropServices;
using RaftCluster.Chaos.Cluster;

namespace RaftCluster.Tests.EndToEnd.Cluster;

/// <summary>One node: a real process that can be killed, paused and started again on its data.</summary>
internal sealed class NodeProcess(NodeSettings settings) : LaunchedProcess
{
    private static readonly TimeSpan StopBound = TimeSpan.FromMinutes(4);
    private static readonly ConcurrentDictionary<NodeProcess, byte> Running = [];
    private static readonly PosixSignalRegistration[] _ends;

    private readonly NodeLog _log = new();

    static NodeProcess()
    {
        // When the tests are stopped from outside, nobody disposes anything; and a signal ends a process without a
        // word.
        AppDomain.CurrentDomain.ProcessExit += (_, _) => KillAll();
        _ends =
        [
            .. new[] { PosixSignal.SIGTERM, PosixSignal.SIGHUP, PosixSignal.SIGINT }.Select(signal =>
                PosixSignalRegistration.Create(signal, _ => KillAll())
            ),
        ];
    }

    /// <summary>How it is started.</summary>
    public NodeSettings Settings => settings;

    /// <summary>Its name.</summary>
    public string Id => settings.Id;

    /// <summary>Speaks with it.</summary>
    public NodeClient Client { get; } = new(settings.Http);

    /// <summary>What it wrote, over all its lives.</summary>
    public NodeLog Log => _log;

    /// <summary>Whether it runs and is not paused.</summary>
    public bool IsAwake => IsUp && !_isPaused;

    private bool _isPaused;

    /// <summary>Starts it, on the data it has.</summary>
    public void Start() => Start(new Dictionary<string, string>());

    /// <summary>Starts it on the data it has, and from now on with other options.</summary>
    public void StartWith(params string[] options)
    {
        settings = settings with { Options = options };
        Start();
    }

    /// <summary>Starts it with more in its environment.</summary>
    public void Start(IReadOnlyDictionary<string, string> environment)
    {
        Assert.False(IsUp, $"{Id} runs already");
        _log.Mark("started");
        var start = Program.With(settings.Arguments);
        SetNodeEnvironment(start, environment);
        _isPaused = false;
        Running.TryAdd(this, 0);
        Launch(start, _log.Add, _log.AddError);
    }

    /// <summary>Sends SIGKILL; it is gone when this returns.</summary>
    public async Task KillAsync()
    {
        SendKill();
        await EndAsync();
    }

    /// <summary>Sends SIGKILL and doesn't wait.</summary>
    public void SendKill() => Send(Signal.Kill, "killed");

    /// <summary>Asks it to stop, as a service manager would.</summary>
    /// <returns>Its exit code.</returns>
    public async Task<int> StopAsync()
    {
        Send(Signal.Terminate, "asked to stop");
        return await EndAsync();
    }

    /// <summary>Stops its time, as a long garbage collection or a virtual machine's move would.</summary>
    public void Pause()
    {
        Send(Signal.Stop, "paused");
        _isPaused = true;
    }

    /// <summary>Lets it go on.</summary>
    public void Resume()
    {
        _isPaused = false;
        Send(Signal.Continue, "resumed");
    }

    /// <summary>Has it log in more detail, or as before.</summary>
    public void SwitchDetail() => Send(Signal.User1, "told to log in another detail");

    /// <summary>
    /// Waits until it has written this: an answer may be here before the lines that were written first.
    /// </summary>
    public Task SaysAsync(string what) =>
        Eventually.HoldsAsync(
            $"{Id} writes '{what}'",
            () => Task.FromResult(_log.Tail(int.MaxValue).Contains(what, StringComparison.Ordinal)),
            () => _log.Tail(50)
        );

    /// <summary>Waits for its end.</summary>
    /// <returns>Its exit code.</returns>
    public async Task<int> EndAsync()
    {
        using var bound = CancellationTokenSource.CreateLinkedTokenSource(TestContext.Current.CancellationToken);
        bound.CancelAfter(StopBound);
        var code = 0;
        try
        {
            code = await WaitForExitAsync(bound.Token);
        }
        catch (OperationCanceledException) when (!TestContext.Current.CancellationToken.IsCancellationRequested)
        {
            Assert.Fail($"{Id} did not end within {StopBound.TotalSeconds} s");
        }

        if (Needs.IsWine)
        {
            // Wine's server sometimes keeps a connection of a killed process open.
            Client.Disconnect();
        }

        _log.Mark($"ended with exit code {code}");
        return code;
    }

    /// <inheritdoc/>
    public override async ValueTask DisposeAsync()
    {
        Client.Dispose();
        await base.DisposeAsync();
        Running.TryRemove(this, out _);
    }

    /// <summary>The node of this build, or another one: deploy/package makes some.</summary>
    public static NodeProgram Program { get; } =
        NodeProgram.Find(
            Environment.GetEnvironmentVariable("RAFTCLUSTER_TEST_NODE") is { Length: > 0 } other ? other : null
        );

    private static void KillAll()
    {
        foreach (var left in Running.Keys)
        {
            left.Kill();
        }
    }

    private void Send(Signal signal, string mark)
    {
        Assert.True(IsUp, $"{Id} does not run");
        _log.Mark(mark);
        Signals.Send(ProcessId, signal);
    }
}
