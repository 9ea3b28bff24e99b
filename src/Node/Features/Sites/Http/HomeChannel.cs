using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Text.Json.Nodes;
using RaftCluster.Node.Api;
using RaftCluster.Node.Http;
using RaftCluster.Node.Http.Access;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Sends a client's request to another site, and relays the response. Sites are clusters that share a table. A row of
/// such a table may have a home: the one site that may write it. <see cref="HomeWrite"/> decides what to send and when,
/// and uses this class as its <see cref="IHomeChannel"/> for HTTP.
/// <para>
/// Each site has its own revisions and lease ids, so none of them passes between the sites unchanged.
/// </para>
/// </summary>
/// <param name="row">Its row; null for a transaction or a batch.</param>
internal sealed class HomeChannel(Call call, HomeRoute? row, byte[] body, Func<ValueTask> serveLocally) : IHomeChannel
{
    // Each reply of another site joins the client's session, because even a rejection tells of rows that may not have
    // arrived here. A response from this site's own rows goes back to this value.
    private readonly OtherSites? _seenBefore = call.Options.OtherSites;

    private string _costOfRead = "";

    /// <summary>
    /// The path to request at the other site. It is built from the key that was checked, because the client's text
    /// could name another row once it is normalized.
    /// </summary>
    private string Path =>
        row switch
        {
            null => call.Target.Path,
            { Key.Length: 0 } => $"/v1/tables/{row.Table}/rows",
            _ => $"/v1/tables/{row.Table}/rows/{PercentEncoding.EncodeSegment(row.Key)}",
        };

    /// <summary>A JSON field to add to a batch, for its receipts; null for none.</summary>
    public byte[]? Originals { get; init; }

    /// <summary>The latest reply after which the request may have written rows at a site; null for none.</summary>
    public (string Site, HomeReply Reply)? Effect { get; private set; }

    /// <summary>The local lease that a request for a single row names; 0 for none.</summary>
    public long Lease => row is null ? 0 : EarlyRejection.LeaseNamed(call);

    /// <summary>
    /// Sends the request to a site. The condition and the lease (0 for none) use that site's revisions and lease ids.
    /// </summary>
    public async ValueTask<HomeReply> SendAsync(SiteRow site, Precondition when, Deadline deadline, long lease = 0)
    {
        // The claim is this site's newest position in its log, by which the home tells it from a cluster that runs on a
        // copy of its disks.
        var claim = await call.Api.Get<SiteService>().GetClaimAsync(deadline.Token);
        var headers = HeadersFor(when, claim);
        var reply = await ExchangeAsync(site, call.Method, Path + ForwardedQuery(lease), headers, deadline);
        if (!reply.IsDeclined && reply is not HomeResponse { Status: >= 400 and < 500 })
        {
            Effect = (site.Name, reply);
        }

        return reply;
    }

    /// <summary>
    /// Queries a site for the row's revision there, and optionally for the id of its version, which only a read with
    /// <c>conflicts=true</c> returns.
    /// </summary>
    public ValueTask<HomeReply> QueryRowAsync(SiteRow site, bool withVersion, Deadline deadline) =>
        withVersion
            ? ExchangeAsync(site, HttpMethods.Get, $"{Path}?conflicts=true", [], deadline, readsVersion: true)
            : ExchangeAsync(site, HttpMethods.Head, Path, [], deadline);

    public void ChargeRead() => call.ChargeReportedCost(_costOfRead);

    public ValueTask RespondLocallyAsync()
    {
        call.Options.OtherSites = _seenBefore;
        return serveLocally();
    }

    /// <summary>
    /// Relays a site's response to the client. Its entity tag is left out, because that site's revisions mean nothing
    /// here.
    /// </summary>
    public ValueTask RelayAsync(HomeReply reply)
    {
        var response = (HomeResponse)reply;
        call.SetHeaders(response.Status, call.Api.Store.Applied.Revision);
        var headers = call.Response.Headers;
        headers.ContentType = response.ContentType;
        // The body comes from another cluster, so a browser must not run it as a page of this one.
        headers.XContentTypeOptions = "nosniff";
        headers.ContentSecurityPolicy = "sandbox";
        headers[HeaderNames.Conflicts] = response.Conflicts;
        return call.EndAsync(response.Body);
    }

