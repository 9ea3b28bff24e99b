using System.Text.Json;
using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Client;
using RaftCluster.Node.Api;
using RaftCluster.Node.Platform.Security;
using RaftCluster.Tests.Client;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.Node.Platform.Security;

namespace RaftCluster.Tests.Node.Api.Access;

/// <summary>A leader and a follower that ask for tokens. Balances fill only when a test moves their clock.</summary>
public abstract class LimitedPair : IAsyncLifetime
{
    private readonly string _file = Path.GetTempFileName();

    private protected VirtualTime Clock { get; } = new(jumps: false);

    private protected GuardedNode Leader { get; private set; } = null!;

    private protected GuardedNode Follower { get; private set; } = null!;

    private protected static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        await File.WriteAllTextAsync(_file, GuardedNode.Admin);
        Assert.Null(NodeSecurity.Open(null, _file, TimeProvider.System, NullLogger.Instance, out var security));
        var (leader, follower) = await TestNode.PairAsync(options => options with { Security = security });
        foreach (var node in (TestNode[])[leader, follower])
        {
            node.Services.Accounts = new CallerAccounts(CallerAccounts.MaxCapacity, Clock);
        }

        Leader = new GuardedNode(leader, _file);
        Follower = new GuardedNode(follower, _file);
    }

    public async ValueTask DisposeAsync()
    {
        await Follower.DisposeAsync();
        await Leader.DisposeAsync();
        GC.SuppressFinalize(this);
    }

    private protected GuardedNode NodeAt(bool follower) => follower ? Follower : Leader;

    /// <summary>Makes the token <c>web</c>, which may write everything within limits such as <c>'open':2</c>.</summary>
    private protected Task<string> TokenAsync(string limits) =>
        Leader.MakeTokenAsync("web", $"{{'role':'write','limits':{{{limits}}}}}");

    /// <summary>One figure of what a node reports about the token <c>web</c>; 0 if it does not list it.</summary>
    private protected static async Task<long> UsageAsync(GuardedNode node, string figure) =>
        (await node.DoAsync("GET /v1/node/callers"))
            .Json.GetProperty("items")
            .EnumerateArray()
            .Where(item => item.GetProperty("name").ValueEquals("web"))
            .Sum(item => item.GetProperty(figure).GetInt64());

    private protected static Task WaitForUsageAsync(GuardedNode node, string figure, Func<long, bool> isSo) =>
        Eventually.HoldsAsync(figure, async () => isSo(await UsageAsync(node, figure)));

    private protected static void AssertLimited(Http.Answer answer, string limit)
    {
        Assert.Equal((429, "rate-limited", "not-applied"), (answer.Status, answer.Code, answer.Outcome));
        Assert.Equal(limit, answer.Json.GetProperty("limit").GetString());
        Assert.Equal(JsonValueKind.True, answer.Json.GetProperty("retryable").ValueKind);
        Assert.NotNull(answer["Retry-After"]);
    }

    /// <summary>A client that moves the clock instead of waiting for <c>Retry-After</c>.</summary>
    private protected RaftClusterClient ClientOf(GuardedNode node, string token, TimeProvider? time = null) =>
        new(
            new RaftClusterOptions
            {
                Endpoints = [node.Node.Self.Url],
                Token = token,
                Handler = new SkipsWaits(Clock),
                Patience = TimeSpan.FromMinutes(2),
                Time = time ?? TimeProvider.System,
            }
        );

    private sealed class SkipsWaits(VirtualTime clock) : DelegatingHandler(new SocketsHttpHandler())
    {
        protected override async Task<HttpResponseMessage> SendAsync(
            HttpRequestMessage request,
            CancellationToken cancellationToken
        )
        {
            var response = await base.SendAsync(request, cancellationToken);
            clock.Advance(response.Headers.RetryAfter?.Delta ?? TimeSpan.Zero);
            response.Headers.RetryAfter = null;
            return response;
        }
    }
}
