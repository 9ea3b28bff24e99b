using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Client;
using RaftCluster.Extensions.Caching;
using RaftCluster.Node.Platform.Security;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Integrations;

/// <summary>A service whose token covers only its own rows.</summary>
public sealed class LimitedTokenTests : IAsyncLifetime
{
    private const string Admin = "an-administrators-token-of-the-file";

    private readonly string _file = Path.GetTempFileName();
    private TestNode _node = null!;
    private RaftClusterClient _admin = null!;
    private RaftClusterClient _shop = null!;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private RaftClusterCache Cache => new(_shop, new RaftClusterCacheOptions { InstanceName = "shop:" });

    public async ValueTask InitializeAsync()
    {
        await File.WriteAllTextAsync(_file, Admin, Cancellation);
        _node = await TestNode.LeaderAsync(options =>
            options with
            {
                Security = new NodeSecurity(null, AdminTokens.Open(_file, TimeProvider.System, NullLogger.Instance)),
            }
        );
        var options = new RaftClusterOptions { Endpoints = [_node.Self.Url], Patience = TimeSpan.FromMinutes(4) };
        _admin = new RaftClusterClient(options with { Token = Admin });
        var token = await _admin.Tokens.CreateAsync("shop", TokenRole.Write, ["cache/shop:"], Cancellation);
        _shop = new RaftClusterClient(options with { Token = token });
    }

    public async ValueTask DisposeAsync()
    {
        _shop.Dispose();
        _admin.Dispose();
        await _node.DisposeAsync();
        File.Delete(_file);
    }

    [Fact]
    public async Task Health_is_good_until_the_token_is_revoked()
    {
        var check = new RaftClusterHealthCheck(_shop);
        var context = new HealthCheckContext
        {
            Registration = new("raft", check, failureStatus: null, tags: null, TimeSpan.FromMinutes(4)),
        };
        var before = _node.Store.Applied.Revision;

        Assert.Equal(HealthStatus.Healthy, (await check.CheckHealthAsync(context, Cancellation)).Status);

        Assert.Equal(before, _node.Store.Applied.Revision);
        await _admin.Tokens.RevokeAsync("shop", Cancellation);
        Assert.Equal(HealthStatus.Unhealthy, (await check.CheckHealthAsync(context, Cancellation)).Status);
    }

    [Fact]
    public async Task Cache_says_how_its_missing_table_is_made()
    {
        var refused = await Assert.ThrowsAsync<RaftClusterException>(() =>
            Cache.SetAsync("k", [1], new(), Cancellation)
        );

        Assert.Contains("raftctl table create cache --leaderless", refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Cache_keeps_hashed_keys_and_parts_within_its_instance()
    {
        await _admin.Tables.DefineAsync(
            "cache",
            new TableDefinition { Leaderless = new() },
            cancellation: Cancellation
        );
        (string Key, int Length)[] entries = [(new('k', 2000), 1), ("~key/", 2), ("long", 600_000)];

        foreach (var (key, length) in entries)
        {
            await Cache.SetAsync(key, new byte[length], new(), Cancellation);
            Assert.Equal(length, (await Cache.GetAsync(key, Cancellation))?.Length);
            await Cache.RemoveAsync(key, Cancellation);
        }

        Assert.Equal(0, await _admin.Table("cache").CountAsync(new(), cancellation: Cancellation));
    }
}
