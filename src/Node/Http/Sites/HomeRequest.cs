using System.Buffers;
using System.Net;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using RaftCluster.Node.Api;
using RaftCluster.Node.Configuration;
using RaftCluster.Node.Sites;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http.Sites;

/// <summary>
/// A request for a row that another site alone writes: it goes there. A write is answered once it has come back, with the revision that it has
/// here, so that its client reads it and may go on with its entity tag.
/// </summary>
/// <param name="call">The request.</param>
/// <param name="site">The row's home.</param>
/// <param name="key">The row's key; empty for a new row.</param>
/// <param name="table">The table.</param>
internal sealed partial class HomeRequest(Call call, SiteRow site, byte[] key, string table)
{
    /// <summary>Parameters that are of this cluster, or are sent as headers.</summary>
    private static readonly string[] _own = ["if-match", "wait", "session", "site", "forward", "consistency", "fallback", "max-staleness"];

    private HomeWrite Here => field ??= new(call, site, table);

    /// <summary>Answers a request whose row has its home elsewhere.</summary>
    /// <returns>False when it is for this cluster to answer.</returns>
    public static bool TryAnswer(Call call, out ValueTask answer)
    {
        answer = default;
        if (!RequestRouter.MayGoHome(call))
        {
            return false;
        }

        byte[] key = [];
        if (TablePath.Read(call, out var table) is not null
            || (call.KeyText.Length > 0 && Routes.ReadKey(call, out key) is not null)
            || (call.KeyText.Length == 0 && !HttpMethods.IsPost(call.Method))
            || RequestRouter.HomeOf(call.Api, table, key) is not { } home)
        {
            return false;
        }

        answer = home.Site is { } site ? new HomeRequest(call, site, key, table).AnswerAsync() : call.RefuseAsync(home.Refusal!);
        return true;
    }

    private async ValueTask AnswerAsync()
    {
        var (problem, body) = await RequestBody.ReadAsync(call);
        var sent = body.ToArray();
        if (problem is null)
        {
            call.Request.BodyReader.AdvanceTo(body.End);
        }

        problem ??= Here.Check(key, namesLease: call.Query.Take("lease") is not null);
        using var deadline = call.StartDeadline();
        string? match = null;
        if (problem is null && call.Terms.IfMatch is { } tags)
        {
            (problem, match) = tags.Any ? (null, "*") : await TranslateAsync(deadline);
        }

        if (problem is not null)
        {
            await call.RefuseAsync(problem);
            return;
        }

        var before = Here.Find(key);
        var (answer, failure) = await SendAsync(call.Method, Target(), sent, match, deadline);
        if (answer is null)
        {
            await call.RefuseAsync(failure!);
            return;
        }

        using (answer)
        {
            await (call.IsWrite && (int)answer.StatusCode is StatusCodes.Status200OK or StatusCodes.Status201Created
                ? ShowWrittenAsync(answer, before, deadline)
                : RelayAsync(answer));
        }
    }

    /// <summary>A tag is of this cluster. When the row is here as it is there, the tag that it has there says the same.</summary>
    private async ValueTask<(Problem? Problem, string? Match)> TranslateAsync(Deadline deadline)
    {
        if (Here.FindVersion(key, out var id) is { } refused)
        {
            return (refused, null);
        }

        var (answer, failure) = await SendAsync("GET", $"{call.Target.Path}?conflicts=true", [], match: null, deadline);
        if (answer is null)
        {
            return (failure! with { Outcome = ProblemOutcome.NotApplied }, null);
        }

        using (answer)
        {
            if (answer.StatusCode is not (HttpStatusCode.OK or HttpStatusCode.NotFound))
            {
                return (Here.NotDone($"which answers {(int)answer.StatusCode} {answer.ReasonPhrase}"), null);
            }

            using var json = JsonDocument.Parse(await answer.Content.ReadAsByteArrayAsync(call.Aborted));
            return answer.IsSuccessStatusCode && json.RootElement.GetProperty("versions")[0].GetProperty("id").ValueEquals(id)
                ? (null, answer.Headers.ETag?.Tag)
                : (Here.Overtaken(), null);
        }
    }

    private async ValueTask<(HttpResponseMessage? Answer, Problem? Failure)> SendAsync(
        string method, string target, byte[] body, string? match, Deadline deadline)
    {
        var why = "it does not answer in time";
        var client = call.Api.Sites!.Client;
        foreach (var url in client.AddressesOf(site).TakeWhile(_ => !deadline.IsOver))
        {
            using var content = new ForwardedBody(body);
            using var request = new HttpRequestMessage(new HttpMethod(method), new Uri(url, target)) { Content = method is "GET" or "HEAD" ? null : content };
            CopyHeaders(request, method, match, deadline);
            try
            {
                var answer = await client.SendAsync(site.Name, request, HttpCompletionOption.ResponseContentRead, deadline.Token);
                if (answer.StatusCode is HttpStatusCode.Unauthorized or HttpStatusCode.Forbidden)
                {
                    // The client's token was good for this here: what lacks is this site's own.
                    answer.Dispose();
                    return (null, Here.NotDone("which refuses this one's token: see --site-tokens"));
                }

                if (answer.StatusCode >= HttpStatusCode.InternalServerError)
                {
                    client.Avoid(url);
                }

                call.IsReplayed |= answer.Headers.Contains(HeaderNames.Replayed);
                return (answer, null);
            }
            catch (Exception failed) when (failed is HttpRequestException or IOException or OperationCanceledException or LinkFault)
            {
                client.Avoid(url);
                if (content.Begun)
                {
                    return (null, Here.Unanswered());
                }

                why = LinkFault.Of(failed).Message;
            }
        }

        return (null, Here.NotDone($"and {why}"));
    }

