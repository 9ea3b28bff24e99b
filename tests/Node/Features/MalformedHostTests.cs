using System.Collections;
using System.Net;
using System.Text;
using RaftCluster.Node.Features.Sites;
using RaftCluster.Node.Features.Subscriptions;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Features.Sites;
using RaftCluster.Tests.Node.Features.Subscriptions;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Features;

/// <summary>0.7.0 accepted and stored these URLs. The second of each pair is where it sent its requests.</summary>
public sealed class MalformedHostTests
{
    private const string Valid = "https://[::1]:1";

    public static TheoryData<string, string> Webhooks =>
        new()
        {
            { "https://[::1/64]:1/hook?a=[::2/64]", "https://[::1]:1/hook?a=[::2/64]" },
            { "https://[::1]hook", "https://[::1]/hook" },
            { "https://[::ffff:7f01:/64]:1/hook", "https://[::ffff:7f01:0]:1/hook" },
            { "https://[::ffff:127.0.0.010]:1/hook", "https://[::ffff:127.0.0.10]:1/hook" },
            { "https://[::1%lo/64]:1/hook", "https://[::1%lo]:1/hook" },
            { "https://[::1%lo:1]:1/hook", "https://[::1]:1/hook" },
        };

    [Theory]
    [MemberData(nameof(Webhooks))]
    public async Task Webhook_can_be_created_with_a_malformed_host(string typed, string meant)
    {
        await using var node = await TestNode.LeaderAsync();
        node.Subscriptions.Pusher = new TestPusher();

        await node.ExpectAsync(
            201,
            "PUT",
            "/v1/subscriptions/hook",
            $$"""{"table":"kv","push":{"url":"{{typed}}"} }"""
        );

        Assert.Contains($"\"{meant}\"", (await node.GetAsync("/v1/subscriptions/hook")).Text, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("https://[::1/64]:2", 201)]
    [InlineData("https://[::1/128]:2", 400)]
    [InlineData("https://[::1/]:2", 400)]
    [InlineData("https://[::1:]:2", 400)]
    [InlineData("https://user@[::1/64]:2", 400)]
    public async Task Site_can_be_added_with_a_host_that_was_accepted_before(string typed, int status)
    {
        await using var node = await TestSites.StartAsync("eu");

        await node.ExpectAsync(status, "PUT", "/v1/sites/us", $$"""{"urls":["{{typed}}"]}""");

        using var rows = node.Store.Read();
        Assert.Equal(status == 201 ? new Uri("https://[::1]:2") : null, SiteRow.Read(rows, "us")?.Urls.Single());
    }

    [Fact]
    public void Options_with_malformed_hosts_keep_their_meaning()
    {
        string[] arguments =
        [
            "--node=n1",
            "--data=d",
            "--http=http://[::1/64]:8001",
            "--join=http://[::1/64]:8002",
            "--allow-origin=http://[::1/64]:5173",
            "--otlp-endpoint=http://[::1/64]:4318",
            "--http-hosts=fd00::/64,[fd00::5/64],fe80::1%veth0@if5",
        ];

        var options = Assert.IsType<OptionsResult.Valid>(OptionReader.Read(arguments, new Hashtable())).Options;

        Assert.Equal(new Uri("http://[::1]:8001"), options.Http);
        Assert.Equal(new Uri("http://[::1]:8002"), Assert.Single(options.Join));
        Assert.Equal("http://[::1]:5173", Assert.Single(options.AllowedOrigins));
        Assert.Equal(new Uri("http://[::1]:4318"), options.Otlp?.Endpoint);
        Assert.Equal<string>(["fd00::/64", "[fd00::5/64]", "fe80::1%veth0@if5"], options.HttpHosts);
    }

    [Fact]
    public void Last_octet_with_a_leading_zero_stays_decimal()
    {
        string[] arguments =
        [
            "--node=n1",
            "--data=d",
            "--insecure",
            "--peer=[64:ff9b::10.0.0.010]:9001",
            "--members=n1=http://127.0.0.1:8001/[64:ff9b::10.0.0.010]:9001",
            "--listen=::ffff:10.0.0.010",
            "--webhook-allow=[::ffff:10.0.0.010]:443,fd00::10.0.0.016/124",
        ];

        var options = Assert.IsType<OptionsResult.Valid>(OptionReader.Read(arguments, new Hashtable())).Options;

        Assert.Equal(IPAddress.Parse("64:ff9b::10.0.0.10"), options.Peer.Ip);
        Assert.Equal(IPAddress.Parse("10.0.0.10"), options.HttpEndPoint.Address);
        Assert.Null(options.WebhookAllow.Validate(new Uri("https://10.0.0.10")));
        Assert.Null(options.WebhookAllow.Validate(new Uri("https://[fd00::10.0.0.17]")));
        Assert.NotNull(options.WebhookAllow.Validate(new Uri("https://10.0.0.8")));
    }

    [Theory]
    [InlineData("--listen=::ffff:127.0.0.1")]
    [InlineData("--http=http://[::ffff:127.0.0.1]:8001", "--peer=[::ffff:127.0.0.1]:7001")]
    public void Node_listens_on_the_IPv4_form_of_a_mapped_address(params string[] addresses)
    {
        var read = OptionReader.Read(["--node=n1", "--data=d", .. addresses], new Hashtable());

        var options = Assert.IsType<OptionsResult.Valid>(read).Options;
        Assert.Equal(IPAddress.Loopback, options.HttpEndPoint.Address);
        Assert.Equal(IPAddress.Loopback, options.PeerEndPoint.Address);
    }

    [Theory]
    [InlineData("[::1]:8001")]
    [InlineData("[::1]/path")]
    [InlineData("raft.example.com:8001")]
    [InlineData("10.0.0.0/8")]
    [InlineData("user@[::1")]
    [InlineData("user@raft.example.com/")]
    [InlineData("us%65r@raft.example.com/")]
    public void Host_name_with_more_than_a_host_is_rejected(string host)
    {
        var read = OptionReader.Read(["--node=n1", "--data=d", $"--http-hosts={host}"], new Hashtable());

        var error = Assert.Single(Assert.IsType<OptionsResult.Invalid>(read).Errors);
        Assert.Contains("is not a host name", error, StringComparison.Ordinal);
    }

    [Theory]
    [MemberData(nameof(Webhooks))]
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
