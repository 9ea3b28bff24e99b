using System.Globalization;
using System.Text;
using System.Threading.Channels;
using RaftCluster.Client;
using RaftCluster.Tests.Client.Examples;

namespace RaftCluster.Tests.Integrations;

public sealed class ClientInServiceTests : NodeTests
{
    [Fact]
    public async Task Concurrent_updates_all_count()
    {
        using var strict = new RaftClusterClient(ClientOptions with { ThrowOnRefusal = true });

        var rows = await Task.WhenAll(
            Enumerable
                .Range(0, 8)
                .Select(_ =>
                    strict.UpdateAsync(
                        "n",
                        row =>
                            Encoding.UTF8.GetBytes($"{int.Parse(row?.Text ?? "0", CultureInfo.InvariantCulture) + 1}"),
                        cancellationToken: Cancellation
                    )
                )
        );

        Assert.Equal("12345678", string.Concat(rows.Select(row => row.Text).Order(StringComparer.Ordinal)));
    }

    [Fact]
    public async Task Addition_sets_the_expiry_only_of_a_new_counter()
    {
        await Client.AddAsync("a", 1, new() { TimeToLive = Hour }, Cancellation);
        await Client.AddAsync("a", 1, new() { TimeToLive = 9 * Hour }, Cancellation);
        await Client.Transaction().Then(RowAddress.Kv("b").Add(2, Hour)).CommitAsync(null, Cancellation);

        foreach (var key in "ab")
        {
            var row = (await Client.GetAsync($"{key}", cancellation: Cancellation)).Row!;
            Assert.Equal("2", row.Text);
            Assert.InRange(row.TimeLeft.GetValueOrDefault(), TimeSpan.FromMilliseconds(1), Hour);
        }
    }

    [Fact]
    public async Task Update_keeps_the_lease_and_the_columns_that_it_does_not_know()
    {
        await Client.Tables.DefineAsync("users", new TableDefinition(), cancellation: Cancellation);
        var users = Client.Table("users", ExampleJson.Default.User);
        var json = """{"name":"Ada","logins":1,"since":1815}"""u8.ToArray();
        await users.Rows.PutAsync("ada", json, new() { TimeToLive = Hour }, Cancellation);

        var updated = await users.UpdateAsync(
            "ada",
            user => user! with { Logins = 2 },
            cancellationToken: Cancellation
        );

        Assert.InRange(updated.TimeLeft.GetValueOrDefault(), TimeSpan.FromMilliseconds(1), Hour);
        var row = (await users.Rows.GetAsync("ada", cancellation: Cancellation)).Row!;
        Assert.Equal("""{"name":"Ada","logins":2,"since":1815}""", row.Text);
        Assert.NotNull(row.Lease);
    }

    [Fact]
    public async Task Rejections_are_exceptions_for_a_client_that_asks_for_that()
    {
        using var strict = new RaftClusterClient(ClientOptions with { ThrowOnRefusal = true });
        await strict.Tables.DefineAsync("users", new TableDefinition(), cancellation: Cancellation);
        await PutAsync("a", "1");
        var (absent, a) = (new WriteOptions { When = Precondition.Absent }, RowAddress.Kv("a"));
        Func<Task>[] writes =
        [
            () => strict.PutAsync("a", default, absent, Cancellation),
            () => strict.DeleteAsync("a", new() { When = Precondition.AtRevision(99) }, Cancellation),
            () => strict.Table("users").PatchAsync("b", "{}"u8.ToArray(), cancellation: Cancellation),
            () => strict.Transaction().If(a.Absent()).Then(a.Delete()).CommitAsync(cancellation: Cancellation),
        ];

        foreach (var write in writes)
        {
            await Assert.ThrowsAsync<WriteRefusedException>(write);
        }

        var otherwise = strict.Transaction().If(a.Absent()).Else(a.Get());
        Assert.False((await otherwise.CommitAsync(cancellation: Cancellation)).Succeeded);
        Assert.IsType<PutResult.Refused>(
            await strict.PutAsync("a", default, absent with { ThrowOnRefusal = false }, Cancellation)
        );
    }

    [Fact]
    public async Task Single_instance_service_runs_once_and_is_taken_over()
    {
        var turns = Channel.CreateUnbounded<(Worker Worker, Fence Fence)>();
        using Worker one = new(Client, turns.Writer),
            other = new(Client, turns.Writer);
        await one.StartAsync(Cancellation);
        var first = await turns.Reader.ReadAsync(Cancellation);
        await other.StartAsync(Cancellation);
        await Eventually.HoldsAsync(
            "a waiter",
            async () => await Client.Locks.GetAsync("worker", cancellation: Cancellation) is { Waiters.Count: 1 }
        );
        Assert.False(turns.Reader.TryRead(out _));

        await one.StopAsync(Cancellation);

        var second = await turns.Reader.ReadAsync(Cancellation);
        Assert.Same(other, second.Worker);
        Assert.True(second.Fence.Number > first.Fence.Number);
        await other.StopAsync(Cancellation);
    }

    [Fact]
    public async Task Single_instance_service_runs_again_after_a_lost_lock()
    {
        var (turns, locks) = (Channel.CreateUnbounded<(Worker, Fence)>(), new LosingLocks());
        using var client = new Substitute(locks);
        using var worker = new Worker(client, turns.Writer);

        await worker.StartAsync(Cancellation);

        Assert.Equal(1, (await turns.Reader.ReadAsync(Cancellation)).Item2.Number);
        Assert.Equal(2, (await turns.Reader.ReadAsync(Cancellation)).Item2.Number);
        await worker.StopAsync(Cancellation);
    }

    private sealed class Worker : SingleInstanceService
    {
        private readonly ChannelWriter<(Worker, Fence)> _turns;

        internal Worker(RaftClusterClient client, ChannelWriter<(Worker, Fence)> turns)
            : base(client, "worker") => (_turns, TimeToLive) = (turns, Hour);

        protected override async Task RunAsync(Fence fence, CancellationToken cancellationToken)
        {
            _turns.TryWrite((this, fence));
            await Task.Delay(Timeout.Infinite, cancellationToken);
        }
    }

    private sealed class Substitute(LockClient locks) : RaftClusterClient
    {
        public override LockClient Locks => locks;
    }

    private sealed class LosingLocks : LockClient
    {
        private int _grants;

        public override Task<LockHandle> AcquireAsync(
            string name,
            LockOptions? options = null,
            CancellationToken cancellation = default
        ) => Task.FromResult<LockHandle>(new Grant(new Fence(name, ++_grants)));
    }

    private sealed class Grant(Fence fence) : LockHandle
    {
        public override Fence Fence => fence;

        public override CancellationToken Lost => new(canceled: fence.Number == 1);

        public override Task<bool> ReleaseAsync(CancellationToken cancellation = default) => Task.FromResult(true);
    }
}
