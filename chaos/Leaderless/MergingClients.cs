using RaftCluster.Chaos.Workloads;

namespace RaftCluster.Chaos.Leaderless;

/// <summary>
/// Adds to a merged row that a few clients share, reads it and deletes it. Some additions continue in a partition.
/// </summary>
internal sealed class MergingClient(ClientWorld world, Random chance, string workload, RotatingKey rows)
    : CopyClient(world, chance, workload)
{
    /// <inheritdoc/>
    protected override int MostRest => 100;

    /// <inheritdoc/>
    protected override async Task StepAsync(CancellationToken stop)
    {
        var current = rows.Key;
        var row = current.Replace('/', '-');
        var done = Chance.Next(100) switch
        {
            < 40 => (await GetAsync(row)).Done,
            < 83 => await AddAsync(row),
            < 88 => await AddAsync(row, ToOne),
            _ => await DeleteAsync(row),
        };
        rows.Count(current, done.IsOpen || done.Quorum == ToOne);
    }
}

/// <summary>
/// Lets merged rows expire, and then adds to them again. Nothing from before the expiry may reappear.
/// </summary>
internal sealed class ExpiringClient(ClientWorld world, Random chance, string workload, int number)
    : CopyClient(world, chance, workload)
{
    private const long TtlMs = 1500;

    private readonly Queue<(string Row, long Due)> _expiring = new();
    private int _made;

    /// <inheritdoc/>
    protected override int MostRest => 300;

    /// <inheritdoc/>
    protected override async Task StepAsync(CancellationToken stop)
    {
        if (_expiring.TryPeek(out var next) && next.Due <= Now)
        {
            _expiring.Dequeue();
            await GetAsync(next.Row);
            await AddAsync(next.Row);
            await GetAsync(next.Row);
            return;
        }

        var row = $"{WorkloadName}-expiring-{number}-{++_made}";
        await AddAsync(row);
        var last = await AddAsync(row, ttlMs: TtlMs);
        await GetAsync(row);
        // Some are swept before they are recreated.
        _expiring.Enqueue((row, last.End + (1000 * TtlMs) + MergedCheck.Margin + Chance.Next(3_000_000)));
    }
}
