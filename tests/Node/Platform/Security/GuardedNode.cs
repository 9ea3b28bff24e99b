using System.Text;
using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Node.Api;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Security;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Platform.Security;

/// <summary>A leader that asks for tokens, and both of its protocols.</summary>
internal sealed class GuardedNode(TestNode node, string file) : IAsyncDisposable
{
    public const string Admin = "an-administrators-token-of-the-file";

    public TestNode Node => node;

    public static async Task<GuardedNode> StartAsync(Func<NodeOptions, NodeOptions>? change = null)
    {
        var file = Path.GetTempFileName();
        await File.WriteAllTextAsync(file, Admin);
        var admins = AdminTokens.Open(file, TimeProvider.System, NullLogger.Instance);
        var node = await TestNode.LeaderAsync(options =>
            (change?.Invoke(options) ?? options) with
            {
                Security = NodeSecurity.None with { Admins = admins },
            }
        );
        return new GuardedNode(node, file);
    }

    public static string Base64(string text) => Convert.ToBase64String(Encoding.UTF8.GetBytes(text));

    /// <summary>Sends <c>VERB TARGET BODY</c>. A body may write <c>'</c> for quotes.</summary>
    public Task<Answer> SendAsync(string request, string token = Admin)
    {
        var parts = request.Replace('\'', '"').Split(' ', 3);
        string[] type = parts[0] == "PATCH" ? ["Content-Type: application/merge-patch+json"] : [];
        return node.SendAsync(
            parts[0],
            parts[1],
            parts.ElementAtOrDefault(2),
            [$"Authorization: Bearer {token}", .. type]
        );
    }

    /// <summary>Sends a request that must succeed.</summary>
    public async Task<Answer> DoAsync(string request, string token = Admin)
    {
        var answer = await SendAsync(request, token);
        Assert.True(answer.Status < 300, $"{request}: {answer.Text}");
        return answer;
    }

    public async Task<string> MakeTokenAsync(string name, string body) =>
        (await DoAsync($"PUT /v1/tokens/{name} {body}")).Json.GetProperty("token").GetString()!;

    /// <summary>Disables a token, role or issuer, as a restore does.</summary>
    public void Disable(string kind, string name)
    {
        var (key, patch) = (Encoding.UTF8.GetBytes(name), Encoding.UTF8.GetBytes("{\"disabled\":true}"));
        var merge = new Operation.Patch(Enabling.TableOf(kind), key, patch, MustExist: true);
        node.Consensus.Apply(EntryCodec.EncodeTransaction(Transaction.Of(merge)));
    }

    public async Task<long> GrantLeaseAsync(string token = Admin) =>
        (await DoAsync("POST /v1/leases {'ttl':'1h'}", token)).Json.GetProperty("id").GetInt64();

    public async ValueTask DisposeAsync()
    {
        await node.DisposeAsync();
        File.Delete(file);
    }
}
