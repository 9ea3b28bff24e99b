using System.Collections.Immutable;
using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Http;
using RaftCluster.Shared;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// <c>PUT /v1/sites/{name}</c>: <c>{"urls":["http://us1:8001"]}</c> registers another site, <c>{"own":true}</c> gives
/// this cluster the name, and <c>{"join":"orders"}</c> permits a table of this cluster to be merged with that of the
/// others.
/// </summary>
internal static class SitePut
{
    private const int MaxBodyBytes = 64 << 10;
    public const int MaxUrls = 16;

    public static async ValueTask RespondAsync(Call call)
    {
        var problem = SitePath.Read(call, out var name) ?? call.Query.RejectUnknown();
        using var request = await JsonRequest.ReadOrRejectAsync(call, problem, MaxBodyBytes);
        if (request is null)
        {
            return;
        }

        if (ReadBody(request.Json, out var urls, out var tableToJoin) is { } fault)
        {
            await call.RejectAsync(Rejections.OfInput(fault));
            return;
        }

        // With "own" the list of URLs is empty, which makes SiteWrite name this cluster.
        Write write = tableToJoin is null ? new SiteWrite(name, urls) : new TableJoin(name, tableToJoin);
        await WritePath.RunAsync(call, write, request.Body);
    }

    /// <summary>
    /// Reads a body with exactly one of the members <c>urls</c>, <c>own</c> and <c>join</c>. For <c>own</c>, both
    /// results stay empty.
    /// </summary>
    /// <returns>The validation error; null if it is valid.</returns>
    private static ValidationError? ReadBody(JsonElement json, out ImmutableArray<Uri> urls, out string? tableToJoin)
    {
        urls = [];
        tableToJoin = null;
        if (json.ValueKind != JsonValueKind.Object || json.GetPropertyCount() != 1)
        {
            return new ValidationError(
                "",
                "must be {\"urls\":[\"http://host:port\"]} for another site, {\"own\":true} or {\"join\":\"TABLE\"}"
            );
        }

        var reader = new ObjectReader(json);
        if (reader.Optional("own") is { ValueKind: not JsonValueKind.True })
        {
            reader.Fail("own", "must be true");
        }

        tableToJoin = reader.Text("join");
        if (tableToJoin is not null && !TableNames.IsValid(tableToJoin))
        {
            reader.Fail("join", $"must be the name of a table: {TableNames.Form}");
        }

        urls = reader.Parse("urls", ReadUrls, absent: urls);
        reader.End();
        return reader.Fault;
    }

    private static ValidationError? ReadUrls(JsonElement json, out ImmutableArray<Uri> urls)
    {
        urls = [];
        if (json.ValueKind != JsonValueKind.Array || json.GetArrayLength() is 0 or > MaxUrls)
        {
            return new ValidationError("", $"must be a list of 1 to {MaxUrls} addresses of the site's nodes");
        }

        var read = ImmutableArray.CreateBuilder<Uri>();
        foreach (var item in json.EnumerateArray())
        {
            if (
                item.ValueKind != JsonValueKind.String
                || !UrlText.TryParse(item.GetString(), out var url)
                || (url.Scheme != Uri.UriSchemeHttp && url.Scheme != Uri.UriSchemeHttps)
                || url.PathAndQuery != "/"
                || url.UserInfo.Length > 0
            )
            {
                return new ValidationError(
                    JsonPaths.Item("", read.Count),
                    "is not a valid node address: expected http://host:port"
                );
            }

            read.Add(url);
        }

        urls = read.ToImmutable();
        return null;
    }
}

/// <summary><c>DELETE /v1/sites/{name}</c>: stops replicating from that site. The tables stay as they are.</summary>
internal static class SiteDelete
{
    public static ValueTask RespondAsync(Call call) =>
        (SitePath.Read(call, out var name) ?? call.Query.RejectUnknown()) is { } problem
            ? call.RejectAsync(problem)
            : WritePath.RunAsync(call, new SiteRemoval(name), body: default);
}

/// <summary><c>POST /v1/sites/{name}/failover</c> and <c>/failback</c>.</summary>
internal static class SiteFailoverEndpoint
{
    public static ValueTask FailOverAsync(Call call) =>
        RunAsync(
            call,
            call.Query.TakeFlag("force", out var isForced) ?? call.Query.RejectUnknown("force"),
            isForced ? FailoverKind.Forced : FailoverKind.Planned
        );

    public static ValueTask FailBackAsync(Call call) =>
        RunAsync(call, call.Query.RejectUnknown(), FailoverKind.Failback);

    private static ValueTask RunAsync(Call call, Problem? ofQuery, FailoverKind kind) =>
        (SitePath.Read(call, out var name) ?? ofQuery) is { } problem
            ? call.RejectAsync(problem)
            : WritePath.RunAsync(call, new FailoverWrite(name, kind), body: default);
}
