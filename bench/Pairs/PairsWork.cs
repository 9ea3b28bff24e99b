using RaftCluster.Bench.Cost;
using RaftCluster.Bench.Load;
using RaftCluster.Bench.Servers;
using RaftCluster.Bench.Wire;

namespace RaftCluster.Bench.Pairs;

/// <summary>Gives a cluster its turn with a number. A turn lasts a few tenths of a second.</summary>
internal delegate Task Turn(int number);

/// <summary>One kind of work that two builds are compared by.</summary>
/// <param name="name">Its name on the command line.</param>
internal abstract class PairsWork(string name)
{
    private const string EtcdPrefix = "etcd-";
    private const string IdleName = "idle";

    /// <summary>All names, as they are listed to people.</summary>
    public static string Names { get; } =
        string.Join(", ", [WorkNames.All, .. CostRow.All.Select(row => EtcdPrefix + row.Name), IdleName]);

    /// <summary>Reads a name.</summary>
    /// <exception cref="FormatException">There is no such work.</exception>
    public static PairsWork Parse(string name) =>
        name switch
        {
            _ when !Names.Split(", ").Contains(name) => throw new FormatException(
                $"no work is called '{name}': {Names}"
            ),
            IdleName => new Idle(),
            _ when name.StartsWith(EtcdPrefix, StringComparison.Ordinal) => new EtcdRequests(
                CostRow.Parse(name[EtcdPrefix.Length..])
            ),
            _ => new HttpRequests(WorkNames.Parse(name)),
        };

    /// <summary>Writes the rows of a new cluster.</summary>
    /// <returns>What gives that cluster its turns.</returns>
    public abstract Task<Turn> PrepareAsync(RaftServers cluster, int keys, CancellationToken stop);

    /// <summary>What the costs of some turns are divided by: their requests, or the seconds of idleness.</summary>
    public abstract double UnitsOf(int turns, TimeSpan took);

    /// <summary>Returns its name.</summary>
    public override string ToString() => name;

    private sealed class HttpRequests(Work work) : PairsWork(work.Name())
    {
        private const int Clients = 64;

        private int Each => work == Work.Transaction ? 3 : 48;

        public override async Task<Turn> PrepareAsync(RaftServers cluster, int keys, CancellationToken stop)
        {
            var load = new ClientLoad(Dialects.Raft, new Rows(keys, keySize: 32, valueSize: 256));
            load.Fill(await cluster.NodeAsync(Via.Leader, stop));
            return async number => load.Send(await cluster.NodeAsync(Via.Leader, stop), work, Clients, Each, number);
        }

        public override double UnitsOf(int turns, TimeSpan took) => turns * Clients * Each;
    }

    private sealed class EtcdRequests(CostRow row) : PairsWork(EtcdPrefix + row.Name)
    {
        private int Requests => row.Clients == 1 ? 300 : row.Clients * 16;

        public override async Task<Turn> PrepareAsync(RaftServers cluster, int keys, CancellationToken stop)
        {
            var transactions = keys / CostClient.Batch;
            var side = new CostSide(cluster, transactions * CostClient.Batch);
            await side.SendAsync(CostRow.Fill, transactions, stop);
            return _ => side.SendAsync(row, Requests, stop);
        }

        public override double UnitsOf(int turns, TimeSpan took) => turns * Requests;
    }

    private sealed class Idle() : PairsWork(IdleName)
    {
        private static readonly TimeSpan _turn = TimeSpan.FromMilliseconds(500);

        public override async Task<Turn> PrepareAsync(RaftServers cluster, int keys, CancellationToken stop)
        {
            _ = await new HttpRequests(Work.Put).PrepareAsync(cluster, keys, stop);
            return _ => Task.Delay(_turn, stop);
        }

        public override double UnitsOf(int turns, TimeSpan took) => took.TotalSeconds;
    }
}
