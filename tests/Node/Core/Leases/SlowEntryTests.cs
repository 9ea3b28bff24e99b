using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Leases;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;
using RaftCluster.Tests.Consensus;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.Node.Core.Leases;

/// <summary>Renewals on a real leader, while it applies an entry that takes as long as the test wants.</summary>
public sealed class SlowEntryTests
{
    private const long TtlMs = 86_400_000;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Renewal_waits_only_for_an_entry_that_may_create_or_end_its_lease()
    {
        await using var cluster = await TestCluster.StartAsync(1);
        var (leader, store) = (await cluster.LeaderAsync(Cancellation), cluster.Rows("n1"));
        await using var leases = new LeaseService(leader, store, cluster.Time);
        store.LeaseListener = leases;
        var grant = new Operation.GrantLease(TtlMs, null);
        var kept = await ProposeAsync(grant, Acquire("a", "holder"), Acquire("c", "holder"), PutWithTtl("stays"));
        var ended = await ProposeAsync(grant, Acquire("a", "waiter"), Acquire("b", "holder"), PutWithTtl("goes"));
        leases.Start();
        await Eventually.HoldsAsync("the deadlines are saved", () => kept.All(IsSaved));

        using var resume = new ManualResetEventSlim();
        var paused = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var stop = Cancellation;
        store.DroppingHistory = view =>
        {
            view.Dispose();
            paused.SetResult();
            WaitHandle.WaitAny([resume.WaitHandle, stop.WaitHandle]);
        };
        var slow = ProposeAsync(
            new Operation.Choose(
                [],
                [
                    new Operation.Compact(1),
                    new Operation.EndLeases([ended[0]], Term: 0),
                    new Operation.LeaveQueue("a", "waiter"),
                    new Operation.ReleaseLock("b", Owner: null, Fence: 0, Force: true, DropGuard: false),
                    new Operation.ReleaseLock("c", "stranger", Fence: 0, Force: false, DropGuard: false),
                    new Operation.DeleteRange("kv", Bytes("g"), Bytes("h")),
                    grant with
                    {
                        Id = 777,
                    },
                ],
                []
            )
        );
        await paused.Task.WaitAsync(Cancellation);

        var ofEnded = Array.ConvertAll(ended, id => leases.KeepAliveAsync(id, Cancellation).AsTask());
        var ofNew = leases.KeepAliveAsync(777, Cancellation).AsTask();
        var ofKept = await leases.KeepAliveAsync(kept, Cancellation);
        resume.Set();

        await slow;
        Assert.All(ofKept, static response => Assert.IsType<LeaseResponse.Alive>(response));
        Assert.All(await Task.WhenAll(ofEnded), static response => Assert.IsType<LeaseResponse.Absent>(response));
        Assert.IsType<LeaseResponse.Alive>(await ofNew);

        bool IsSaved(long id)
        {
            using var rows = store.Read();
            return LeaseCheckpoint.DeadlineOf(rows, id, leases.Epoch) is not null;
        }

        // Returns their revisions, which are the ids of the leases that they create.
        async Task<long[]> ProposeAsync(params Operation[] operations)
        {
            List<long> revisions = [];
            foreach (var operation in operations)
            {
                var transaction = EntryCodec.EncodeTransaction(Transaction.Of(operation));
                var response = await leader.ProposeAsync(transaction, Durability.Quorum, Cancellation);
                revisions.Add(Assert.IsType<Proposal.Done>(response).Outcome.Revision);
            }

            return [.. revisions];
        }
    }

    private static Operation.AcquireLock Acquire(string name, string owner) => new(name, owner, TtlMs, Queue: true, []);

    private static Operation.Put PutWithTtl(string key) => new("kv", Bytes(key), default, null, new(0, TtlMs));
}
