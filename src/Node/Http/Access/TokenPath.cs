using System.Text;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Http.Access;

/// <summary>Parses the path and checks the options of requests about tokens.</summary>
internal static class TokenPath
{
    public const string Root = "/v1/tokens/";

    /// <summary>Reads a token's name from the path.</summary>
    /// <returns>The error; null if it is valid.</returns>
    public static Problem? Read(Call call, out string name)
    {
        name = PercentEncoding.Decode(call.Target.Path.AsSpan(Root.Length)) is { } bytes
            ? Encoding.UTF8.GetString(bytes)
            : "";
        return TokenName.IsValid(name)
            ? null
            : Problem.Malformed("name", $"name is not a valid token name: it must have {TokenName.Form}");
    }

    /// <summary>Rejects options that make no sense for a token.</summary>
    public static Problem? RejectOptions(RequestOptions options)
    {
        if (options.Durability == Durability.Leader)
        {
            return Problem.Malformed(
                HeaderNames.Durability,
                "durability 'leader' is not allowed, because a token change must not be lost: use quorum or all"
            );
        }

        return null;
    }
}

/// <summary><c>DELETE /v1/tokens/{name}</c>: revokes a token.</summary>
internal static class TokenDelete
{
    public static ValueTask RespondAsync(Call call) =>
        (TokenPath.Read(call, out var name) ?? call.Query.RejectUnknown() ?? TokenPath.RejectOptions(call.Options))
            is { } problem
            ? call.RejectAsync(problem)
            : WritePath.RunAsync(call, new TokenRevocation(name), body: default);
}