    /// <summary>
    /// Responds to a write that has been replicated back to this site: with the home's response, but the local
    /// <paramref name="revision"/> and the version of the local <paramref name="row"/>.
    /// </summary>
    public ValueTask RespondToWriteAsync(HomeReply reply, long revision, Row? row)
    {
        var response = (HomeResponse)reply;
        var json = response.Json!;
        ReplaceRevisions(json, revision);
        if (row is not null)
        {
            call.Options.OtherSites = _seenBefore;
        }

        call.SetHeaders(response.Status, revision);
        if (row is not null && json.ContainsKey("version"))
        {
            json["version"] = row.Version;
            call.Response.Headers.ETag = Call.ETag(revision);
            call.Response.Headers[HeaderNames.Version] = row.Version.ToString(CultureInfo.InvariantCulture);
        }

        call.Response.Headers.Location = response.Location;
        call.Response.ContentType = "application/json";
        return call.EndAsync(Encoding.UTF8.GetBytes(json.ToJsonString()));
    }

    /// <summary>
    /// Replaces each of the home's revisions in a response, including those of nested results, by the local one. The
    /// home's lease ids mean nothing here either, and are removed.
    /// </summary>
    private static void ReplaceRevisions(JsonObject json, long revision)
    {
        var partsWithRevision = HomeResponse
            .FlattenResults(json)
            .Where(static result => result.Part.ContainsKey("revision"))
            .ToList();
        foreach (var (part, _) in partsWithRevision)
        {
            part["revision"] = revision;
            part.Remove("lease");
        }
    }

    /// <summary>
    /// Whether an option is forwarded unchanged. The others apply only to this cluster, or are set again.
    /// </summary>
    private static bool IsForwarded(RequestOption option) =>
        option
            is RequestOption.Durability
                or RequestOption.Fence
                or RequestOption.Resolve
                or RequestOption.W
                or RequestOption.R
                or RequestOption.Sloppy;

    /// <summary>Sends a request to the site's nodes in turn, until one responds.</summary>
    private async ValueTask<HomeReply> ExchangeAsync(
        SiteRow site,
        string method,
        string target,
        List<(string Name, string? Value)> headers,
        Deadline deadline,
        bool readsVersion = false
    )
    {
        // The text of each reply continues an error message, such as "the row is written at the site B, …".
        if (site.IsSuspended)
        {
            return new HomeReply(HomeOutcome.Unsent, "to which this site's link is suspended after a restore");
        }

        if (site.IsOutdated)
        {
            return new HomeReply(HomeOutcome.Unsent, $"but {SiteFormat.Refusal(site.Name, site.Format)}");
        }

        var why = "it does not respond in time";
        var client = call.Api.Get<SiteService>().Client;
        var isWrite = !HttpMethods.IsGet(method) && !HttpMethods.IsHead(method);
        var sent = Originals is not null
            ? [.. body.AsSpan(0, Array.LastIndexOf(body, (byte)'}')), (byte)',', .. Originals, (byte)'}']
            : body;
        foreach (var url in client.AddressesOf(site).TakeWhile(_ => !deadline.IsExpired))
        {
            using var content = new ForwardedBody(sent);
            using var request = new HttpRequestMessage(new HttpMethod(method), SiteClient.At(url, target))
            {
                Content = isWrite ? content : null,
            };
            AddHeaders(request, content, headers, deadline);
            try
            {
                using var response = await client.SendAsync(
                    site.Name,
                    request,
                    HttpCompletionOption.ResponseContentRead,
                    deadline.Token
                );
                if (response.StatusCode is HttpStatusCode.Unauthorized or HttpStatusCode.Forbidden)
                {
                    // The client's token was accepted here. It is this site's token that lacks rights.
                    return new HomeReply(HomeOutcome.Unsent, "which rejects this site's token: see --site-tokens");
                }

                if (response.StatusCode >= HttpStatusCode.InternalServerError)
                {
                    // Later requests try this address last.
                    client.MarkFailed(url);
                }

                ChargeCaller(response);
                var reply = HomeResponse.Of(response, await response.Content.ReadAsByteArrayAsync(deadline.Token));
                if (reply.Session is { } session && !Call.IsRejectedWithoutData(reply.Status))
                {
                    call.Options.OtherSites = OtherSites.With(session, call.Options.OtherSites);
                }

                return WithParsedBody(reply, isWrite, readsVersion);
            }
            catch (Exception failed)
                when (failed
                        is HttpRequestException
                            or IOException
                            or SocketException
                            or OperationCanceledException
                            or LinkException
                )
            {
                client.MarkFailed(url);
                if (content.HasStarted)
                {
                    // Some of the body was sent, so the write may be applied, and must not go to another node.
                    return new HomeReply(HomeOutcome.Unanswered, "and no response came");
                }

                why = LinkException.Of(failed).Message;
            }
        }

        return new HomeReply(HomeOutcome.Unsent, $"and {why}");
    }

