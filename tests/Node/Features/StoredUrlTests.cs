using System.Text;
using RaftCluster.Node.Features.Sites;
using RaftCluster.Node.Features.Subscriptions;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Features.Sites;
using RaftCluster.Tests.Node.Features.Subscriptions;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Features;

/// <summary>0.7.0 accepted and stored these URLs. The second of each pair is where it sent its requests.</summary>
public sealed class StoredUrlTests
{
    private const string Valid = "https://[::1]:1";

    [Theory]
    [InlineData("https://[::1/64]:1/hook?a=[::2/64]", "https://[::1]:1/hook?a=[::2/64]")]
    [InlineData("https://[::1]hook", "https://[::1]/hook")]
    [InlineData("https://[::ffff:7f01:/64]:1/hook", "https://[::ffff:7f01:0]:1/hook")]
    [InlineData("https://[::ffff:127.0.0.010]:1/hook", "https://[::ffff:127.0.0.10]:1/hook")]
    [InlineData("https://[::1%lo/64]:1/hook", "https://[::1%lo]:1/hook")]
    [InlineData("https://[::1%lo:1]:1/hook", "https://[::1]:1/hook")]
    public async Task Webhook_with_a_malformed_host_keeps_its_target(string stored, string meant)
    {
        await using var node = await TestNode.LeaderAsync();
        node.Subscriptions.Pusher = new TestPusher();
        var definition = $$"""{"table":"kv","push":{"url":"{{Valid}}"} }""";
        await node.ExpectAsync(201, "PUT", "/v1/subscriptions/hook", definition);

        await StoreAsync(node, SystemTables.Subscriptions, "hook", stored);

        Assert.Contains(stored, (await node.GetAsync("/v1/subscriptions/hook")).Text, StringComparison.Ordinal);
        Assert.Equal(200, (await node.GetAsync("/v1/subscriptions")).Status);
        using var rows = node.Store.Read();
        Assert.Equal(meant, SubscriptionRow.Find(rows, "hook")!.Definition.Push!.Url.OriginalString);
    }

    [Fact]
    public async Task Site_with_a_malformed_host_keeps_its_address()
    {
        await using var node = await TestSites.StartAsync("eu");
        await node.ExpectAsync(201, "PUT", "/v1/sites/us", $$"""{"urls":["{{Valid}}"]}""");

        await StoreAsync(node, SystemTables.Sites, "us", "https://[::1/64]:2");

        Assert.Equal(200, (await node.GetAsync("/v1/sites")).Status);
        using var rows = node.Store.Read();
        Assert.Equal(new Uri("https://[::1]:2"), Assert.Single(SiteRow.Read(rows, "us")!.Urls));
    }

    private static async Task StoreAsync(TestNode node, string table, string name, string url)
    {
        var key = Encoding.UTF8.GetBytes(name);
        using var rows = node.Store.Read();
        var json = Encoding.UTF8.GetString(rows.Get(table, key, rows.Position.Revision)!.Value.Span);
        var changed = Encoding.UTF8.GetBytes(json.Replace(Valid, url, StringComparison.Ordinal));
        await TestSites.ProposeAsync(node, new Operation.Put(table, key, changed, SystemTables.ContentType));
    }
}
