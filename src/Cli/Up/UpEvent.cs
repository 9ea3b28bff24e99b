using System.Collections.Immutable;
using RaftCluster.Client;

namespace RaftCluster.Cli.Up;

internal abstract record UpEvent
{
    private UpEvent() { }

    /// <summary>A leader serves.</summary>
    internal sealed record Ready(ClusterLayout Layout, string Leader, ImmutableArray<NodeState> Nodes) : UpEvent;

    /// <summary>Another node leads, or the same in another term.</summary>
    internal sealed record LeaderChanged(string Node, long Term) : UpEvent;

    internal sealed record LeaderLost : UpEvent;

    /// <summary>A node's process exited unexpectedly.</summary>
    internal sealed record Exited(string Node, int Pid, int ExitCode, string? ExitMessage) : UpEvent
    {
        internal string Reason => ProcessEnd.Describe(ExitCode, ExitMessage);
    }

    internal sealed record Restarted(string Node, int Pid, int Restarts) : UpEvent;

    /// <summary>A node stays down: starting it again would not help, or is not wanted.</summary>
    internal sealed record GivenUp(string Node, string Reason) : UpEvent;

    internal sealed record Stopping : UpEvent;

    /// <summary>A node did not stop in time and was killed.</summary>
    internal sealed record Killed(string Node) : UpEvent;

    /// <summary>No node runs any more.</summary>
    internal sealed record Stopped : UpEvent;

    /// <summary>The current state of all nodes.</summary>
    internal sealed record Polled(ImmutableArray<NodeState> Nodes) : UpEvent;
}

internal enum Phase
{
    Running,

    /// <summary>It ended and will be started again.</summary>
    Restarting,

    /// <summary>It ended and stays so.</summary>
    Down,
}

/// <summary>One node at one moment.</summary>
/// <param name="Layout">The node's id, addresses and data folder.</param>
/// <param name="Pid">Its process; the last one when it does not run.</param>
/// <param name="Phase">What the process does.</param>
/// <param name="Restarts">How often it was started again.</param>
/// <param name="Uptime">How long the process has run.</param>
/// <param name="Status">The node's status; null if it does not respond.</param>
/// <param name="Ready">Whether it serves.</param>
/// <param name="HasResponded">Whether this process has ever responded. Until then it counts as starting.</param>
internal sealed record NodeState(
    NodeLayout Layout,
    int Pid,
    Phase Phase,
    int Restarts,
    TimeSpan Uptime,
    ClusterStatus? Status,
    bool Ready,
    bool HasResponded
);
