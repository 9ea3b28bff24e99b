using System.Collections.Immutable;
using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Leases;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Storage;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Node.Core.Leases;

/// <summary>A leader that counts, with a clock that goes when it is told to, over real rows.</summary>
public sealed partial class LeaseKeeperTests
{
    private static readonly TimeSpan Term = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan Moment = TimeSpan.FromMilliseconds(1);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Lease_without_renewal_ends_when_its_time_is_over_and_not_before()
    {
        await using var leader = await Leader.StartAsync();
        var id = await leader.GrantAsync();
        leader.Time.Advance(Term - Moment);
        Assert.Equal(new LeaseResponse.Alive(Term, Moment), await leader.Keeper.GetAsync(id, Cancellation));

        leader.Time.Advance(Moment);

        await leader.EndedAsync(id);
        Assert.Empty(leader.Leases());
        Assert.IsType<LeaseResponse.Absent>(await leader.Keeper.KeepAliveAsync(id, Cancellation));
    }

    [Fact]
    public async Task Unreadable_leases_block_fresh_reads_on_the_only_voter()
    {
        using var tasks = new TestTasks();
        tasks.Owner.TryContain = _ => true;
        await using var leader = await Leader.StartAsync();
        leader.Consensus.ContainsCorruption = leader.Consensus.IsReadOnly = true;
        var corrupt = new StorageException("rows", StorageFault.Corrupt, "a block is corrupt");
        List<StorageException> exits = [];
        await using (var leases = new LeaseService(leader.Consensus, leader.Store, leader.Time, exits.Add))
        {
            leases.WaitForSiteId = _ => Task.FromException(corrupt);
            leases.Start();
            await Eventually.HoldsAsync("expiry is blocked", () => leader.Consensus.IsExpiryBlocked);
        }

        Assert.Empty(exits);
    }

    [Fact]
    public async Task Read_only_node_rejects_just_the_renewals_that_need_an_entry()
    {
        await using var leader = await Leader.StartAsync();
        var saved = await leader.GrantAsync();
        await leader.CountAsync(LeaseService.CheckpointInterval);
        var unsaved = await leader.GrantAsync();
        leader.Consensus.IsReadOnly = true;

        var responses = await leader.Keeper.KeepAliveAsync([saved, unsaved], Cancellation);

        Assert.Equal<LeaseResponse>([new LeaseResponse.Blocked(), new LeaseResponse.Alive(Term, Term)], responses);
        Assert.Equal(Term - LeaseService.CheckpointInterval, leader.Keeper.Peek(saved));
        Assert.False(leader.Consensus.IsExpiryBlocked);
    }

    [Fact]
    public async Task Lease_beyond_the_budget_runs_out_in_steps_and_spares_a_row_that_left()
    {
        await using var leader = await Leader.StartAsync();
        var id = await leader.GrantAsync();
        leader.Keeper.Budget = 3 * RemovalMemory.OfLeasedRow(1);
        leader.Consensus.Apply([.. Enumerable.Range(0, 9).Select(key => Put(key, new LeaseChoice(id, 0)))]);
        var before = leader.Store.Applied.Revision;
        leader.AnswerEnds(() =>
        {
            leader.Consensus.Answer = null;
            leader.Consensus.Apply(Put(1, default));
            return null;
        });

        leader.Time.Advance(Term);

        await leader.EndedAsync(id);
        using var view = leader.Store.Read();
        Assert.Equal(before + 4, view.Position.Revision);
        Assert.Equal([1], Assert.Single(view.Range("kv", KeyRange.All, before + 4)).Key.ToArray());

        static ReadOnlyMemory<byte> Put(int key, LeaseChoice lease) =>
            EntryCodec.EncodeTransaction(
                Transaction.Of(new Operation.Put("kv", new[] { (byte)key }, "v"u8.ToArray(), null, lease))
            );
    }

