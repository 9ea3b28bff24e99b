using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Http;

namespace RaftCluster.Node.Features.SignIn;

/// <summary>
/// Handles the requests at <c>/v1/issuers</c>. An issuer is an identity provider whose JWTs the cluster accepts.
/// </summary>
internal static class IssuerEndpoint
{
    public const string Root = "/v1/issuers/";

    public const int MaxBodyLength = 256 << 10;

    private const string RefreshSuffix = "/refresh";

    /// <summary>Whether a path that begins with <see cref="Root"/> is that of a refresh.</summary>
    public static bool IsRefresh(string path) =>
        path.AsSpan(Root.Length).EndsWith(RefreshSuffix, StringComparison.Ordinal);

    /// <summary>
    /// The path and query that a follower requests when a JWT names an unknown key, so that the leader fetches the
    /// issuer's keys again. It is throttled, because anybody can send such a JWT.
    /// </summary>
    public static string ThrottledRefreshOf(string name) => $"{Root}{name}{RefreshSuffix}?throttled=true";

    public static ValueTask ListAsync(Call call) =>
        CheckOptions(call) is { } problem ? call.RejectAsync(problem) : ReadPath.RunAsync(call, new IssuerListing());

    public static ValueTask GetAsync(Call call) =>
        (ReadName(call, out var name) ?? CheckOptions(call)) is { } problem
            ? call.RejectAsync(problem)
            : ReadPath.RunAsync(call, new IssuerLookup(name));

    public static ValueTask DeleteAsync(Call call) =>
        (ReadName(call, out var name) ?? CheckOptions(call)) is { } problem
            ? call.RejectAsync(problem)
            : WritePath.RunAsync(call, new IssuerDeletion(name), body: default);

    /// <summary>Makes the leader fetch an issuer's public keys again.</summary>
    public static ValueTask RefreshAsync(Call call)
    {
        var flagProblem = call.Query.TakeFlag("throttled", out var isThrottled);
        return (ReadName(call, out var name) ?? flagProblem ?? CheckOptions(call)) is { } problem
            ? call.RejectAsync(problem)
            : LeaderPath.RunAsync(
                call,
                (request, deadline) => request.Node.Get<IssuerKeys>().ServeAsync(request, name, isThrottled, deadline)
            );
    }

    /// <summary>
    /// Defines an issuer. A caller whose token expires may not, because it could sign JWTs that outlive it. A
    /// definition that can never have a usable key is rejected too.
    /// </summary>
    public static async ValueTask PutAsync(Call call)
    {
        var problem = ReadName(call, out var name) ?? CheckOptions(call) ?? IssuerWrite.CheckCaller(call.Caller);
        using var request = await JsonRequest.ReadOrRejectAsync(call, problem, MaxBodyLength);
        if (request is null)
        {
            return;
        }

        problem = IssuerDefinition.Parse(request.Json, out var definition) is { } fault
            ? Rejections.OfInput(fault)
            : call.Api.Get<IssuerKeys>().Fetcher.Check(definition);
        await (
            problem is not null
                ? call.RejectAsync(problem)
                : WritePath.RunAsync(call, new IssuerWrite(name, definition), request.Body)
        );
    }

    /// <summary>
    /// Writes a request's body for the audit log. An invalid one is left out, because it may be a private key that was
    /// sent by mistake.
    /// </summary>
    public static void WriteAuditedBody(Utf8JsonWriter json, JsonElement body)
    {
        if (IssuerDefinition.Parse(body, out _) is null)
        {
            body.WriteTo(json);
        }
        else
        {
            json.WriteStringValue("(invalid)");
        }
    }

    private static Problem? ReadName(Call call, out string name)
    {
        var path = call.Target.Path;
        name = PercentEncoding.DecodeName(path.AsSpan()[Root.Length..(IsRefresh(path) ? ^RefreshSuffix.Length : ^0)]);
        return NodeName.IsValid(name) ? null : Problem.Malformed("name", $"an issuer's name must have {NodeName.Form}");
    }

    private static Problem? CheckOptions(Call call) =>
        call.Query.RejectUnknown()
        ?? call.Options switch
        {
            { Durability: Durability.Leader } => Problem.Malformed(
                HeaderNames.Durability,
                "Raft-Durability must be quorum or all for a change of an issuer"
            ),
            _ => null,
        };
}
