using System.Globalization;
using System.Net;
using System.Text;
using RaftCluster.Node.Api;
using RaftCluster.Node.Http.Access;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Replication.Sites;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http.Sites;

/// <summary>
/// The HTTP implementation of <see cref="IHomeChannel"/>: it sends a client's request to the home of its rows (the one
/// site that may write them), and relays the response.
/// </summary>
/// <param name="call">The request.</param>
/// <param name="row">Its row; null for a transaction or a batch.</param>
/// <param name="body">The body to send.</param>
/// <param name="here">Serves the request in this cluster.</param>
internal sealed class HomeChannel(Call call, HomeRoute? row, byte[] body, Func<ValueTask> here) : IHomeChannel
{
    /// <summary>
    /// The path is built from the key that was checked, because the client's text could name another row once it is
    /// normalized.
    /// </summary>
    private string Path => row switch
    {
        null => call.Target.Path,
        { Key.Length: 0 } => $"/v1/tables/{row.Table}/rows",
        _ => $"/v1/tables/{row.Table}/rows/{PercentEncoding.EncodeSegment(row.Key)}",
    };

    /// <inheritdoc/>
    public long Lease => row is null ? 0 : EarlyRefusal.LeaseNamed(call);

    /// <inheritdoc/>
    public ValueTask<HomeReply> SendAsync(SiteRow site, Precondition when, Deadline deadline, long lease = 0) =>
        ExchangeAsync(site, call.Method, Path + Query(lease), HeadersFor(site, when), deadline);

    /// <inheritdoc/>
    public ValueTask<HomeReply> LookAsync(SiteRow site, bool withVersion, Deadline deadline) => withVersion
        ? ExchangeAsync(site, HttpMethods.Get, $"{Path}?conflicts=true", [], deadline, readsVersion: true)
        : ExchangeAsync(site, HttpMethods.Head, Path, [], deadline);

    /// <inheritdoc/>
    public ValueTask AnswerHereAsync() => here();

    /// <inheritdoc/>
    public ValueTask RelayAsync(HomeReply reply)
    {
        var answer = (HomeAnswer)reply;
        call.SetHeaders(answer.Status, call.Api.Store.Applied.Revision);
        var headers = call.Response.Headers;
        headers.ContentType = answer.ContentType;
        headers.XContentTypeOptions = "nosniff";
        headers.ContentSecurityPolicy = "sandbox";
        headers[HeaderNames.Conflicts] = answer.Conflicts;
        return call.EndAsync(answer.Body);
    }

    /// <inheritdoc/>
    public ValueTask ShowAsync(HomeReply reply, long revision, Row? row)
    {
        var answer = (HomeAnswer)reply;
        var json = answer.Json!;
        foreach (var (part, _) in HomeAnswer.PartsOf(json).Where(
            static one => one.Part.ContainsKey("revision")).ToList())
        {
            part["revision"] = revision;
            // The lease id belongs to the other cluster.
            part.Remove("lease");
        }

        call.SetHeaders(answer.Status, revision);
        if (row is not null && json.ContainsKey("version"))
        {
            json["version"] = row.Version;
            call.Response.Headers.ETag = Call.ETag(revision);
            call.Response.Headers[HeaderNames.Version] = row.Version.ToString(CultureInfo.InvariantCulture);
        }

        call.Response.Headers.Location = answer.Location;
        call.Response.ContentType = "application/json";
        return call.EndAsync(Encoding.UTF8.GetBytes(json.ToJsonString()));
    }

    /// <summary>
    /// Whether an option is forwarded unchanged. The others apply only to this cluster, or are set again.
    /// </summary>
    private static bool IsPassedOn(RequestOption term) =>
        term is RequestOption.Durability or RequestOption.Fence or RequestOption.Resolve
        or RequestOption.W or RequestOption.R or RequestOption.Sloppy;

