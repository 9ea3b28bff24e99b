using RaftCluster.Node.Api;
using RaftCluster.Node.Http.OpenApi;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Http.Access;

/// <summary><c>GET /v1/whoami</c>: the caller's name and rights, as this node sees them.</summary>
internal static class WhoAmI
{
    /// <summary>The caller of a node that requires no tokens.</summary>
    private static readonly Caller _anyone = new("", Right.Admin, []);

    public static ValueTask RespondAsync(Call call)
    {
        if (call.Query.RejectUnknown() is { } problem)
        {
            return call.RejectAsync(problem);
        }

        // In a GET, call.Caller has been reduced to its rights to read. So look it up again, to list all its rights.
        var credentials = HttpCredentials.Of(call.Request, call.Api.Options.Security);
        var caller = call.Api.Authenticator?.Find(credentials) ?? call.Caller ?? _anyone;
        call.SetHeaders(StatusCodes.Status200OK, call.Api.Store.Applied.Revision);
        CacheHeaders.ForbidStoring(call.Response);
        var body = new IdentityBody(
            caller.Name,
            caller.Expires?.UtcDateTime,
            [.. RightsOf(caller)],
            caller.RuleNotes?.Ignored.ToArray() ?? [],
            caller.Without == Capability.None ? null : [.. Capabilities.NamesOf(caller.Without)]
        );
        return call.EndJsonAsync(body, ResponseJson.Default.IdentityBody);
    }

    public static EndpointSpec Describe() =>
        new("getCaller", "The caller's name and rights.")
        {
            Description = "This endpoint also accepts a JWT that matches none of its issuer's rules.",
            Parameters = RequestHeaders.OfNode,
            Responses = [new(200, "The caller.", Body.Json(ResponseJson.Default.IdentityBody))],
        };

    /// <summary>
    /// Returns up to three items. A JWT can have different scopes (tables or key prefixes) for writing and for reading,
    /// and the right to monitor besides.
    /// </summary>
    private static IEnumerable<RightBody> RightsOf(Caller caller)
    {
        var writer = caller.AsWriter();
        var reader = caller.AsReader();
        var writes = writer.Right >= Right.Write;
        if (writes)
        {
            yield return BodyOf(writer.Right, writer.On);
        }

        // Writing includes reading, so list only the readable scopes that the item above does not cover.
        var onlyRead = reader.On.Where(scope => !writes || !writer.Covers(scope)).ToList();
        var hasRightBelowWrite = reader.Right is > Right.None and < Right.Write;
        if (hasRightBelowWrite && (!reader.IsLimited || onlyRead.Count > 0))
        {
            yield return BodyOf(reader.Right, onlyRead);
        }

        // A JWT that is limited to scopes may monitor only if a rule for all rows allows that, so it is listed
        // separately. Only JWTs have RuleNotes, and their WhyNoRights is null if the rules gave any right. Without has
        // the capabilities that the caller lacks.
        var isLimitedJwtWithRights = reader is { RuleNotes.WhyNoRights: null, IsLimited: true };
        var mayMonitor = !reader.Without.HasFlag(Capability.Monitor);
        if (isLimitedJwtWithRights && mayMonitor)
        {
            yield return BodyOf(Right.Monitor, on: []);
        }
    }

    private static RightBody BodyOf(Right right, IReadOnlyList<Scope> on) =>
        new(Rights.Text(right), on.Count > 0 ? [.. on.Select(static scope => scope.ToString())] : null);
}

[Described(Name = "Identity")]
internal sealed record IdentityBody(
    [Described("The token's name, or ISSUER:SUB for a JWT. Empty if no token is required.")] string Name,
    [Described("When the token expires. Absent if it never expires.")] DateTime? Expires,
    [Described("What the caller may do. The caller has the rights of all items combined.")] RightBody[] Rights,
    [Described("The JWT claim values that could not be turned into an access scope, each with the reason.")]
        string[] Ignored,
    [Described("The parts of the API that the caller may not use: monitor, leases or subscriptions. Absent if none.")]
        string[]? Without
);

internal sealed record RightBody(
    [Described(Values = ["monitor", "read", "write", "admin", "site", "replica"])] string Role,
    [Described("The rows that the role is limited to. If absent, the role covers all rows.")] string[]? On
);
