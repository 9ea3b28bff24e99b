using System.Collections.Immutable;
using System.Threading.Channels;
using RaftCluster.Client;

namespace RaftCluster.Cli.Up;

/// <summary>Starts, supervises and stops the node processes of <c>raftctl up</c>.</summary>
internal sealed class Cluster : IAsyncDisposable
{
    private static readonly TimeSpan _pollInterval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan _responseWithin = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _stopWithin = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan _leaveWithin = TimeSpan.FromSeconds(2);

    /// <summary>
    /// How long the others may lag behind a leader that serves before the cluster counts as ready without them.
    /// </summary>
    private static readonly TimeSpan _waitForAll = TimeSpan.FromSeconds(10);

    private readonly ClusterLayout _layout;
    private readonly ChannelWriter<UpEvent> _events;
    private readonly TimeProvider _time;

    // Cancelled by a second interrupt. Nodes that are stopping are then killed.
    private readonly CancellationToken _hurry;
    private readonly RaftClusterClient _client;
    private readonly List<NodeSupervisor> _supervisors = [];

    internal Cluster(
        ClusterLayout layout,
        ChannelWriter<UpEvent> events,
        TimeProvider time,
        string? token,
        CancellationToken hurry
    )
    {
        _layout = layout;
        _events = events;
        _time = time;
        _hurry = hurry;
        _client = new RaftClusterClient(
            new RaftClusterOptions
            {
                Endpoints = [.. layout.Nodes.Select(node => node.Http)],
                Time = time,
                Token = token,
            }
        );
    }

    /// <summary>Starts every node.</summary>
    /// <exception cref="UpRejectedException">One can't be started.</exception>
    internal void Start(NodeProgram program, string logLevel, bool restarts)
    {
        foreach (var nodeLayout in _layout.Nodes)
        {
            _supervisors.Add(
                new NodeSupervisor(
                    nodeLayout,
                    () => NodeProcess.Start(program, _layout, nodeLayout, logLevel, _time),
                    restarts,
                    _events,
                    _time
                )
            );
        }
    }

    /// <summary>Waits until a leader is ready, and the other nodes are ready or have timed out.</summary>
    /// <returns>The leader's id.</returns>
    /// <exception cref="UpRejectedException">A node ended, or there was no leader before the deadline.</exception>
    internal async Task<string> BecomeReadyAsync(TimeSpan timeLimit, CancellationToken stop)
    {
        var started = _time.GetTimestamp();
        long? leaderSince = null;
        while (true)
        {
            var nodes = await PollAsync(stop);
            await _events.WriteAsync(new UpEvent.Polled(nodes), stop);
            await ThrowIfAnyExitedAsync();
            var leader = Leader(nodes);
            if (leader is { Ready: true })
            {
                leaderSince ??= _time.GetTimestamp();
                if (nodes.All(node => node.Ready) || _time.GetElapsedTime(leaderSince.Value) > _waitForAll)
                {
                    await _events.WriteAsync(new UpEvent.Ready(_layout, leader.Layout.Id, nodes), stop);
                    return leader.Layout.Id;
                }
            }

            if (_time.GetElapsedTime(started) > timeLimit)
            {
                throw new UpRejectedException(
                    $"no leader within {Durations.Short(timeLimit)}; the nodes' logs say why: "
                        + $"{_layout.Nodes[0].Log} and those of the other nodes."
                );
            }

            // Wake at once if a node exits, and otherwise poll again soon.
            _ = await Task.WhenAny([
                Task.Delay(_pollInterval / 2, _time, stop),
                .. _supervisors.Select(supervisor => supervisor.Process.Exited),
            ]);
            stop.ThrowIfCancellationRequested();
        }
    }

    /// <summary>Keeps the nodes running and publishes events, until cancelled.</summary>
    internal async Task SuperviseAsync(string leader, CancellationToken stop)
    {
        var supervising = Task.WhenAll(_supervisors.Select(supervisor => supervisor.SuperviseAsync(stop)));
        await WatchAsync(leader, stop);
        await supervising;
    }

