using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Leases;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;

namespace RaftCluster.Tests.Node.Core.Leases;

/// <content>The count goes on from one leader to the next.</content>
public sealed partial class LeaseKeeperTests
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    [Fact]
    public async Task Row_of_thirty_days_ends_on_time_under_daily_failovers()
    {
        await using var leader = await Leader.StartAsync();
        var id = leader.PutRow(TimeSpan.FromDays(30));
        for (var day = 1; day < 30; day++)
        {
            await leader.CountAsync(TimeSpan.FromDays(1));
            await leader.FailOverAsync();
            Assert.Equal(TimeSpan.FromDays(30 - day), leader.Keeper.Peek(id));
        }

        Assert.Equal(1, leader.Store.Applied.Revision);
        leader.Time.Advance(TimeSpan.FromDays(1));
        await leader.EndedAsync(id);
        Assert.Null(leader.SavedOf(id));
    }

    [Fact]
    public async Task Distant_expiry_costs_one_entry_in_ten_seconds()
    {
        await using var leader = await Leader.StartAsync();
        leader.PutRow(TimeSpan.FromHours(8000));
        await leader.CountAsync(10 * Second);
        var proposed = leader.Consensus.Proposed;

        for (var second = 1; second < 10; second++)
        {
            await leader.PassAsync(Second);
        }

        await leader.CountAsync(Second);
        Assert.Equal(proposed + 1, leader.Consensus.Proposed);
    }

    [Fact]
    public async Task Holder_gets_time_to_find_the_leader_but_failovers_do_not_add_up()
    {
        await using var leader = await Leader.StartAsync();
        var (lease, row) = (await leader.GrantAsync(), leader.PutRow(Term));
        await leader.CountAsync(Term - Second);
        await leader.FailOverAsync();
        Assert.Equal(LeaseService.HolderGrace, leader.Keeper.Peek(lease));
        Assert.Equal(LeaseService.RowGrace, leader.Keeper.Peek(row));

        await leader.CountAsync(4 * Second);
        await leader.FailOverAsync();

        Assert.Equal(2 * Second, leader.Keeper.Peek(lease));
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task Renewal_or_wait_counts_after_a_failover(bool waits)
    {
        await using var leader = await Leader.StartAsync();
        var id = await leader.GrantAsync();
        await leader.CountAsync(4 * Second);

        Assert.NotNull(
            waits
                ? await leader.Keeper.HoldAsync(id, Cancellation)
                : (object)await leader.Keeper.KeepAliveAsync(id, Cancellation)
        );

        var proposed = leader.Consensus.Proposed;
        Assert.IsType<LeaseResponse.Alive>(await leader.Keeper.KeepAliveAsync(id, Cancellation));
        Assert.Equal(proposed, leader.Consensus.Proposed);
        await leader.FailOverAsync();
        Assert.Equal(Term, leader.Keeper.Peek(id));

        // Its holder is gone, and the next failover gives it no new time.
        await leader.CountAsync(2 * Second);
        await leader.FailOverAsync();
        Assert.Equal(8 * Second, leader.Keeper.Peek(id));
    }

    [Fact]
    public async Task Renewed_lease_is_saved_once_its_holder_is_quiet()
    {
        await using var leader = await Leader.StartAsync();
        var id = leader.PutRow(60 * Second);
        await leader.Keeper.KeepAliveAsync(id, Cancellation);

        await leader.CountAsync(LeaseExpiries.QuietTime);
        await leader.FailOverAsync();

        Assert.Equal(50 * Second, leader.Keeper.Peek(id));
    }

    [Fact]
    public async Task Renewal_is_not_acknowledged_while_the_log_has_the_old_deadline()
    {
        await using var leader = await Leader.StartAsync();
        var id = await leader.GrantAsync();
        await leader.CountAsync(Second);
        var proposed = leader.Answer(new Proposal.Unknown("lost"), checkpoints: true);
        using var timeout = new CancellationTokenSource();

        var renewal = leader.Keeper.KeepAliveAsync(id, timeout.Token).AsTask();
        await Task.WhenAny(proposed, renewal);
        await timeout.CancelAsync();

        Assert.IsType<LeaseResponse.NotLeader>(await renewal);
    }

    [Fact]
    public async Task Delayed_checkpoint_does_not_undo_a_renewal()
    {
        await using var leader = await Leader.StartAsync();
        var id = await leader.GrantAsync();
        await leader.CountAsync(Second);
        var clock = leader.Clock;
        await leader.Keeper.KeepAliveAsync(id, Cancellation);

        foreach (var late in new[] { clock, clock with { Term = clock.Term - 1, Sequence = 99 } })
        {
            leader.Consensus.Apply([Notes.Encode(new LeaseCheckpoint(late, [new(id, Created: id, Ms: 1)]))]);
        }

        Assert.Null(leader.SavedOf(id));
    }

    [Fact]
    public async Task Restored_cluster_trusts_no_deadline_of_its_backup()
    {
        await using var leader = await Leader.StartAsync();
        var id = await leader.GrantAsync();
        await leader.CountAsync(4 * Second);
        await using var restored = new LeaseService(leader.Consensus, leader.Store, leader.Time) { Epoch = 2 };

        restored.Start();

        await Eventually.HoldsAsync("the leases are loaded", () => restored.LoadedTerm != 0);
        Assert.Equal(Term, restored.Peek(id));
    }

    private sealed partial class Leader
    {
        // The time that has passed under a leader.
        private TimeSpan _counted;

        public LeaseClock Clock
        {
            get
            {
                using var view = Store.Read();
                return LeaseClock.Of(view);
            }
        }

        public long? SavedOf(long id)
        {
            using var view = Store.Read();
            return LeaseCheckpoint.DeadlineOf(view, id, Keeper.Epoch);
        }

        public long PutRow(TimeSpan ttl, string key = "k")
        {
            var put = new Operation.Put(
                "kv",
                Encoding.UTF8.GetBytes(key),
                default,
                null,
                new(0, (long)ttl.TotalMilliseconds)
            );
            Consensus.Apply([EntryCodec.EncodeTransaction(Transaction.Of(put))]);
            return Leases()[^1];
        }

        /// <summary>Lets time pass, and waits until a checkpoint has all of it.</summary>
        public async Task CountAsync(TimeSpan time)
        {
            await PassAsync(time);
            await Eventually.HoldsAsync("the time is saved", () => Clock.Ms == (long)_counted.TotalMilliseconds);
        }

        public async Task PassAsync(TimeSpan time)
        {
            var due = Time.GetElapsedTime(0) + LeaseService.CheckpointInterval;
            await Eventually.HoldsAsync("the next checkpoint is timed", () => Time.Due.Contains(due));
            Time.Jump(time);
            _counted += time;
        }

        public async Task FailOverAsync()
        {
            var ended = Keeper.WhenEnded(Leases()[0]);
            Consensus.LoseLeader();
            await ended;
            Time.Advance(TimeSpan.FromHours(1));
            Consensus.Lead();
            await LeadsAsync();
            await Eventually.HoldsAsync("the leader has a checkpoint", () => Clock.Term == Consensus.LedTerm);
        }
    }
}