    [Fact]
    public async Task A_sign_of_life_counts_from_when_it_came_and_is_not_a_write()
    {
        await using var leader = await Leader.StartAsync();
        var (kept, left) = (await leader.GrantAsync(), await leader.GrantAsync());
        var proposed = leader.Writes;
        leader.Time.Advance(Term / 2);

        // The proof comes later than the request.
        leader.Consensus.IsCutOff = true;
        var asked = leader.Keeper.KeepAliveAsync(kept, Cancellation).AsTask();
        leader.Time.Advance(Term / 4);
        leader.Consensus.Reconnect();
        leader.Consensus.Leadership = leader.Consensus.Leadership;

        Assert.Equal(new LeaseResponse.Alive(Term, Term * 3 / 4), await asked);
        Assert.Equal(proposed, leader.Writes);
        leader.Time.Advance(Term / 4);
        await leader.EndedAsync(left);
        Assert.Equal([kept], leader.Leases());
    }

    [Fact]
    public async Task Follower_neither_ends_leases_nor_keeps_them_alive()
    {
        await using var leader = await Leader.StartAsync();
        var id = await leader.GrantAsync();
        var ended = leader.Keeper.WhenEnded(id);
        leader.Consensus.LoseLeader();
        await ended;

        leader.Time.Advance(Term * 2);

        Assert.IsType<LeaseResponse.NotLeader>(
            await leader.Keeper.KeepAliveAsync(id, new CancellationToken(canceled: true))
        );
        Assert.Null(await leader.Keeper.HoldAsync(id, Cancellation));
        Assert.Equal([id], leader.Leases());
    }

    [Fact]
    public async Task A_proof_of_a_later_leadership_keeps_nothing_alive()
    {
        await using var leader = await Leader.StartAsync();
        var id = await leader.GrantAsync();
        leader.Consensus.IsCutOff = true;
        var asked = leader.Keeper.KeepAliveAsync(id, Cancellation).AsTask();

        // Out of office and back before the answer came: another may have led in between.
        leader.Consensus.LoseLeader();
        leader.Consensus.IsCutOff = false;
        leader.Consensus.Lead();

        Assert.IsType<LeaseResponse.NotLeader>(await asked);
    }

    [Fact]
    public async Task Lease_whose_end_is_proposed_takes_no_renewal_until_that_is_decided()
    {
        await using var leader = await Leader.StartAsync();
        var id = await leader.GrantAsync();
        var proposed = leader.Answer(new Proposal.Unknown("lost"));
        leader.Time.Advance(Term);
        await proposed;

        Assert.IsType<LeaseResponse.Ending>(await leader.Keeper.KeepAliveAsync(id, Cancellation));
        Assert.IsType<LeaseResponse.Ending>(await leader.Keeper.GetAsync(id, Cancellation));
        Assert.Null(await leader.Keeper.HoldAsync(id, Cancellation));

        // It is proposed again, for nobody knows whether it will be done.
        leader.Consensus.Answer = null;
        await leader.AdvanceUntilAsync(() => leader.Leases().Count == 0);
        Assert.IsType<LeaseResponse.Absent>(await leader.Keeper.KeepAliveAsync(id, Cancellation));
    }

    [Fact]
    public async Task A_late_end_spares_a_lease_that_was_made_again_with_the_same_id()
    {
        await using var leader = await Leader.StartAsync();
        const long Id = 1000;
        Assert.Equal(Id, await leader.GrantAsync(Id));
        var proposed = leader.Answer(new Proposal.Unknown("lost"));
        leader.Time.Advance(Term);
        await proposed;
        Assert.IsType<LeaseResponse.Ending>(await leader.Keeper.GetAsync(Id, Cancellation));

        // Somebody revokes it, and somebody chooses its id.
        leader.Consensus.Apply([EntryCodec.EncodeTransaction(Transaction.Of(new Operation.EndLeases([Id], Term: 0)))]);
        leader.Consensus.Apply([
            EntryCodec.EncodeTransaction(
                Transaction.Of(new Operation.GrantLease((long)Term.TotalMilliseconds, null) { Id = Id })
            ),
        ]);
        leader.Consensus.Apply([
            EntryCodec.EncodeTransaction(
                Transaction.Of(new Operation.EndLeases([Id], leader.Consensus.LedTerm) { Created = [1] })
            ),
        ]);
        leader.Consensus.Answer = null;

        Assert.Equal([Id], leader.Leases());
        Assert.IsType<LeaseResponse.Alive>(await leader.Keeper.KeepAliveAsync(Id, Cancellation));
        await leader.AdvanceUntilAsync(() => leader.Leases() is []);
    }

