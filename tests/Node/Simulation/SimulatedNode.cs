using RaftCluster.Node.Consensus;
using RaftCluster.Node.Features.Leaderless;
using RaftCluster.StateMachine.Storage;
using RaftCluster.StateMachine.Storage.Replicas;

namespace RaftCluster.Tests.Simulation;

/// <summary>A machine with its data folder: all of a node that outlives its process.</summary>
internal sealed class SimulatedNode(string name, string data, TimeSpan skew)
{
    private ReplicaStore? _replicaStore;
    private ReplicaLog? _replicaLog;

    public string Name => name;

    public string Data => data;

    public string CopyFolder => Path.Combine(data, LocalReplica.FolderName);

    /// <summary>How far its clock is ahead.</summary>
    public TimeSpan Skew => skew;

    public Member Member { get; } = new(name, new Uri($"http://{name}.invalid"), new PeerAddress($"{name}.invalid", 1));

    /// <summary>The rows that the log has brought: definitions and layouts.</summary>
    public DefinitionStore Store { get; private set; } = new();

    /// <summary>How many entries of the log it has applied.</summary>
    public int Applied { get; set; }

    /// <summary>The newest configuration that it knows as committed.</summary>
    public ReplicaNodes Holders { get; private set; } = new(-1, [], -1);

    /// <summary>Null while it is down.</summary>
    public NodeProcess? Process { get; set; }

    /// <summary>The replica of its process; null while it is down, or has not opened one.</summary>
    public LocalReplica? RunningReplica =>
        Process is { Time.HasEnded: false, IsStopping: false } process ? process.Node.Local.Current : null;

    /// <summary>Its process starts again at this time, if it has ended.</summary>
    public TimeSpan DownUntil { get; set; }

    public TimeSpan LagsUntil { get; set; }

    public TimeSpan DiskLowUntil { get; set; }

    /// <summary>It began with an empty folder, and has no vote before this time; null when it has caught up.</summary>
    public TimeSpan? RecoversAt { get; set; }

    /// <summary>A copy of its folder from an earlier time; null for none.</summary>
    public string? SavedFolder { get; set; }

    /// <summary>Whether it was ever started on an old folder, so that it may warn of that or end.</summary>
    public bool WasSetBack { get; set; }

    public void Learn(ConfigurationAt committed)
    {
        if (committed.Index > Holders.Configuration)
        {
            var members = committed.Configuration.Members.ToLookup(member => member.IsVoter, member => member.Id);
            string[] voters = [.. members[true]];
            Holders = new ReplicaNodes(committed.Index, [.. voters], Array.IndexOf(voters, name))
            {
                Learners = [.. members[false]],
            };
        }
    }

    /// <summary>Its files stay open through a crash, because opening RocksDB would take most of a run's time.</summary>
    public ReplicaStore OpenStore(string folder, RowStoreOptions options) =>
        _replicaStore ??= ReplicaStore.Open(folder, options);

    public ReplicaLog OpenLog(string folder) => _replicaLog ??= new ReplicaLog(folder);

    /// <summary>A row's record in the open store; empty for none.</summary>
    public ReadOnlyMemory<byte> FindRecord(byte[] storageKey) => _replicaStore!.Find(storageKey);

    /// <summary>Closes the replica's files, so that their folder can be copied, moved or opened anew.</summary>
    public void CloseFiles()
    {
        _replicaStore?.Dispose();
        _replicaLog?.Save();
        (_replicaStore, _replicaLog) = (null, null);
    }

    /// <summary>Empties the data folder of a node that is down.</summary>
    /// <param name="keepsCopy">Whether the folder of the replicas is moved into the new one.</param>
    public void Empty(bool keepsCopy)
    {
        foreach (var folder in Directory.GetDirectories(data).Where(folder => !keepsCopy || folder != CopyFolder))
        {
            Directory.Delete(folder, recursive: true);
        }

        Array.ForEach(Directory.GetFiles(data), File.Delete);
        Store = new DefinitionStore();
        Applied = 0;
        Holders = new ReplicaNodes(-1, [], -1);
    }

    public override string ToString() => name;
}
