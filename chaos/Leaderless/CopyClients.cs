using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Workloads;

namespace RaftCluster.Chaos.Leaderless;

/// <summary>Reads, writes and deletes a row that a few clients share, with majorities.</summary>
internal sealed class CopiedRowClient(ClientWorld world, Random chance, RotatingKey rows)
    : CopyClient(world, chance, Workload.Copied)
{
    /// <inheritdoc/>
    protected override async Task StepAsync(CancellationToken stop)
    {
        var current = rows.Key;
        var row = current.Replace('/', '-');
        var done = Chance.Next(100) switch
        {
            < 55 => (await GetAsync(row)).Done,
            < 95 => await PutAsync(row),
            _ => await DeleteAsync(row),
        };
        rows.Count(current, done.IsOpen);
    }
}

/// <summary>
/// Reads and writes a row with quorums other than majorities: a fixed one for reads, and one of several for writes.
/// </summary>
internal sealed class QuorumClient(
    ClientWorld world,
    Random chance,
    string workload,
    RotatingKey rows,
    string read,
    params string[] writes
) : CopyClient(world, chance, workload)
{
    /// <inheritdoc/>
    protected override int MostRest => 100;

    /// <inheritdoc/>
    protected override async Task StepAsync(CancellationToken stop)
    {
        var current = rows.Key;
        var row = current.Replace('/', '-');
        var done =
            Chance.Next(2) == 0
                ? (await GetAsync(row, read)).Done
                : await PutAsync(row, writes[Chance.Next(writes.Length)]);
        rows.Count(current, done.IsOpen);
    }
}

/// <summary>
/// Adds versions to rows whose conflicts are recorded, and replaces or deletes those that it has read.
/// </summary>
internal sealed class VersionsClient(ClientWorld world, Random chance) : CopyClient(world, chance, Workload.Recorded)
{
    /// <summary>So many rows that a version stays unread for the time of a fault.</summary>
    private const int Rows = 100;

    /// <inheritdoc/>
    protected override async Task StepAsync(CancellationToken stop)
    {
        var (row, quorum) = ($"recorded-{Chance.Next(Rows)}", Chance.Next(2) == 0 ? ToOne : "w=majority&sloppy=true");
        if (Chance.Next(3) > 0)
        {
            await PutAsync(row, quorum);
        }
        else if (await GetAsync(row, Chance.Next(2) == 0 ? "r=1" : "r=majority&sloppy=true") is (var read, { } context))
        {
            await (
                Chance.Next(8) == 0
                    ? DeleteAsync(row, read.Result, context)
                    : PutAsync(row, quorum, read.Result, context)
            );
        }
    }
}

/// <summary>Writes each row once, deletes it within seconds, and checks later whether it has come back.</summary>
internal sealed class DeletingClient(ClientWorld world, Random chance, int number)
    : CopyClient(world, chance, Workload.Deleted)
{
    private const int LongestLife = 3_000_000;

    private readonly PriorityQueue<string, long> _living = new();
    private int _made;

    /// <inheritdoc/>
    protected override async Task StepAsync(CancellationToken stop)
    {
        if (_living.TryPeek(out _, out var due) && due <= Now)
        {
            await DeleteAsync(_living.Dequeue());
        }
        else if (Chance.Next(3) == 0)
        {
            await GetAsync($"deleted-{number}-{Math.Max(0, _made - Chance.Next(100))}");
        }
        else
        {
            _living.Enqueue((await PutAsync($"deleted-{number}-{++_made}")).Key, Now + Chance.Next(LongestLife));
        }
    }
}

/// <summary>
/// A client that belongs to a fault, and queries one node at the critical moment. The regular clients may all be
/// blocked then.
/// </summary>
internal sealed class Witness : CopyClient
{
    /// <summary>Makes one with a row of its own.</summary>
    public Witness(ClientWorld world, string workload, NodeProcess node)
        : base(world, new Random(1), workload) =>
        (Only, Row) = (world.Nodes.ToList().IndexOf(node), $"{workload}-witness-{Process}");

    /// <summary>Its row.</summary>
    public string Row { get; init; }

    /// <summary>Writes its row.</summary>
    public Task WriteAsync(string quorum) => PutAsync(Row, quorum);

    /// <summary>Reads its row.</summary>
    public async Task<Operation> ReadAsync(string quorum) => (await GetAsync(Row, quorum)).Done;

    /// <summary>Deletes its row.</summary>
    /// <returns>Whether that was acknowledged.</returns>
    public async Task<bool> DeleteAsync() => (await DeleteAsync(Row)).Outcome == Outcome.Ok;

    /// <inheritdoc/>
    protected override int MostRest => 1;

    /// <inheritdoc/>
    protected override Task StepAsync(CancellationToken stop) => PutAsync(Row);
}
