using System.Collections.Concurrent;
using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Client;
using RaftCluster.Node.Platform.Security;
using RaftCluster.Tests.Client.Examples;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.Node.Platform.Security;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Integrations;

/// <summary>The examples of the client's README and of its API documentation, on a node.</summary>
public sealed class ClientExampleTests : NodeTests
{
    [Fact]
    public async Task First_program_writes_a_value_a_row_and_a_transaction()
    {
        var (leader, follower) = await TestNode.PairAsync();
        await using (leader)
        await using (follower)
        {
            await ClientExamples.StartAsync(leader.Self.Url.AbsoluteUri, follower.Self.Url.AbsoluteUri);

            Assert.Equal("""{"port":80}""", (await leader.GetAsync("/v1/kv/config/web")).Text);
            Assert.Equal("1", (await leader.GetAsync("/v1/kv/users/count")).Text);
        }
    }

    [Fact]
    public async Task Users_are_inserted_patched_and_updated()
    {
        await ClientExamples.EnsureSchemaAsync(Client);
        var users = Client.Table("users", ExampleJson.Default.User);

        var made = await ClientExamples.RowsAsync(Client);
        await ServiceExamples.PatchAsync(users, made);
        await ServiceExamples.UpdateAsync(users);
        await ServiceExamples.UpdateAsync(users);

        Assert.Equal(new User("Ada L.", 0), (await users.GetAsync(made.Key, cancellation: Cancellation)).Row?.Value);
        Assert.Equal(new User("Ada", 2), (await users.GetAsync("ada", cancellation: Cancellation)).Row?.Value);
    }

    [Fact]
    public async Task Table_with_a_serializer_context_stores_camel_case()
    {
        await Leader.SendAsync("PUT", "/v1/tables/orders", "{}");

        await TableExamples
            .WithContext(Client)
            .PutAsync("1", new Order("ada", DateTimeOffset.UnixEpoch, 5), cancellation: Cancellation);

        Assert.Equal(5, (await Leader.GetAsync("/v1/tables/orders/rows/1")).Json.GetProperty("total").GetInt32());
    }

    [Fact]
    public async Task Transfer_takes_no_more_than_the_balance()
    {
        await Leader.SendAsync("PUT", "/v1/tables/accounts", """{"columns":[{"name":"balance","type":"number"}]}""");
        await Leader.SendAsync("PUT", "/v1/tables/accounts/rows/ada", """{"balance":7}""");
        await Leader.SendAsync("PUT", "/v1/tables/accounts/rows/ben", """{"balance":0}""");

        await ClientExamples.TransferAsync(Client);
        await ClientExamples.TransferAsync(Client);

        Assert.Equal("""{"balance":2}""", (await Leader.GetAsync("/v1/tables/accounts/rows/ada")).Text);
        Assert.Equal("""{"balance":5}""", (await Leader.GetAsync("/v1/tables/accounts/rows/ben")).Text);
    }

    [Fact]
    public async Task Feed_continues_from_its_saved_cursor()
    {
        var applied = new ConcurrentDictionary<string, FeedCursor?>();

        // Nothing tells when the first feed has started.
        await FollowUntilAsync(saved: null, "config/a", () => PutAsync("config/a", "1"));
        await PutAsync("config/b", "1");
        await FollowUntilAsync(applied["config/a"], "config/b", () => Task.CompletedTask);

        Assert.True(applied["config/b"]!.Next > applied["config/a"]!.Next);

        Task FollowUntilAsync(FeedCursor? saved, string key, Func<Task> write) =>
            RunUntilAsync(
                stopping => ClientExamples.FollowAsync(Client, saved, ApplyAsync, stopping),
                () =>
                    Eventually.HoldsAsync(
                        $"{key} is applied",
                        async () =>
                        {
                            await write();
                            return applied.ContainsKey(key);
                        }
                    )
            );

        Task ApplyAsync(ChangeEvent change, FeedCursor? cursor)
        {
            foreach (var changed in change.Changes)
            {
                applied[changed.Key] = FeedCursor.Parse($"{cursor}");
            }

            return Task.CompletedTask;
        }
    }

    [Fact]
    public async Task Row_of_a_lease_lasts_while_the_service_runs()
    {
        string? address = null;

        await ClientExamples.LeaseAsync(Client, async _ => address = await TextOfAsync("services/web/1"));

        Assert.Equal("10.0.0.7:80", address);
        await Eventually.HoldsAsync("the row is gone", async () => await TextOfAsync("services/web/1") is null);
    }

    [Fact]
    public async Task Holder_of_a_lock_writes_with_its_fence()
    {
        await ClientExamples.LockAsync(Client);

        Assert.Equal("running", await TextOfAsync("jobs/nightly/state"));
    }

    [Fact]
    public async Task Elected_scheduler_is_shown_as_the_leader()
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(Cancellation);
        ElectedLeader? elected = null;

        await ClientExamples.ElectionAsync(
            Client,
            async (_, _) =>
            {
                elected = await Client.Elections.GetLeaderAsync("scheduler", cancellation: Cancellation);
                await stop.CancelAsync();
            },
            stop.Token
        );

        Assert.Equal("10.0.0.7:80", elected?.Value);
    }

    [Fact]
    public async Task Versions_of_a_cart_are_merged()
    {
        await Leader.SendAsync("PUT", "/v1/tables/carts", """{"leaderless":{},"conflicts":"record"}""");
        await Leader.SendAsync("PUT", "/v1/tables/carts/rows/ada", """{"items":["tea"]}""");
        await Leader.SendAsync("PUT", "/v1/tables/carts/rows/ada", """{"items":["jam"]}""");

        await ClientExamples.ConflictsAsync(Client);

        var cart = await Client.Table<Cart>("carts").GetAsync("ada", cancellation: Cancellation);
        Assert.Equal(["jam", "tea"], cart.Row!.Value.Items.Order(StringComparer.Ordinal));
    }

    [Fact]
    public async Task Gathered_writes_are_all_stored()
    {
        await ClientExamples.GatherAsync(Url, Enumerable.Range(0, 20).Select(at => new Reading($"{at}", [1])));

        Assert.Equal(20, await Client.CountAsync(new() { Prefix = "readings/" }, cancellation: Cancellation));
    }

    [Fact]
    public async Task Client_reads_its_CA_and_its_token_from_files()
    {
        using var folder = new TemporaryFolder();
        using var ca = new CompanyCa(folder.Path);
        var tokenFile = folder.Sub("billing.token");
        await File.WriteAllTextAsync(tokenFile, new string('t', 40), Cancellation);
        var security = new NodeSecurity(
            NodeCertificates.Open(ca.Issue("n1"), TimeProvider.System, NullLogger.Instance),
            AdminTokens.Open(tokenFile, TimeProvider.System, NullLogger.Instance)
        );
        await using var secured = await TestNode.LeaderAsync(options => options with { Security = security });

        Assert.Equal("80", await ClientExamples.SecureAsync(secured.Http.BaseAddress!, ca.Root, tokenFile));
    }

    [Fact]
    public async Task Substitute_needs_no_cluster()
    {
        using var empty = new EmptyCluster();

        Assert.Null((await empty.GetAsync("a", cancellation: Cancellation)).Row);
    }

    private async Task<string?> TextOfAsync(string key) =>
        (await Client.GetAsync(key, cancellation: Cancellation)).Row?.Text;
}
