using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Features.Leaderless;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Storage.Replicas;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Simulation;

/// <summary>The nodes and tables of one run. It restarts nodes that have ended, as a supervisor does.</summary>
internal sealed class SimulatedCluster : IDisposable
{
    /// <summary>Each member is then a witness of every other, and so can tell it that its folder is old.</summary>
    public const int MaxMembers = 5;

    private readonly TemporaryFolder _folder = new();
    private readonly List<SimulatedNode> _nodes = [];
    private int _requests;

    public SimulatedCluster(World world, TimeSpan compareEvery)
    {
        World = world;
        Network = new Network(world);
        Log = new ModelLog(this, world);
        Quorums = new ReadQuorums(this, world);
        Moves = new Moves(this, world);
        Stamps = new Stamps(this, world);
        CompareEvery = compareEvery;
        MaxSkew = world.Chance(0.5) ? TimeSpan.Zero : world.Between(10, 5000);
    }

    public World World { get; }

    public Network Network { get; }

    public ModelLog Log { get; }

    public ReadQuorums Quorums { get; }

    public Moves Moves { get; }

    public Stamps Stamps { get; }

    public TimeSpan CompareEvery { get; }

    /// <summary>How far two clocks differ at most.</summary>
    public TimeSpan MaxSkew { get; }

    public List<SimulatedTable> Tables { get; } = [];

    public List<SimulatedNode> Members => [.. Log.Committed.Configuration.Members.Select(member => this[member.Id])];

    /// <summary>Whether clients and operators hold their requests back.</summary>
    public bool IsQuiet { get; set; } = true;

    /// <summary>The least <c>n</c> that operators choose. With 1, no disk is ever lost.</summary>
    public int MinCopies { get; set; } = 2;

    /// <summary>Whether a disk was lost, and the others are not known to have made up for it.</summary>
    public bool LacksDisk { get; set; }

    /// <summary>Whether the cluster was recovered, and a node may have yet to sort out its replicas.</summary>
    public bool HasFoldersOfFormerHistory { get; set; }

    public SimulatedNode this[string name] => _nodes.Find(node => node.Name == name)!;

    /// <summary>Starts the first members, and waits for a leader.</summary>
    public Task StartAsync(int voters, int learners)
    {
        Log.Commit(
            new ClusterConfiguration([
                .. Enumerable
                    .Range(0, voters + learners)
                    .Select(at => new ConfiguredMember(
                        AddMachine().Member,
                        at < voters ? MemberRole.Voter : MemberRole.Learner,
                        Promotion.Manual
                    )),
            ])
        );
        _nodes.ForEach(node => node.Learn(Log.Committed));
        Beat();
        return World.UntilAsync(() => Log.ReadyLeader is null ? "there is no leader" : null);
    }

    public SimulatedNode AddMachine()
    {
        var name = $"n{_nodes.Count + 1}";
        var data = Directory.CreateDirectory(_folder.Sub(name)).FullName;
        _nodes.Add(new SimulatedNode(name, data, MaxSkew * World.Random.NextDouble()));
        return _nodes[^1];
    }

    /// <summary>Makes a table through a node that leads, or is about to.</summary>
    public async Task CreateAsync(NodeProcess leader, SimulatedTable table)
    {
        List<Operation> operations = [table.Definition()];
        if (table.Copies > 0)
        {
            await leader.Node.Placement.PollMembersAsync(TimeSpan.MaxValue, CancellationToken.None);
            var layout = leader.Node.Placement.FirstLayout(table.Copies, SimulatedTable.PartitionCount, table.Name);
            operations.Add(PlacementRows.Put(table.Name, layout!));
        }

        World.Note($"the table {table} is made");
        Log.Commit(leader.Host, EntryCodec.EncodeTransaction(Transaction.Of([.. operations])));
    }

    /// <summary>Runs a request of a client or an operator, unless the cluster is to be quiet.</summary>
    public async Task RequestAsync(Func<Task> request)
    {
        if (!IsQuiet)
        {
            _requests++;
            await request();
            _requests--;
        }
    }

    /// <summary>The promises hold while one disk is lost at a time, so a second loss is not allowed.</summary>
    public bool TryLoseDisk(string how)
    {
        if (LacksDisk)
        {
            return false;
        }

        World.Note(how);
        LacksDisk = true;
        Tables.ForEach(table => table.NoteLostDisk());
        return true;
    }

    /// <summary>Kills a node, and keeps it down until the caller sets <see cref="SimulatedNode.DownUntil"/>.</summary>
    public async Task TakeDownAsync(SimulatedNode node)
    {
        node.DownUntil = TimeSpan.MaxValue;
        node.Process?.Kill();
        await World.DelayAsync(1, 2);
        node.CloseFiles();
    }