    [Fact]
    public async Task An_end_that_was_certainly_not_proposed_is_taken_back()
    {
        foreach (
            var refusal in new Proposal[]
            {
                new Proposal.NotLeader(),
                new Proposal.Overloaded(),
                new Proposal.TooNew(3, 2),
            }
        )
        {
            await using var leader = await Leader.StartAsync();
            var id = await leader.GrantAsync();
            var proposed = leader.Answer(refusal);
            leader.Time.Advance(Term);
            await proposed;

            LeaseResponse answer;
            do
            {
                answer = await leader.Keeper.KeepAliveAsync(id, Cancellation);
            } while (answer is LeaseResponse.Ending);

            Assert.Equal(new LeaseResponse.Alive(Term, Term), answer);
            leader.Consensus.Answer = null;
            leader.Time.Advance(Term - Moment);
            Assert.Equal([id], leader.Leases());
            leader.Time.Advance(Moment);
            await leader.EndedAsync(id);
        }
    }

    [Fact]
    public async Task Rejected_retry_does_not_take_back_an_end_that_may_commit()
    {
        await using var leader = await Leader.StartAsync();
        var id = await leader.GrantAsync();
        var attempts = 0;
        leader.AnswerEnds(() =>
            Interlocked.Increment(ref attempts) == 1 ? new Proposal.Unknown("lost") : new Proposal.Overloaded()
        );
        await leader.AdvanceUntilAsync(() => Volatile.Read(ref attempts) > 0);

        while (Volatile.Read(ref attempts) < 100)
        {
            Assert.IsType<LeaseResponse.Ending>(await leader.Keeper.KeepAliveAsync(id, Cancellation));
            leader.Time.Advance(LeaseService.Pause);
            await Task.Yield();
        }

        leader.Consensus.Answer = null;
        await leader.AdvanceUntilAsync(() => leader.Leases() is []);
    }

    [Fact]
    public async Task Held_lease_does_not_end_and_has_a_full_term_when_released()
    {
        await using var leader = await Leader.StartAsync();
        var id = await leader.GrantAsync();
        var (first, second) = (
            await leader.Keeper.HoldAsync(id, Cancellation),
            await leader.Keeper.HoldAsync(id, Cancellation)
        );
        leader.Time.Advance(Term * 3);
        first!.Dispose();
        first.Dispose();
        leader.Time.Advance(Term * 3);
        Assert.Equal([id], leader.Leases());

        second!.Dispose();

        Assert.Equal(new LeaseResponse.Alive(Term, Term), await leader.Keeper.GetAsync(id, Cancellation));
        leader.Time.Advance(Term);
        await leader.EndedAsync(id);
    }

