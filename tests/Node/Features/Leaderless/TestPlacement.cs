using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Features.Leaderless;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Node.Features.Leaderless;

/// <summary>Nodes with the placed table <c>carts</c>, and a log that the first of them leads.</summary>
internal sealed class TestPlacement : IPlacementLog, IAsyncDisposable
{
    public const int PartitionCount = 8;

    private readonly TemporaryFolder _folder = new();
    private readonly List<TestHolder> _nodes = [];
    private readonly IDisposable _runningClock = TestClock.Current.Run();
    private readonly Lock _gate = new();
    private readonly string _conflicts;

    private TestPlacement(string conflicts) => _conflicts = conflicts;

    public bool IsLeader { get; set; } = true;

    /// <summary>Nodes that apply nothing any more.</summary>
    public IReadOnlyList<TestHolder> Lagging { get; set; } = [];

    public IReadOnlyList<TestHolder> Members { get; private set; } = [];

    public PlacementReport Report => this[1].Node.Placement.Report(this[1].Table)!;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public TestHolder this[int node] => _nodes[node - 1];

    /// <summary>Starts nodes n1, n2 and so on, of which the first are members.</summary>
    public static async Task<TestPlacement> StartAsync(int nodes, int members, int n = 3, string conflicts = "newest")
    {
        var cluster = new TestPlacement(conflicts);
        for (var at = 1; at <= nodes; at++)
        {
            cluster._nodes.Add(
                new TestHolder(cluster._folder.Sub($"n{at}"), $"n{at}", cluster._nodes, 1, at == 1 ? cluster : null)
            );
        }

        cluster.SetMembers([.. Enumerable.Range(1, members)]);
        var placement = cluster[1].Node.Placement;
        TableLayout? layout = null;
        await Eventually.HoldsAsync(
            "all members answer",
            async () =>
            {
                await placement.PollMembersAsync(TimeSpan.MaxValue, Cancellation);
                layout = placement.FirstLayout(n, PartitionCount, "carts");
                return layout?.Partitions.SelectMany(one => one.Owners).Distinct().Count(disk => disk.Id != 0)
                    == members;
            }
        );
        cluster.Apply(
            EntryCodec.EncodeTransaction(Transaction.Of(cluster.Definition(n), PlacementRows.Put("carts", layout!)))
        );
        await cluster.SettleAsync();
        return cluster;
    }

    public ValueTask<Proposal> ProposeAsync(ReadOnlyMemory<byte> transaction, CancellationToken cancellation) =>
        new(new Proposal.Done(Apply(transaction.ToArray()), 0, 1));

    /// <summary>Creates more tables with n = 3, named t0, t1 and so on.</summary>
    public void AddTables(int count)
    {
        foreach (var name in Enumerable.Range(0, count).Select(at => $"t{at}"))
        {
            // The first table's owners will do, and don't depend on who has just responded.
            var layout = TableLayout.First(epoch: 1, Report.Layout.Partitions.Select(one => one.Owners));
            Apply(
                EntryCodec.EncodeTransaction(Transaction.Of(Definition(n: 3, name), PlacementRows.Put(name, layout)))
            );
        }
    }

    public void SetCopies(int n) => Apply(EntryCodec.EncodeTransaction(Transaction.Of(Definition(n))));

    /// <summary>Removes a member's zone and weight from the settings.</summary>
    public void Forget(string node)
    {
        var settings = this[1].Node.Placement.Settings.With(node, new MemberPlacement());
        var put = new Operation.Put(
            SystemTables.Placement,
            "$members"u8.ToArray(),
            settings.Encode(),
            SystemTables.ContentType
        );
        Apply(EntryCodec.EncodeTransaction(Transaction.Of(put)));
    }

    /// <summary>Commits a configuration in which the first member is the only voter.</summary>
    public void SetMembers(params int[] members)
    {
        var index = _nodes.Max(node => node.Current.Configuration) + 1;
        foreach (var (at, node) in _nodes.Index())
        {
            node.Current = new ReplicaNodes(index, [$"n{members[0]}"], at + 1 == members[0] ? 0 : -1)
            {
                Learners = [.. members.Skip(1).Select(member => $"n{member}")],
            };
        }

        Members = [.. members.Select(member => this[member])];
    }

    public TestHolder[] HoldersOf(string key) =>
        [
            .. this[1]
                .Node.Placement.Locate(this[1].Table, Encoding.UTF8.GetBytes(key))!
                .Value.Layout.Owners.Select(disk => this[disk.Node[1] - '0']),
        ];

    /// <summary>A key that some nodes do not hold.</summary>
    public string KeyApartFrom(params int[] nodes) =>
        Enumerable
            .Range(0, 1000)
            .Select(at => $"k{at}")
            .First(key => !HoldersOf(key).Intersect(nodes.Select(node => this[node])).Any());

