using RaftCluster.Node.Features.Sites;
using RaftCluster.Tests.Node.Features.Sites;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Features.SignIn;

/// <summary>A user's limits hold for rows whose home is another site.</summary>
public sealed class HomeLimitTests : SignInFixture
{
    private const string Rows = "/v1/tables/t/rows/ada";
    private const string AsAdmin = $"Authorization: Bearer {Admin}";
    private const string Once = "Idempotency-Key: k";

    private static readonly string _sixty = $$"""{"a":"{{new string('x', 52)}}"}""";

    [Fact, Long]
    public async Task Write_counts_at_every_node_until_it_is_replicated()
    {
        await using var home = await StartHomeAsync();
        var replicates = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        Leader.Consensus.BeforeProposal = () => replicates.Task;
        var first = Leader.SendAsync("PUT", $"{Rows}/1", _sixty, $"Authorization: Bearer {Jwt()}");
        await home.WhenRowsAsync("the home has the row", () => home.RowsOf().Count == 1);

        var put = $"{{'op':'put','table':'t','key':'ada/2','value':{_sixty}}}";
        await ExpectAsync(507, $"PUT {Rows}/2 {_sixty}", Jwt());
        await ExpectAsync(507, $"POST /v1/txn {{'then':[{put}]}}", Jwt());

        replicates.SetResult();
        Assert.Equal(201, (await first).Status);
        await Leader.WriteAsync("DELETE", $"{Rows}/1", null, AsAdmin);
        await ExpectAsync(200, $"POST /v1/batch {{'items':[{put}]}}", Jwt());
        Assert.Equal(_sixty, (await ExpectAsync(200, $"GET {Rows}/2", Jwt())).Text);
    }

    [Fact, Long]
    public async Task Batch_is_admitted_by_its_keys_and_counted_with_its_values()
    {
        await using var home = await StartHomeAsync();
        var replicates = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        Leader.Consensus.BeforeProposal = () => replicates.Task;
        var batch = ExpectAsync(200, $"POST /v1/batch {{'items':[{Put(1)},{Put(2)}]}}", Jwt());
        await home.WhenRowsAsync("the home has the rows", () => home.RowsOf().Count == 2);

        await ExpectAsync(507, $"POST /v1/batch {{'items':[{Put(3)}]}}", Jwt());

        replicates.SetResult();
        await batch;

        static string Put(int key) => $"{{'op':'put','table':'t','key':'ada/{key}','value':{_sixty}}}";
    }

    [Fact, Long]
    public async Task Accepted_write_counts_after_its_response_but_a_rejected_one_does_not()
    {
        const string Durability = "Raft-Durability: leader";
        await using var home = await StartHomeAsync();
        Assert.Equal(412, (await SendAsync($"PUT {Rows}/0 {_sixty}", Jwt(), "If-Match: *")).Status);
        home.Consensus.Answer = static bytes =>
            bytes.Span.IndexOf("ada/1"u8) < 0 ? null : new RaftCluster.Node.Consensus.Proposal.Accepted(1000, 1);
        Assert.Equal(202, (await SendAsync($"PUT {Rows}/1 {_sixty}", Jwt(), Durability, Once)).Status);

        await ExpectAsync(507, $"PUT {Rows}/2 {_sixty}", Jwt());

        home.Consensus.Answer = null;
        Assert.Equal(201, (await SendAsync($"PUT {Rows}/1 {_sixty}", Jwt(), Once)).Status);
        await ExpectAsync(201, $"PUT {Rows}/2 {{}}", Jwt());
    }

    [Fact, Long]
    public async Task Retry_of_the_patch_that_filled_the_scope_is_replayed()
    {
        const string Patch = "Content-Type: application/merge-patch+json";
        await using var home = await StartHomeAsync();
        await ExpectAsync(201, $"PUT {Rows}/1 {{}}", Jwt());
        Assert.Equal(200, (await SendAsync($"PATCH {Rows}/1 {_sixty}", Jwt(), Patch, Once)).Status);

        var retry = await SendAsync($"PATCH {Rows}/1 {_sixty}", Jwt(), Patch, Once);

        Assert.Equal((200, "true"), (retry.Status, retry["Raft-Replayed"]));
    }

    [Fact]
    public async Task Read_at_the_home_is_charged_once()
    {
        await using var home = await StartHomeAsync();
        await home.WriteAsync("PUT", $"{Rows}/1", $$"""{"a":"{{new string('x', 50_000)}}"}""", AsAdmin);

        var read = await Leader.GetAsync($"{Rows}/1", $"Authorization: Bearer {Jwt()}", "Raft-Site: home");

        Assert.Equal(200, read.Status);
        var account = Leader.Services.Accounts.Busiest().Single(static one => one.Name == "shop:ada");
        Assert.InRange(account.Usage.ReadBytes, 50_000, 75_000);
    }

    /// <summary>The home requires tokens too, because only then does it report the cost of a request.</summary>
    private async Task<TestNode> StartHomeAsync()
    {
        var own = Leader.Services.Options;
        await File.WriteAllTextAsync(own.SiteTokens!, $"us {Admin}\neu {Admin}", Cancellation);
        var home = await TestSites.StartAsync(
            "eu",
            options => options with { Security = own.Security, SiteTokens = own.SiteTokens }
        );
        home.Consensus.Clock = Leader.Consensus.Clock;
        await DefineAsync("{'rules':[{'role':'write','on':['t/{sub}/'],'maxBytes':100}]}");
        await SendAsync("PUT /v1/sites/us {'own':true}");
        await home.WriteAsync(
            "PUT",
            TestSites.Table,
            """{"sites":["eu","us"],"conflicts":"home","home":{"":"eu"}}""",
            AsAdmin
        );
        await home.WriteAsync("PUT", "/v1/sites/us", TestSites.UrlsOf(Leader), AsAdmin);
        await SendAsync($"PUT /v1/sites/eu {TestSites.UrlsOf(home)}");
        await TestNode.WhenRowsAsync(
            "the table is copied",
            [home, Follower],
            () => HasCopied(home, "us") && HasCopied(Follower, "eu")
        );
        return home;

        static bool HasCopied(TestNode node, string site)
        {
            using var rows = node.Store.Read();
            return SiteRow.Read(rows, site) is { Copied.IsEmpty: false };
        }
    }
}