    private void CopyHeaders(HttpRequestMessage request, string method, string? match, Deadline deadline)
    {
        foreach (var (name, values) in call.Request.Headers)
        {
            if (method == call.Method
                && RequestTermNames.Headers.TryGetValue(name, out var term)
                && term is RequestTerm.Durability or RequestTerm.Fence or RequestTerm.IfNoneMatch or RequestTerm.IdempotencyKey or RequestTerm.Resolve)
            {
                request.Headers.TryAddWithoutValidation(name, (IEnumerable<string?>)values);
            }
        }

        if (match is not null)
        {
            request.Headers.TryAddWithoutValidation(HeaderNames.IfMatch, match);
        }

        if (call.Request.ContentType is { } type)
        {
            request.Content?.Headers.TryAddWithoutValidation("Content-Type", type);
        }

        // It must not come back, should the home have moved.
        request.Headers.TryAddWithoutValidation(HeaderNames.Site, "here");
        request.Headers.TryAddWithoutValidation(HeaderNames.Wait, Duration.Format(deadline.LeftForLeader));
    }

    private string Target()
    {
        var kept = call.Target.Query.Split('&', StringSplitOptions.RemoveEmptyEntries)
            .Where(static part => !_own.Contains(part.Split('=')[0], StringComparer.OrdinalIgnoreCase));
        return string.Join('&', kept) is { Length: > 0 } query ? $"{call.Target.Path}?{query}" : call.Target.Path;
    }

    private async ValueTask ShowWrittenAsync(HttpResponseMessage answer, Row? before, Deadline deadline)
    {
        var body = JsonNode.Parse(await answer.Content.ReadAsByteArrayAsync(call.Aborted))!.AsObject();
        var written = (long)body["revision"]!;
        if (await Here.ArriveAsync(written, deadline) is not { } arrived)
        {
            await call.RefuseAsync(Here.NotArrived());
            return;
        }

        var row = Here.Find(key.Length > 0 ? key : Encoding.UTF8.GetBytes((string?)body["key"] ?? ""));
        // With the revision of a later write, the client's next If-Match would overwrite what it has never read.
        var revision = row is not null && await IsOwnAsync(row, before, answer, deadline) ? row.Revision : arrived;
        body["revision"] = revision;
        call.SetHeaders((int)answer.StatusCode, revision);
        if (row is not null && body.ContainsKey("version"))
        {
            body["version"] = row.Version;
            call.Response.Headers.ETag = Call.ETag(revision);
            call.Response.Headers[HeaderNames.Version] = row.Version.ToString(System.Globalization.CultureInfo.InvariantCulture);
        }

        if (answer.Headers.Location is { } location)
        {
            call.Response.Headers.Location = location.OriginalString;
        }

        // The lease is one of the other cluster.
        body.Remove("lease");
        call.Response.ContentType = "application/json";
        await call.EndAsync(Encoding.UTF8.GetBytes(body.ToJsonString()));
    }

    /// <summary>Whether the row here is the one that this request wrote, and not that of a later writer.</summary>
    private async ValueTask<bool> IsOwnAsync(Row row, Row? before, HttpResponseMessage written, Deadline deadline)
    {
        if (Here.IsCertainlyOwn(row, before, madeKey: key.Length == 0))
        {
            return true;
        }

        using var present = key.Length == 0 ? null : (await SendAsync("HEAD", call.Target.Path, [], match: null, deadline)).Answer;
        return present?.Headers.ETag is { } tag && tag.Equals(written.Headers.ETag);
    }

    /// <summary>Hands on what the other site says; its revisions and tags would mean other rows here.</summary>
    private async ValueTask RelayAsync(HttpResponseMessage answer)
    {
        var body = await answer.Content.ReadAsByteArrayAsync(call.Aborted);
        call.SetHeaders((int)answer.StatusCode, call.Api.Store.Applied.Revision);
        var headers = call.Response.Headers;
        headers.ContentType = answer.Content.Headers.ContentType?.ToString();
        headers.XContentTypeOptions = "nosniff";
        headers.ContentSecurityPolicy = "sandbox";
        if (answer.Headers.TryGetValues(HeaderNames.Conflicts, out var conflicts))
        {
            headers[HeaderNames.Conflicts] = conflicts.First();
        }

        await call.EndAsync(body);
    }
}
