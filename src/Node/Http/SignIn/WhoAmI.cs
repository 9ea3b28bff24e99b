using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Http.Access;
using RaftCluster.Node.Http.OpenApi;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Http.SignIn;

/// <summary><c>GET /v1/whoami</c>: the caller's name and rights, as this node sees them.</summary>
internal static class WhoAmI
{
    /// <summary>The caller of a node that requires no tokens.</summary>
    private static readonly Caller _anyone = new("", Right.Admin, []);

    /// <summary>Handles the request.</summary>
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
        call.Response.Headers.CacheControl = "no-store";
        return call.EndJsonAsync(json =>
        {
            json.WriteString("name", caller.Name);
            if (caller.Expires is { } expires)
            {
                json.WriteString("expires", expires.UtcDateTime);
            }

            json.WriteStartArray("rights");
            WriteRights(json, caller);
            json.WriteEndArray();
            WriteTexts(json, "ignored", caller.RuleNotes?.Ignored ?? []);
        });
    }

    public static EndpointSpec Describe() =>
        new("getCaller", "The caller's name and rights.")
        {
            Description = "It also responds to a JWT that no rule fits.",
            Parameters = RequestHeaders.OfNode,
            Responses = [new(200, "The caller.", Body.Json(Named("Identity", DescribeBody())))],
        };

    private static Schema DescribeBody() =>
        ObjectOf(
            Required("name", Text, "The token's name, or ISSUER:SUB for a JWT. Empty if no token is required."),
            Optional("expires", Timestamp, "When the token expires. Absent for never."),
            Required(
                "rights",
                ArrayOf(
                    ObjectOf(
                        Required("role", Words(Rights.Names)),
                        Optional("on", ArrayOf(Text), "The rows that the role is limited to. Absent for all.")
                    )
                ),
                "What the caller may do. The items add up."
            ),
            Required("ignored", ArrayOf(Text), "The values of a JWT's claims that gave no scope, each with the reason.")
        );

    /// <summary>
    /// Writes up to three items. A JWT can have different scopes (tables or key prefixes) for writing and for reading,
    /// and the right to monitor besides.
    /// </summary>
    private static void WriteRights(Utf8JsonWriter json, Caller caller)
    {
        var writer = caller.AsWriter();
        var reader = caller.AsReader();
        var writes = writer.Right >= Right.Write;
        if (writes)
        {
            WriteRight(json, writer.Right, writer.On);
        }

        // Writing includes reading, so list only the readable scopes that the item above does not cover.
        var onlyRead = reader.On.Where(scope => !writes || !writer.Covers(scope)).ToList();
        var hasRightBelowWrite = reader.Right is > Right.None and < Right.Write;
        if (hasRightBelowWrite && (!reader.IsLimited || onlyRead.Count > 0))
        {
            WriteRight(json, reader.Right, onlyRead);
        }

        // A JWT that is limited to scopes may monitor only if a rule for all rows allows that, so it is listed
        // separately. Only JWTs have RuleNotes, and their WhyNoRights is null if the rules gave any right. Without has
        // the capabilities that the caller lacks.
        var isLimitedJwtWithRights = reader is { RuleNotes.WhyNoRights: null, IsLimited: true };
        var mayMonitor = !reader.Without.HasFlag(Capability.Monitor);
        if (isLimitedJwtWithRights && mayMonitor)
        {
            WriteRight(json, Right.Monitor, on: []);
        }
    }

    private static void WriteRight(Utf8JsonWriter json, Right right, IReadOnlyList<Scope> on)
    {
        json.WriteStartObject();
        json.WriteString("role", Rights.Text(right));
        if (on.Count > 0)
        {
            WriteTexts(json, "on", on.Select(static scope => scope.ToString()));
        }

        json.WriteEndObject();
    }

    private static void WriteTexts(Utf8JsonWriter json, string name, IEnumerable<string> texts)
    {
        json.WriteStartArray(name);
        foreach (var text in texts)
        {
            json.WriteStringValue(text);
        }

        json.WriteEndArray();
    }
}