    /// <summary>Adds the given headers, and those that every request to another site has.</summary>
    private void AddHeaders(
        HttpRequestMessage request,
        ForwardedBody content,
        List<(string Name, string? Value)> headers,
        Deadline deadline
    )
    {
        foreach (var (name, value) in headers)
        {
            request.Headers.TryAddWithoutValidation(name, value);
        }

        // The other site must serve the request itself, and not forward it back, even if the home has moved.
        request.Headers.TryAddWithoutValidation(HeaderNames.Site, "here");
        request.Headers.TryAddWithoutValidation(HeaderNames.Wait, Duration.Format(deadline.RemainingForLeader));
        if (call.Request.ContentType is { } type)
        {
            content.Headers.TryAddWithoutValidation("Content-Type", type);
        }
    }

    /// <summary>Charges the client with what the other site reports as the cost of a write.</summary>
    private void ChargeCaller(HttpResponseMessage response)
    {
        var cost = response.Headers.NonValidated.TryGetValues(HeaderNames.Cost, out var text) ? text.ToString() : "";
        if (call.IsWrite)
        {
            call.ChargeReportedCost(cost);
        }
        else
        {
            _costOfRead = cost;
        }
    }

    private HomeReply WithParsedBody(HomeResponse reply, bool isWrite, bool readsVersion)
    {
        if (isWrite)
        {
            return reply.WithWriteResult(isSingleRow: row is not null);
        }

        return readsVersion ? reply.WithVersionId() : reply;
    }

    /// <summary>The client's options that are forwarded, its translated condition, and its idempotency key.</summary>
    private List<(string Name, string? Value)> HeadersFor(Precondition when, TimelinePosition claim)
    {
        List<(string Name, string? Value)> headers =
        [
            .. call
                .Request.Headers.Where(static header =>
                    RequestOptionNames.Headers.TryGetValue(header.Key, out var option) && IsForwarded(option)
                )
                .SelectMany(static header => header.Value.Select(value => (header.Key, value))),
        ];
        if (when.Kind != PreconditionKind.None)
        {
            // The condition has been translated for the home: it names one revision there, or none.
            var tag = when.Kind == PreconditionKind.RevisionIn ? Call.ETag(when.Revisions[0]) : "*";
            headers.Add((when.Kind == PreconditionKind.Absent ? HeaderNames.IfNoneMatch : HeaderNames.IfMatch, tag));
        }

        // The home sees one token for all callers of this site, so the idempotency key is put into the caller's
        // namespace. Only the key's text is used here, so any request hash will do.
        var key = call.Options.IdempotencyKey is { } specified ? Proposals.KeyOf(call, specified, hash: 0)?.Key : null;
        if (key is not null)
        {
            headers.Add((HeaderNames.IdempotencyKey, key));
        }

        if (call.Repeat is { } repeat && Ascii.IsValid(repeat))
        {
            headers.Add((HeaderNames.IdempotencyRepeat, repeat));
        }

        // Each attempt may translate If-Match to another revision of the home. The hash of the client's own request
        // shows the home that a retry is still the same request.
        Hash128? hash = key is not null && !call.Options.When.Revisions.IsEmpty ? call.HashOf(body) : null;
        var run = call.Api.Get<SiteService>().ReadLiveRun();
        var sender = new SendingSite(HomeRouter.LocalSiteOf(call.Api) ?? "", hash, claim, run)
        {
            Credential = StandbyCredential.Of(call),
        };
        headers.Add((HeaderNames.FromSite, sender.ToHeader()));
        return headers;
    }

    // The client's query string without the options that apply only here, and with the home's lease id instead of the
    // local one.
    private string ForwardedQuery(long lease)
    {
        var forwarded = call
            .Target.Query.Split('&', StringSplitOptions.RemoveEmptyEntries)
            .Select(DecodeNameAndValue)
            .Where(nameAndValue => IsForwardedParameter(nameAndValue[0]))
            .Select(static nameAndValue => string.Join('=', nameAndValue.Select(Uri.EscapeDataString)));
        string[] homeLease = lease == 0 ? [] : [string.Create(CultureInfo.InvariantCulture, $"lease={lease}")];
        var query = string.Join('&', forwarded.Concat(homeLease));
        return query.Length > 0 ? $"?{query}" : "";
    }

    /// <summary>Decodes <c>name=value</c> into two elements, or a bare <c>name</c> into one.</summary>
    private static string[] DecodeNameAndValue(string parameter) =>
        parameter.Split('=', 2).Select(static text => PercentEncoding.DecodeQuery(text) ?? "").ToArray();

    private bool IsForwardedParameter(string name)
    {
        var isLocalOption =
            RequestOptionNames.Parameters.TryGetValue(name, out var known) && !IsForwarded(known.Option);
        var isLocalLease = row is not null && name == "lease";
        return !isLocalOption && !isLocalLease;
    }
}