    /// <summary>The members whose disks have a record of a key.</summary>
    public TestHolder[] Having(string key) =>
        [
            .. Members.Where(node =>
                !node
                    .Node.Local.Open()
                    .Find(Partitions.StorageKeyOf(this[1].Table, Encoding.UTF8.GetBytes(key)))
                    .IsEmpty
            ),
        ];

    /// <summary>Waits until the leader knows every disk, nothing moves, and no member has strays.</summary>
    public Task SettleAsync() =>
        Eventually.HoldsAsync(
            "the table is at rest",
            async () =>
                Members.All(node =>
                    node.IsAway || Report.Members.Any(share => share.Member.Disk.Id == node.Node.Local.Open().Origin)
                )
                && Report.IsSettled
                && (await this[1].StatesAsync()).All(state => state is null or { HintedRows: 0 })
        );

    /// <summary>Has the first nodes be the members, and some of them give all their partitions away at once.</summary>
    public async Task BeginMovesAsync(int members, int[] from, int? n = null)
    {
        var (placement, before) = (this[1].Node.Placement, Report.Layout.Version);
        await placement.PauseAsync(true, Cancellation);
        if (members != Members.Count)
        {
            SetMembers([.. Enumerable.Range(1, members)]);
        }

        if (n is { } copies)
        {
            SetCopies(copies);
        }

        await Eventually.HoldsAsync(
            "the leader knows all disks",
            () => Report.Members.Count(share => share.Member.Disk.Id != 0) == members
        );
        foreach (var node in from)
        {
            await placement.SetAsync($"n{node}", zone: null, weight: 0, Cancellation);
        }

        await placement.PauseAsync(false, Cancellation);
        await Eventually.HoldsAsync("the moves begin", () => Report.Layout.Version > before);
    }

    /// <summary>Waits until nothing moves. The former holders may still have their rows.</summary>
    public Task EndMovesAsync() => Eventually.HoldsAsync("nothing moves", () => Report.IsSettled);

    /// <summary>Waits, as the leader, until a living member may be removed.</summary>
    public Task DrainAsync(string node) =>
        Eventually.HoldsAsync(
            $"{node} has no rows",
            async () => await this[1].Node.PrepareLeavingAsync(node, isAlive: true, Cancellation) is null
        );

    public async Task SweepAsync(int times)
    {
        foreach (var node in Enumerable.Repeat(Members, times).SelectMany(nodes => nodes))
        {
            await node.Node.Sweep.RunAsync(Cancellation);
        }
    }

    /// <summary>Sweeps until no member has a record of a deleted key.</summary>
    public Task ForgetAsync(string key) =>
        this[1].SweepUntilAsync(() => SweepAsync(1), () => Task.FromResult(Having(key).Length == 0));

    /// <summary>Lists all keys through a node.</summary>
    public static async Task<List<string>> ListAsync(TestHolder node, KeyRange? range = null, bool descending = false)
    {
        var keys = new List<string>();
        for (KeyRange? left = range ?? KeyRange.All; left is { } rest; )
        {
            var (page, refusal) = await node.Node.Pages.ReadAsync(node.Table, rest, descending, default, Cancellation);
            Assert.Null(refusal);
            keys.AddRange(page!.Rows.Select(row => Encoding.UTF8.GetString(row.Key)));
            left = page.Rest;
        }

        return keys;
    }

    /// <summary>Puts a record on one disk, as a request that was cut off may.</summary>
    public Task PlantAsync(TestHolder node, string key, ReadOnlyMemory<byte> record) =>
        node
            .Node.Local.Open()
            .ApplyAsync([
                new ReplicaWrite(
                    Partitions.StorageKeyOf(this[1].Table, Encoding.UTF8.GetBytes(key)),
                    kept => ReplicaRecord.Merge(kept, record)
                ),
            ]);

    public async ValueTask DisposeAsync()
    {
        foreach (var node in _nodes)
        {
            await node.StopAsync();
        }

        _nodes.ForEach(node => node.Store.Dispose());
        _runningClock.Dispose();
        _folder.Dispose();
    }

    private Operation.Put Definition(int n, string name = "carts") =>
        new(
            SystemTables.Tables,
            Encoding.UTF8.GetBytes(name),
            Encoding.UTF8.GetBytes(
                $$"""{"leaderless":{"partitions":{{PartitionCount}},"n":{{n}} },"""
                    + $"\"key\":\"given\",\"conflicts\":\"{_conflicts}\"}}"
            ),
            SystemTables.ContentType
        );

    private Outcome Apply(byte[] transaction)
    {
        lock (_gate)
        {
            return _nodes.Except(Lagging).Reverse().Select(node => node.Apply(transaction)).ToList()[^1];
        }
    }
}
