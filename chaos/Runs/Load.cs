using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Indexes;
using RaftCluster.Chaos.Leaderless;
using RaftCluster.Chaos.Replicas;
using RaftCluster.Chaos.Workloads;

namespace RaftCluster.Chaos.Runs;

/// <summary>Creates, starts and stops all clients of a run.</summary>
internal sealed class Load : IDisposable
{
    private const int RegisterOperations = 400;
    private const int SessionOperations = 600;
    private const int Appends = 60;
    private const int TableOperations = 500;
    private const int CopiedOperations = 300;
    private const int QuorumOperations = 20;

    private readonly List<Client> _clients = [];
    private readonly CancellationTokenSource _end = new();
    private readonly CancellationTokenSource _feedEnd = new();
    private readonly BankClient _teller;
    private readonly ClientWorld _world;
    private Task _clientsAtWork = Task.CompletedTask;
    private Task _feedsAtWork = Task.CompletedTask;

    /// <param name="world">What they share.</param>
    /// <param name="times">The multiplier for the number of clients.</param>
    /// <param name="chance">The source of their random choices.</param>
    public Load(ClientWorld world, int times, Random chance)
    {
        Random Next() => new(chance.Next());
        for (var group = 0; group < times; group++)
        {
            RotatingKey[] registers =
            [
                new($"register/{group}a", RegisterOperations),
                new($"register/{group}b", RegisterOperations),
            ];
            var (sessions, list) = (
                new RotatingKey($"session/{group}", SessionOperations),
                new RotatingKey($"list/{group}", Appends)
            );
            _clients.AddRange(Enumerable.Range(0, 6).Select(_ => new RegisterClient(world, Next(), registers)));
            _clients.AddRange(
                Enumerable.Range(0, 4).Select(at => new SessionClient(world, Next(), sessions, (4 * group) + at + 1))
            );
            _clients.AddRange(Enumerable.Range(0, 3).Select(_ => new AppendClient(world, Next(), list)));
            _clients.AddRange(Enumerable.Range(0, 2).Select(_ => new CounterClient(world, Next(), $"counter/{group}")));
            _clients.AddRange(Enumerable.Range(0, 2).Select(_ => new BankClient(world, Next())));
            _clients.AddRange(
                Enumerable.Range(0, 2).Select(at => new LedgerClient(world, Next(), (2 * group) + at + 1))
            );
            var table = new RotatingKey($"table.{group}", TableOperations);
            _clients.AddRange(TableClient.Columns.Select(column => new TableClient(world, Next(), table, column)));
            var copied = new RotatingKey($"copied.{group}", CopiedOperations);
            _clients.AddRange(Enumerable.Range(0, 3).Select(_ => new CopiedRowClient(world, Next(), copied)));
            RotatingKey Rows(string workload) => new($"{workload}.{group}", QuorumOperations);
            var everywhere = Rows(Workload.AllOne);
            _clients.AddRange(
                Enumerable
                    .Range(0, 2)
                    .Select(_ => new QuorumClient(world, Next(), Workload.AllOne, everywhere, "r=1", "w=all"))
            );
            _clients.Add(
                new QuorumClient(
                    world,
                    Next(),
                    Workload.OneAll,
                    Rows(Workload.OneAll),
                    CopyClient.FromAll,
                    CopyClient.ToOne
                )
            );
            _clients.Add(
                new QuorumClient(
                    world,
                    Next(),
                    Workload.OneOne,
                    Rows(Workload.OneOne),
                    "r=1",
                    CopyClient.ToOne,
                    CopyClient.ToOne,
                    "sloppy=true"
                )
            );
            _clients.Add(new VersionsClient(world, Next()));
            _clients.Add(new DeletingClient(world, Next(), group));
            foreach (var name in world.LeaderlessTables.Intersect([Workload.Merged, Workload.Sharded]))
            {
                var merged = Rows(name);
                _clients.AddRange(Enumerable.Range(0, 2).Select(_ => new MergingClient(world, Next(), name, merged)));
                _clients.Add(new ExpiringClient(world, Next(), name, group));
            }

            var dialogue = new Dialogue(group);
            _clients.Add(new SpeakingClient(world, Next(), dialogue));
            _clients.Add(new ListeningClient(world, Next(), dialogue));
            _clients.Add(new LeaseClient(world, Next(), group + 1));
        }

        _clients.AddRange(Enumerable.Range(1, 3).Select(number => new LockClient(world, Next(), number)));
        if (world.IsPlaced)
        {
            _clients.Add(new WeightClient(world, Next()));
        }

        _world = world;
        Feeds = [new FeedConsumer(world, Next()), new FeedConsumer(world, Next())];
        if (world.UsesIndexes)
        {
            _clients.AddRange(Enumerable.Range(0, 3).Select(_ => new IndexWriter(world, Next())));
            _clients.AddRange([new IndexReader(world, Next()), new IndexRebuilder(world, Next())]);
        }

        if (world.Replicas.Count > 0)
        {
            var rows = new RotatingKey("session/replicas", SessionOperations);
            for (var at = 1; at <= 3; at++)
            {
                _clients.Add(new SessionClient(world, Next(), rows, (4 * times) + at) { UsesReplicas = true });
                _clients.Add(new ReplicaReader(world, Next(), rows) { UsesReplicas = true });
            }

            _clients.Add(new UnkeyedClient(world, Next(), puts: false) { UsesReplicas = true });
        }

        _clients.AddRange(Enumerable.Range(0, 2).Select(at => new UnkeyedClient(world, Next(), puts: at == 0)));
        Counters = times;
        _teller = _clients.OfType<BankClient>().First();
    }

    /// <summary>The consumers of the feed.</summary>
    public IReadOnlyList<FeedConsumer> Feeds { get; }

    /// <summary>How many counters there are.</summary>
    public int Counters { get; }

    /// <summary>Whether clients use indexes. They are left out at the beginning if the nodes have none.</summary>
    public bool HasIndexes => _clients.OfType<IndexClient>().Any();

    /// <summary>Defines the table, opens the accounts, and starts all clients.</summary>
    public async Task BeginAsync()
    {
        await TableClient.DefineAsync(_world);
        if (!await CopyClient.DefineAsync(_world))
        {
            _clients.RemoveAll(client => client is CopyClient);
        }

        if (HasIndexes && !await IndexedTable.DefineAsync(_world))
        {
            _clients.RemoveAll(client => client is IndexClient);
        }

        await _teller.OpenAsync();
        _clientsAtWork = Task.WhenAll(_clients.Select(client => Task.Run(() => client.RunAsync(_end.Token))));
        _feedsAtWork = Task.WhenAll(Feeds.Select(feed => Task.Run(() => feed.RunAsync(_feedEnd.Token))));
    }

    /// <summary>Stops all clients but the feed consumers, after their current operations.</summary>
    public async Task EndAsync()
    {
        await _end.CancelAsync();
        await _clientsAtWork;
    }

    /// <summary>Stops the feed consumers too.</summary>
    public async Task EndFeedsAsync()
    {
        await _feedEnd.CancelAsync();
        await _feedsAtWork;
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _clients.ForEach(client => client.Dispose());
        foreach (var feed in Feeds)
        {
            feed.Dispose();
        }

        _end.Dispose();
        _feedEnd.Dispose();
    }
}