    /// <summary>Stops every node, and leaves none behind.</summary>
    public async ValueTask DisposeAsync()
    {
        Task[] Stop(bool areReplicas) =>
            [
                .. _supervisors
                    .Where(one => one.Layout.IsReplica == areReplicas)
                    .Select(one => one.StopAsync(_stopWithin, _hurry)),
            ];

        // Read replicas go first, because they need a leader to remove them.
        var replicas = Task.WhenAll(Stop(areReplicas: true));
        await replicas.WaitAsync(_leaveWithin, _time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        var stops = Stop(areReplicas: false);
        var stopped = 0;
        await foreach (var stop in Task.WhenEach(stops))
        {
            await stop;
            if (++stopped == (stops.Length / 2) + 1)
            {
                // A majority has stopped. The remaining nodes can neither transfer leadership nor commit, so they need
                // not wait for that.
                _supervisors.ForEach(supervisor => supervisor.Hurry());
            }
        }

        await replicas;
        _supervisors.ForEach(supervisor => supervisor.Dispose());
        _client.Dispose();
    }

    private async Task WatchAsync(string leader, CancellationToken stop)
    {
        // The leader that was last published; null while there is none. Its term is 0 until the first poll.
        string? publishedLeader = leader;
        var publishedTerm = 0L;
        try
        {
            while (true)
            {
                var nodes = await PollAsync(stop);
                await _events.WriteAsync(new UpEvent.Polled(nodes), stop);
                var leads = Leader(nodes);
                if (leads is null && publishedLeader is not null)
                {
                    publishedLeader = null;
                    await _events.WriteAsync(new UpEvent.LeaderLost(), stop);
                }
                else if (leads is { Status: { } status })
                {
                    var isReelected = publishedTerm != 0 && publishedTerm != status.Term;
                    if (publishedLeader != leads.Layout.Id || isReelected)
                    {
                        await _events.WriteAsync(new UpEvent.LeaderChanged(leads.Layout.Id, status.Term), stop);
                    }

                    publishedLeader = leads.Layout.Id;
                    publishedTerm = status.Term;
                }

                await Task.Delay(_pollInterval, _time, stop);
            }
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            // Cancelled. DisposeAsync stops the nodes.
        }
    }

    private async Task ThrowIfAnyExitedAsync()
    {
        foreach (var supervisor in _supervisors)
        {
            var process = supervisor.Process;
            if (process.Exited.IsCompleted)
            {
                var reason = ProcessEnd.Describe(await process.Exited, process.ExitMessage);
                throw new UpRejectedException(
                    $"{supervisor.Layout.Id} did not start, {reason} (log: {supervisor.Layout.Log})"
                );
            }
        }
    }

    /// <summary>The node that leads in the highest term: a deposed leader may not know it yet.</summary>
    private static NodeState? Leader(ImmutableArray<NodeState> nodes) =>
        nodes.Where(node => node.Status?.Role == "leader").MaxBy(node => node.Status!.Term);

    private async Task<ImmutableArray<NodeState>> PollAsync(CancellationToken stop) =>
        [.. await Task.WhenAll(_supervisors.Select(supervisor => PollAsync(supervisor, stop)))];

    private async Task<NodeState> PollAsync(NodeSupervisor supervisor, CancellationToken stop)
    {
        var process = supervisor.Process;

        // The supervisor may not have noticed yet that its process has exited.
        var phase =
            process.Exited.IsCompleted && supervisor.Phase is Phase.Running ? Phase.Restarting : supervisor.Phase;
        ClusterStatus? status = null;
        var ready = false;
        if (phase is Phase.Running)
        {
            try
            {
                status = await _client.GetNodeStatusAsync(supervisor.Layout.Http, _responseWithin, stop);
                process.HasResponded = true;
                // A drained node counts as ready whatever its health says, because an operator has drained it on
                // purpose.
                ready =
                    status.Drained
                    || (await _client.GetHealthAsync(supervisor.Layout.Http, _responseWithin, stop)).Ready;
            }
            catch (RaftClusterException)
            {
                // The node is not responding, so its status stays null.
            }
        }

        return new NodeState(
            supervisor.Layout,
            process.Pid,
            phase,
            supervisor.Restarts,
            _time.GetElapsedTime(process.StartedAt),
            status,
            ready,
            process.HasResponded
        );
    }
}
