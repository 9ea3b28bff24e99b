using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Leases;

/// <summary>
/// Ends the leases of lock requests whose clients have gone. Each end rewrites the lock's row with all its waiters, so
/// one proposal is under way at a time, and the leases that come meanwhile share the next one.
/// </summary>
/// <param name="consensus">The port to agreement.</param>
/// <param name="time">The clock.</param>
internal sealed class AbandonedLeases(IProposer consensus, TimeProvider time)
{
    private const int MostAtOnce = 1000;

    private static readonly TimeSpan _timeLimit = TimeSpan.FromSeconds(5);

    private readonly Lock _gate = new();
    private List<long> _next = [];
    private Task _last = Task.CompletedTask;

    /// <summary>Ends when their proposal has. A lease that it could not end runs out.</summary>
    public Task EndAsync(IEnumerable<long> leases)
    {
        lock (_gate)
        {
            var isFirst = _next.Count == 0;
            _next.AddRange(leases);
            if (isFirst)
            {
                var earlier = _last;
                var batch = _next;
                _last = BackgroundTasks.RunJobAsync(
                    "end of abandoned leases", () => ProposeAfterAsync(earlier, batch), () => Close(batch));
            }

            return _last;
        }
    }

    private async Task ProposeAfterAsync(Task earlier, List<long> leases)
    {
        await earlier.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
        Close(leases);
        using var expiry = new CancellationTokenSource(_timeLimit, time);
        foreach (var some in leases.Chunk(MostAtOnce))
        {
            var end = EntryCodec.EncodeTransaction(Transaction.Of(new Operation.EndLeases([.. some], Term: 0)));
            await consensus.ProposeAsync(end, Durability.Quorum, expiry.Token).ConfigureAwait(false);
        }
    }

    /// <summary>Later leases begin a new batch, also after the job of this one has failed.</summary>
    private void Close(List<long> batch)
    {
        lock (_gate)
        {
            if (_next == batch)
            {
                _next = [];
            }
        }
    }
}