    [Fact, Long]
    public async Task A_hundred_thousand_leases_end_by_one_timer_in_few_entries()
    {
        const int Many = 100_000;
        await using var leader = await Leader.StartAsync();
        leader.GrantMany(Many);
        leader.Consensus.LoseLeader();
        leader.Consensus.Lead();
        await leader.LeadsAsync();
        leader.Time.Advance(Term / 2);
        var kept = leader.Leases().Where(id => id % 1000 == 0).ToList();
        foreach (var id in kept)
        {
            Assert.IsType<LeaseResponse.Alive>(await leader.Keeper.KeepAliveAsync(id, Cancellation));
        }

        var (timers, proposed, revision) = (leader.Time.Made, leader.Writes, leader.Store.Applied.Revision);
        var checkpoints = leader.Checkpoints;

        // One timer ends leases, one starts checkpoints, and one bounds the checkpoint in flight.
        Assert.InRange(leader.Time.Due.Count, 1, 3);
        leader.Time.Advance(Term / 2);
        var entries = (Many - kept.Count + LeaseService.MaxLeasesPerEntry - 1) / LeaseService.MaxLeasesPerEntry;
        await leader.Consensus.WaitForRevisionAsync(revision + entries, Cancellation);

        Assert.Equal(kept, leader.Leases());
        Assert.Equal(entries, leader.Writes - proposed);
        // One that bounds each proposal's time; none for a lease.
        Assert.InRange(leader.Time.Made - timers, 0, entries + leader.Checkpoints - checkpoints + 1);
    }

    [Fact]
    public async Task Leases_with_many_rows_end_in_as_many_entries_as_keep_each_one_short()
    {
        int[] rows = [4_000, 6_000, 1, 10_000, 0, 3];
        await using var leader = await Leader.StartAsync();
        foreach (var (number, count) in rows.Index())
        {
            var lease = new LeaseChoice(await leader.GrantAsync(), 0);
            foreach (var keys in Enumerable.Range(0, count).Chunk(1_000))
            {
                leader.Consensus.Apply([
                    EntryCodec.EncodeTransaction(
                        Transaction.Of([
                            .. keys.Select(key =>
                                (Operation)
                                    new Operation.Put(
                                        "kv",
                                        Encoding.ASCII.GetBytes($"{number}/{key}"),
                                        default,
                                        null,
                                        lease
                                    )
                            ),
                        ])
                    ),
                ]);
            }
        }

        var (proposed, revision) = (leader.Writes, leader.Store.Applied.Revision);
        leader.Time.Advance(Term);
        await leader.AdvanceUntilAsync(() => leader.Leases().Count == 0, by: TimeSpan.Zero);

        using var view = leader.Store.Read();
        Assert.Equal(0, view.Count("kv", KeyRange.All, view.Position.Revision));
        using var walk = view.Changes(new ChangePosition(revision + 1));
        var changes = new List<long>();
        while (walk.NextTransaction())
        {
            changes.Add(walk.Count);
        }

        // The rows, and each lease's own.
        Assert.Equal(rows.Sum() + rows.Length, changes.Sum());
        Assert.Equal(leader.Writes - proposed, changes.Count);
        Assert.True(changes.Count < rows.Length);
        Assert.All(changes, count => Assert.InRange(count, 1, LeaseRecord.MaximumRows + rows.Length));
    }

    [Fact]
    public async Task Concurrent_renewals_and_expiries_lose_no_confirmed_lease()
    {
        await using var leader = await Leader.StartAsync();
        leader.GrantMany(500);
        leader.Consensus.LoseLeader();
        leader.Consensus.Lead();
        await leader.LeadsAsync();
        var all = leader.Leases();
        leader.Time.Advance(Term - Moment);

        // The clock strikes in the middle of it.
        var asked = all.Select(id => Task.Run(() => leader.Keeper.KeepAliveAsync(id, Cancellation).AsTask())).ToList();
        leader.Time.Advance(Moment);
        var answers = await Task.WhenAll(asked);
        var confirmed = all.Where((_, at) => answers[at] is LeaseResponse.Alive).ToImmutableHashSet();
        await leader.AdvanceUntilAsync(() => leader.Leases().Count == confirmed.Count, by: TimeSpan.Zero);

        Assert.Equal(confirmed.Order(), leader.Leases());
    }

    private sealed partial class Leader : IAsyncDisposable
    {
        private readonly TemporaryFolder _folder = new();
        private int _writes;
        private int _checkpoints;

