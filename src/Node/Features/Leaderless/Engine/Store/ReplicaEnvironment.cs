using RaftCluster.Node.Consensus.Log;
using RaftCluster.StateMachine.Storage;
using RaftCluster.StateMachine.Storage.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// The environment of a replica: its writer thread, log, store, clock and random ids. A simulation replaces them, so
/// that the same seed gives the same run.
/// </summary>
internal sealed record ReplicaEnvironment
{
    public static ReplicaEnvironment Real { get; } = new();

    /// <summary>
    /// Generates random ids, such as those of disks, jobs and runs. Each opening of a replica's folder is a run.
    /// </summary>
    public Random Random { get; init; } = Random.Shared;

    /// <summary>The machine's own clock. A run's id starts with its time, so that later runs have higher ids.</summary>
    public TimeProvider Clock { get; init; } = TimeProvider.System;

    /// <summary>Opens a replica's log in a folder; null for a <see cref="SegmentedLog"/>.</summary>
    public Func<string, IRaftLog>? OpenLog { get; init; }

    /// <summary>Opens a replica's store in a folder.</summary>
    public Func<string, RowStoreOptions, ReplicaStore> OpenStore { get; init; } = ReplicaStore.Open;

    /// <summary>Runs a batch of a replica's writes later; null gives each replica a thread for them.</summary>
    public Action<Action>? ScheduleWrites { get; init; }

    /// <summary>Generates a random id, which is never 0.</summary>
    public long NextId() => Random.NextInt64(1, long.MaxValue);
}
