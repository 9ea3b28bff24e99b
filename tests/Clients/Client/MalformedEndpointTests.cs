using System.Globalization;
using System.Net;
using Microsoft.Extensions.DependencyInjection;
using RaftCluster.Cli;
using RaftCluster.Client;
using RaftCluster.Tests.Cli;

namespace RaftCluster.Tests.Client;

/// <summary>The client and raftctl accept an IPv6 host with a prefix length, and ignore the length.</summary>
public sealed class MalformedEndpointTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Endpoint_of_raftctl_reaches_its_node()
    {
        await using var node = await StartAsync();
        var prompt = new Prompt { Clock = TimeProvider.System };

        var code = await prompt.RunAsync("table", "list", "--endpoints", MalformedUrlOf(node));

        Assert.True(code == ExitCodes.Ok, $"exit code {code}: {prompt.Error}");
    }

    [Fact]
    public async Task Endpoint_in_settings_reaches_its_node()
    {
        await using var node = await StartAsync();
        var services = new ServiceCollection();
        _ = services.AddRaftCluster(settings => settings.Endpoints.Add(MalformedUrlOf(node)));
        await using var provider = services.BuildServiceProvider();

        var tables = await provider
            .GetRequiredService<RaftClusterClient>()
            .Tables.ListAsync(cancellation: Cancellation);

        Assert.Equal("kv", Assert.Single(tables).Name);
    }

    [Fact]
    public async Task Issuer_whose_keys_have_such_a_host_is_listed()
    {
        const string Issuers =
            """{"items":[{"name":"a","issuer":"i","audience":"x","keysUrl":"https://[::1/64]/keys","keyIds":[],"revision":3}]}""";
        using var script = new Script();
        using var client = script.Json(200, Issuers).Client(new VirtualTime());

        var issuer = Assert.Single(await client.Issuers.ListAsync(cancellation: Cancellation));

        Assert.Equal(new Uri("https://[::1]/keys"), issuer.KeysUrl);
    }

    private static async Task<FakeNode> StartAsync()
    {
        Needs.Loopback(IPAddress.IPv6Loopback);
        var node = await FakeNode.StartAsync();
        _ = node.On("GET", "/v1/tables", 200, """{"revision":1,"items":[{"name":"kv"}]}""");
        return node;
    }

    private static string MalformedUrlOf(FakeNode node) =>
        string.Create(CultureInfo.InvariantCulture, $"http://[::ffff:127.0.0.1/96]:{new Uri(node.Url).Port}");
}