        private Leader()
        {
            Store = RowStore.Open(Path.Combine(_folder.Path, "rows"));
            var member = TestNode.Members(1)[0];
            Consensus = new TestConsensus(member, [member], Store, Time) { ShowsCheckpoints = true };
            Keeper = new LeaseService(Consensus, Store, Time, failed => Assert.Fail(failed.Message));
            Store.LeaseListener = Keeper;
            Consensus.Proposing = one => Interlocked.Increment(ref IsCheckpoint(one) ? ref _checkpoints : ref _writes);
        }

        /// <summary>How many proposals there were besides the checkpoints, which run in the background.</summary>
        public int Writes => Volatile.Read(ref _writes);

        public int Checkpoints => Volatile.Read(ref _checkpoints);

        public ManualTime Time { get; } = new();

        public RowStore Store { get; }

        public TestConsensus Consensus { get; }

        public LeaseService Keeper { get; }

        public static async Task<Leader> StartAsync()
        {
            var leader = new Leader();

            // The keeper asks for the site's id after its first checkpoint step and its first look at the deadlines of
            // rows. Both follow the load, and must not see the clock that the test sets.
            var started = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            leader.Keeper.WaitForSiteId = _ => Task.FromResult(started.TrySetResult());
            leader.Keeper.Start();
            leader.Consensus.Lead();
            await started.Task.WaitAsync(Cancellation);
            return leader;
        }

        /// <summary>Waits until the keeper counts for the term in which this node leads.</summary>
        public Task LeadsAsync() =>
            Eventually.HoldsAsync("the leases are loaded", () => Keeper.LoadedTerm == Consensus.LedTerm);

        public async Task<long> GrantAsync(long id = 0)
        {
            var grant = EntryCodec.EncodeTransaction(
                Transaction.Of(new Operation.GrantLease((long)Term.TotalMilliseconds, null) { Id = id })
            );
            var done = Assert.IsType<Proposal.Done>(
                await Consensus.ProposeAsync(grant, Durability.Quorum, Cancellation)
            );
            return Assert
                .IsType<OperationResult.LeaseGranted>(Assert.IsType<Outcome.Transacted>(done.Outcome).Results[0])
                .Id;
        }

        public void GrantMany(int count)
        {
            var grant = EntryCodec.EncodeTransaction(
                Transaction.Of(new Operation.GrantLease((long)Term.TotalMilliseconds, null))
            );
            foreach (var chunk in Enumerable.Repeat((ReadOnlyMemory<byte>)grant, count).Chunk(10_000))
            {
                Consensus.Apply(chunk);
            }
        }

        public IReadOnlyList<long> Leases()
        {
            using var view = Consensus.BetweenEntries(Store.Read);
            return [.. LeaseRecord.All(view).Select(lease => lease.Id).Order()];
        }

        public Task EndedAsync(long id) => Keeper.WhenEnded(id).WaitAsync(Cancellation);

        /// <summary>Answers every proposal so, but a checkpoint only with <paramref name="checkpoints"/>.</summary>
        /// <returns>Completes with the first one.</returns>
        public Task Answer(Proposal answer, bool checkpoints = false)
        {
            var proposed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            Consensus.Answer = one => checkpoints || !IsCheckpoint(one) ? Respond() : null;
            return proposed.Task;

            Proposal Respond()
            {
                proposed.TrySetResult();
                return answer;
            }
        }

        public void AnswerEnds(Func<Proposal?> answer) => Consensus.Answer = one => IsCheckpoint(one) ? null : answer();

        private static bool IsCheckpoint(ReadOnlyMemory<byte> transaction) =>
            transaction.Span.IndexOf("lease-clock\0"u8) >= 0;

        /// <summary>Lets time go on until it is so: whoever waits for the clock may not have begun to yet.</summary>
        public async Task AdvanceUntilAsync(Func<bool> isSo, TimeSpan? by = null)
        {
            while (!isSo())
            {
                Cancellation.ThrowIfCancellationRequested();
                Time.Advance(by ?? LeaseService.Pause);
                await Task.Yield();
            }
        }

        public async ValueTask DisposeAsync()
        {
            await Keeper.DisposeAsync();
            Store.Dispose();
            _folder.Dispose();
        }
    }
}
