using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Core.Leases;

/// <summary>
/// Ends the leases of lock requests whose clients have gone. Each end rewrites the lock's row with all its waiters, so
/// one proposal is in flight at a time, and the leases that arrive meanwhile share the next one. Each holder and waiter
/// of a lock has a lease, and ending that lease removes it from the lock. <see cref="LockVisits"/> calls this.
/// </summary>
internal sealed class AbandonedLeases(IProposer consensus, TimeProvider time)
{
    private const int MaxPerTransaction = 1000;

    private static readonly TimeSpan _timeLimit = TimeSpan.FromSeconds(5);

    private readonly Lock _gate = new();

    // The batch that is still open for more leases, and the job that proposes the newest batch.
    private List<long> _next = [];
    private Task _last = Task.CompletedTask;

    /// <summary>
    /// Ends leases, and completes when their proposal has. A lease that could not be ended expires later.
    /// </summary>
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
                    "end of abandoned leases",
                    () => ProposeAfterAsync(earlier, batch),
                    () => Close(batch)
                );
            }

            return _last;
        }
    }

    private async Task ProposeAfterAsync(Task earlier, List<long> leases)
    {
        // Leases join this batch until the earlier proposal has ended. Always yield, because this method starts under
        // the caller's lock.
        await earlier.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
        Close(leases);
        using var expiry = new CancellationTokenSource(_timeLimit, time);
        foreach (var some in leases.Chunk(MaxPerTransaction))
        {
            // The term 0 makes this a revocation, which applies in any Raft term. An expiry names its leader's term.
            var end = EntryCodec.EncodeTransaction(Transaction.Of(new Operation.EndLeases([.. some], Term: 0)));
            await consensus.ProposeAsync(end, Durability.Quorum, expiry.Token);
        }
    }

    /// <summary>
    /// Closes a batch, so that later leases start a new one. Also called when the batch's job has failed.
    /// </summary>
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
