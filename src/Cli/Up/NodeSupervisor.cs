using System.Threading.Channels;
using RaftCluster.Shared;

namespace RaftCluster.Cli.Up;

/// <summary>
/// Supervises one node process. It restarts the node when it exits, with a growing delay while it keeps exiting soon
/// after its start.
/// </summary>
internal sealed class NodeSupervisor(
    NodeLayout layout,
    Func<NodeProcess> start,
    bool restarts,
    ChannelWriter<UpEvent> events,
    TimeProvider time
) : IDisposable
{
    private static readonly TimeSpan _firstPause = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan _maxPause = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan _earlyExitWindow = TimeSpan.FromSeconds(30);

    /// <summary>
    /// Ctrl-C reaches the nodes and this process in any order, so an exit just before the stop request counts as part
    /// of it.
    /// </summary>
    private static readonly TimeSpan _grace = TimeSpan.FromMilliseconds(100);

    private readonly Lock _lock = new();
    private NodeProcess _process = start();
    private bool _stopping;

    internal NodeLayout Layout => layout;

    internal NodeProcess Process
    {
        get
        {
            lock (_lock)
            {
                return _process;
            }
        }
    }

    internal Phase Phase { get; private set; }

    internal int Restarts { get; private set; }

    /// <summary>
    /// Completes when the node stays down or a stop is requested. The process may then still be running.
    /// </summary>
    internal async Task SuperviseAsync(CancellationToken stop)
    {
        var earlyExits = 0;
        while (true)
        {
            var process = Process;
            try
            {
                var code = await process.Exited.WaitAsync(stop);
                await Task.Delay(_grace, time, stop);
                await events.WriteAsync(new UpEvent.Exited(layout.Id, process.Pid, code, process.ExitMessage), stop);
                if (!restarts || ProcessEnd.IsPermanent(code))
                {
                    Phase = Phase.Down;
                    var why = restarts ? "a restart would fail in the same way" : "--no-restart";
                    await events.WriteAsync(new UpEvent.GivenUp(layout.Id, why), stop);
                    return;
                }

                Phase = Phase.Restarting;
                earlyExits = time.GetElapsedTime(process.StartedAt) > _earlyExitWindow ? 0 : earlyExits + 1;
                await Task.Delay(PauseBefore(earlyExits), time, stop);
                if (!StartAgain(process))
                {
                    return;
                }
            }
            catch (OperationCanceledException)
            {
                return;
            }
            catch (UpRejectedException rejected)
            {
                Phase = Phase.Down;
                await events.WriteAsync(new UpEvent.GivenUp(layout.Id, rejected.Message), CancellationToken.None);
                return;
            }

            Phase = Phase.Running;
            Restarts++;
            await events.WriteAsync(new UpEvent.Restarted(layout.Id, Process.Pid, Restarts), CancellationToken.None);
        }
    }

    /// <summary>
    /// Asks the process to stop, and kills it after <paramref name="bound"/> or when <paramref name="hurry"/> is
    /// cancelled.
    /// </summary>
    internal async Task StopAsync(TimeSpan bound, CancellationToken hurry)
    {
        NodeProcess process;
        lock (_lock)
        {
            // From here on no process is started.
            _stopping = true;
            process = _process;
        }

        process.RequestStop();
        try
        {
            _ = await process.Exited.WaitAsync(bound, time, hurry);
        }
        catch (Exception late) when (late is TimeoutException or OperationCanceledException)
        {
            process.Kill();
            await events.WriteAsync(new UpEvent.Killed(layout.Id), CancellationToken.None);
            _ = await process.Exited;
        }
    }

    /// <summary>Tells the stopping process not to wait any longer.</summary>
    internal void Hurry() => Process.Hurry();

    public void Dispose() => Process.Dispose();

    /// <summary>Returns the delay before a restart. It doubles with each consecutive exit soon after a start.</summary>
    internal static TimeSpan PauseBefore(int earlyExits) =>
        Backoff.Of(Math.Max(earlyExits - 1, 0), _firstPause, _maxPause);

    /// <summary>Replaces the ended process with a new one; false if a stop has been requested.</summary>
    private bool StartAgain(NodeProcess ended)
    {
        lock (_lock)
        {
            if (_stopping)
            {
                return false;
            }

            ended.Dispose();
            _process = start();
            return true;
        }
    }
}
