using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Consensus.Log;
using RaftCluster.Tests.Consensus.Log.Simulation;

namespace RaftCluster.Tests.Consensus.Simulation;

/// <summary>The real log, vote and lists of members on a disk in memory. There are no rows.</summary>
internal sealed class SimulatedStorage : ICoreStorage, IAsyncDisposable
{
    /// <param name="disk">The disk, empty or used.</param>
    /// <param name="members">The members that the node is started with.</param>
    /// <param name="stop">Told why the node ends.</param>
    /// <param name="segmentBytes">As for <see cref="SimulatedLog.Open"/>.</param>
    public SimulatedStorage(
        SimulatedDisk disk,
        ConfigurationAt members,
        Action<int, string> stop,
        int? segmentBytes = null
    )
    {
        Disk = disk;
        Votes = VoteStore.Open(SimulatedLog.Folder, stop, disk);
        Log = SimulatedLog.Open(disk, stop: stop, segmentBytes: segmentBytes);
        disk.CreateFolder("/members");
        Configurations = ConfigurationStore.Open(disk, "/members", stop);
        Configurations.Initialize(members);
    }

    public SimulatedDisk Disk { get; }

    public IRaftLog Log { get; }

    public IVoteStore Votes { get; }

    public ConfigurationStore Configurations { get; }

    public AppliedPosition Applied => default;

    public bool IsNew { get; set; }

    public string? RebuildReason { get; set; }

    public LogMark? LostLogEnd { get; set; }

    public bool IsDrained { get; set; }

    /// <summary>Whether the node has all that it ever acknowledged.</summary>
    public bool IsWhole => !IsNew && RebuildReason is null;

    public void EndRebuild() => (IsNew, RebuildReason) = (false, null);

    public async ValueTask DisposeAsync()
    {
        await Log.DisposeAsync();
        Votes.Dispose();
    }
}