    private async ValueTask<HomeReply> ExchangeAsync(
        SiteRow site, string method, string target, List<(string Name, string? Value)> headers, Deadline deadline,
        bool readsVersion = false)
    {
        if (site.IsSuspended)
        {
            return new HomeReply(HomeOutcome.Unsent, "to which this restored site does not talk yet");
        }

        var why = "it does not respond in time";
        var client = call.Api.Sites!.Client;
        var isWrite = !HttpMethods.IsGet(method) && !HttpMethods.IsHead(method);
        foreach (var url in client.AddressesOf(site).TakeWhile(_ => !deadline.IsOver))
        {
            using var content = new ForwardedBody(body);
            using var request = new HttpRequestMessage(
                new HttpMethod(method), SiteClient.At(url, target))
            { Content = isWrite ? content : null };
            headers.ForEach(header => request.Headers.TryAddWithoutValidation(header.Name, header.Value));
            // The other site must not forward it back, even if the home has moved.
            request.Headers.TryAddWithoutValidation(HeaderNames.Site, "here");
            request.Headers.TryAddWithoutValidation(HeaderNames.Wait, Duration.Format(deadline.LeftForLeader));
            if (call.Request.ContentType is { } type)
            {
                content.Headers.TryAddWithoutValidation("Content-Type", type);
            }

            try
            {
                using var answer = await client.SendAsync(
                    site.Name, request, HttpCompletionOption.ResponseContentRead, deadline.Token);
                if (answer.StatusCode is HttpStatusCode.Unauthorized or HttpStatusCode.Forbidden)
                {
                    // The client's token was accepted here. It is this site's token that lacks rights.
                    return new HomeReply(HomeOutcome.Unsent, "which rejects this one's token: see --site-tokens");
                }

                if (answer.StatusCode >= HttpStatusCode.InternalServerError)
                {
                    client.Avoid(url);
                }

                var read = HomeAnswer.Of(answer, await answer.Content.ReadAsByteArrayAsync(deadline.Token));
                if (isWrite)
{
return read.OfWrite(isOfRow: row is not null);
}

if (readsVersion)
{
return read.OfVersions();
}

return read;
            }
            catch (Exception failed)
                when (failed is HttpRequestException or IOException or OperationCanceledException or LinkFault)
            {
                client.Avoid(url);
                if (content.Begun)
                {
                    return new HomeReply(HomeOutcome.Unanswered, "and no response came");
                }

                why = LinkFault.Of(failed).Message;
            }
        }

        return new HomeReply(HomeOutcome.Unsent, $"and {why}");
    }

    private List<(string Name, string? Value)> HeadersFor(SiteRow site, Precondition when)
    {
        List<(string Name, string? Value)> headers =
        [
            .. call.Request.Headers
                .Where(static header => RequestOptionNames.Headers.TryGetValue(header.Key, out var term)
                    && IsPassedOn(term))
                .SelectMany(static header => header.Value.Select(value => (header.Key, value))),
        ];
        if (when.Kind != PreconditionKind.None)
        {
            var tag = when.Kind == PreconditionKind.RevisionIn ? Call.ETag(when.Revisions[0]) : "*";
            headers.Add((when.Kind == PreconditionKind.Absent ? HeaderNames.IfNoneMatch : HeaderNames.IfMatch, tag));
        }

        // The home sees one token for all callers of this site, so the key must identify the caller.
        var key = call.Options.IdempotencyKey is { } stated ? Proposals.KeyOf(call, stated, 0)?.Key : null;
        if (key is not null)
        {
            headers.Add((HeaderNames.IdempotencyKey, key));
        }

        if (site.Format >= PageFormats.Second)
        {
            // Each attempt may translate the tags differently. The hash shows that it is still the same request.
            var hash = key is not null && !call.Options.When.Revisions.IsEmpty ? $" {call.HashOf(body)}" : "";
            headers.Add((HeaderNames.FromSite, RequestRouter.OwnSiteOf(call.Api) + hash));
        }

        return headers;
    }

    private string Query(long lease)
    {
        var kept = call.Target.Query.Split('&', StringSplitOptions.RemoveEmptyEntries)
            .Select(static pair =>
                pair.Split('=', 2).Select(static text => PercentEncoding.DecodeQuery(text) ?? "").ToArray())
            .Where(static pair => !RequestOptionNames.Parameters.TryGetValue(pair[0], out var stated)
                || IsPassedOn(stated.Term))
            .Where(pair => row is null || pair[0] != "lease")
            .Select(static pair => string.Join('=', pair.Select(Uri.EscapeDataString)))
            .Concat(lease == 0 ? [] : [string.Create(CultureInfo.InvariantCulture, $"lease={lease}")]);
        return string.Join('&', kept) is { Length: > 0 } query ? $"?{query}" : "";
    }
}