    /// <summary>Ends all faults and requests, and waits until all replicas are equal.</summary>
    /// <param name="forgets">Whether all tombstones must be forgotten too.</param>
    public async Task SettleAsync(bool forgets = false)
    {
        World.Note("all faults end");
        IsQuiet = true;
        Network.Heal();
        foreach (var node in _nodes)
        {
            node.DownUntil = node.LagsUntil = node.DiskLowUntil = TimeSpan.Zero;
            node.Process?.StallsUntil = TimeSpan.Zero;
        }

        await World.UntilAsync(() => _requests > 0 ? "a request has not ended" : null);
        var resuming = Task.CompletedTask;
        await World.UntilAsync(() =>
        {
            if (resuming.IsCompleted && Log.ReadyLeader is { } leader && leader.Node.Tables.Placed.Count > 0)
            {
                resuming = leader.ServeAsync(token => leader.Node.Placement.PauseAsync(isPaused: false, token));
            }

            return FindUnreadyNode()
                ?? Tables
                    .Select(table => FindDifference(table.Name, forgets))
                    .FirstOrDefault(difference => difference is not null);
        });
        World.Note("all replicas are equal");
        LacksDisk = HasFoldersOfFormerHistory = false;
    }

    public void Dispose()
    {
        _nodes.ForEach(node => node.CloseFiles());
        _folder.Dispose();
    }

    private static IReadOnlyList<StoredReplicaRow> RowsOf(SimulatedNode node, long partition) =>
        ReplicaPage.Read(node.Process!.Node.Local.Open(), StorageKeyRange.Of(partition)).Rows;

    private static bool IsTombstone(byte[] record) => Tombstones.IsDead(ReplicaRecord.Read(record), now: long.MaxValue);

    private static string KeyOf(StoredReplicaRow row) =>
        Encoding.UTF8.GetString(row.StorageKey.AsSpan(StorageKeys.PrefixLength));

    private void Beat()
    {
        var members = Members;
        foreach (var node in _nodes)
        {
            if (!members.Contains(node))
            {
                node.Process?.Kill();
            }
            else if (node.Process is null && node.DownUntil <= World.Now && node.Holders.Configuration >= 0)
            {
                World.Note($"{node} starts");
                node.Process = new NodeProcess(this, node);
            }
        }

        Log.Beat();
        World.After(ModelLog.Heartbeat, Beat);
    }

    private string? FindUnreadyNode()
    {
        if (Log.ReadyLeader is null)
        {
            return "there is no leader";
        }

        var unready = Members.Find(node =>
            node.Process is not { Time.IsRunning: true, IsStopping: false } process
            || node.Applied < Log.Length
            || node.RecoversAt is not null
            || process.Node.IncompleteTables > 0
        );
        return unready is null ? null : $"{unready} is not ready";
    }

    private string? FindDifference(string name, bool forgets)
    {
        var leader = Log.Leader!.Node;
        var table = leader.Tables.FindLeaderless(name)!;
        var report = Partitions.IsPlaced(table) ? leader.Placement.Report(table) : null;
        if (report is { IsSettled: false })
        {
            return $"{name} still moves: {report.Moving} partitions do, and {report.Waiting} wait";
        }

        foreach (var (number, partition) in Partitions.Of(table).Index())
        {
            var disks = report?.Layout.Partitions[number].Owners;
            if (disks?.Any(disk => this[disk.Node].Process?.Node.Local.Open().Origin != disk.Id) == true)
            {
                return $"partition {number} of {name} names a disk that is gone";
            }

            var holders = disks?.Select(disk => this[disk.Node]).ToList() ?? [.. Log.Voters];
            if (FindDifference(table, partition, holders, forgets) is { } difference)
            {
                return difference;
            }
        }

        return null;
    }

    /// <summary>A learner may keep rows of a table of all voters, but none that the voters lack.</summary>
    private string? FindDifference(Table table, long partition, List<SimulatedNode> holders, bool forgets)
    {
        var copies = holders.ToDictionary(holder => holder, holder => holder.Process!.Node.Local.Open());
        foreach (var node in Members)
        {
            foreach (var row in RowsOf(node, partition))
            {
                if (Partitions.IsPlaced(table) && !holders.Contains(node))
                {
                    return $"{node} keeps the stray {table.Name}/{KeyOf(row)}";
                }

                if (holders.Find(holder => Lacks(copies[holder].Find(row.StorageKey), row.Record)) is { } behind)
                {
                    return $"{behind} lacks what {node} has of {table.Name}/{KeyOf(row)}";
                }

                if (forgets && holders.Contains(node) && IsTombstone(row.Record))
                {
                    return $"{node} keeps the tombstone of {table.Name}/{KeyOf(row)}";
                }
            }
        }

        return null;

        static bool Lacks(ReadOnlyMemory<byte> kept, byte[] record) =>
            !ReplicaRecord.Merge(kept, record).Span.SequenceEqual(kept.Span);
    }
}
