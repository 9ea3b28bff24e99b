using System.Buffers;
using System.Globalization;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus.Telemetry;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Http;

/// <content>
/// A call is one HTTP request and its response. This part writes the response: the common headers, a body, or an error
/// as problem details. <c>api</c> has the node's services, and <c>_options</c> are the request's parsed options, which
/// are null until they have been read.
/// <para>
/// Every response has a session token, which tells the newest revision that the client has seen. The client sends it
/// with its next request. If it also uses other sites (clusters that share tables), the token has a part for each.
/// </para>
/// </content>
internal sealed partial class Call
{
    /// <summary>The error with which this node rejected the request; null if it did not.</summary>
    public Problem? Rejection { get; private set; }

    /// <summary>Sets the headers that every response carries.</summary>
    public void SetHeaders(int status, long revision)
    {
        Response.StatusCode = status;
        var (seen, others) = _options is null ? ParseSessionHeader() : (_options.Session, _options.OtherSites);
        var reached = api.Sessions.At(revision, Relay.Term, Relay.Mark);
        api.Headers.Set(Response.Headers, reached, seen, others, linearizable: IsFresh);
        if (others?.Arrival is { } arrival && IsRejectedWithoutData(status))
        {
            // Arrival is the request's token if another site has issued it. It is returned unchanged, because the
            // request may name a revision of that site. A retry with this site's token would pass that off as a local
            // revision.
            Response.Headers[HeaderNames.Session] = arrival;
        }

#if CHAOS
        // A deliberate bug that the chaos tests must detect: a read does not advance the session.
        if (
            IsRowRequest
            && !MayChange
            && _options is { Session.Revision: > 0 } or { OtherSites: not null }
            && StateMachine.Mutant.Is(StateMachine.SiteMutants.TokenOmitsReads)
        )
        {
            Response.Headers[HeaderNames.Session] = Request.Headers[HeaderNames.Session];
        }

#endif
        // Covers is set if the response may lack writes that the client asked to see, such as those of other sites.
        if (Covers is not null && status is < StatusCodes.Status400BadRequest or StatusCodes.Status404NotFound)
        {
            Response.Headers[HeaderNames.Covers] = Covers;
        }

        CacheHeaders.Set(this);
        SetCostHeader();
        if (IsReplayed)
        {
            Response.Headers[HeaderNames.Replayed] = "true";
        }
    }

    public static bool IsRejectedWithoutData(int status) =>
        status
            is StatusCodes.Status400BadRequest
                or StatusCodes.Status401Unauthorized
                or StatusCodes.Status403Forbidden
                or StatusCodes.Status429TooManyRequests
                or StatusCodes.Status503ServiceUnavailable;

    /// <summary>
    /// Parses the session token of a request that was rejected before its options were read. An invalid one is ignored.
    /// </summary>
    private (SessionToken Own, OtherSites? Others) ParseSessionHeader()
    {
        if (Request.Headers[HeaderNames.Session] is not [{ } text])
        {
            return default;
        }

        _ = api.Sessions.Read(HeaderNames.Session, text, out var own, out var others);
        return (own, others);
    }

    /// <summary>Responds with an error, as problem details (RFC 9457).</summary>
    public override ValueTask RejectAsync(Problem problem)
    {
        if (Response.HasStarted)
        {
            // Part of the response was sent, so closing the connection is the only way to signal the failure.
            Abort();
            return default;
        }

        Rejection = problem = EarlierEffects.Include(this, problem);
        if (IsSocket)
        {
            // A browser hides the status of a failed handshake, so the error is sent as the socket's close code.
            return api.WebSockets.RejectAsync(this, problem);
        }

        // An etcd client gets the error in its own protocol's format.
        if (api.Etcd.TryReject(http, problem))
        {
            return default;
        }

        var status = problem.Status ?? HttpCodes.StatusOf(problem.Code);
        var revision = problem.Revision ?? api.Store.Applied.Revision;
        Response.Clear();
        SetHeaders(status, revision);
        SetProblemHeaders(problem, status);
        var body = new ArrayBufferWriter<byte>(initialCapacity: 512);
        using (var json = new Utf8JsonWriter(body, JsonText.Options))
        {
            WriteProblem(json, problem, status, revision);
        }

        return EndAsync(body.WrittenSpan);
    }

    private void SetProblemHeaders(Problem problem, int status)
    {
        var headers = Response.Headers;
        headers.ContentType = "application/problem+json";
        CacheHeaders.ForbidStoring(Response);
        if (problem.RestartsSession)
        {
            headers[HeaderNames.Session] = api.Sessions.Restart(Request.Headers[HeaderNames.Session].ToString());
        }

        if (problem.Context is { } context)
        {
            headers[HeaderNames.Context] = context;
        }

        if (problem.RowRevision > 0)
        {
            headers.ETag = ETag(problem.RowRevision);
        }

        if (problem.TombstoneRevision > 0)
        {
            // Not an ETag, because clients take that as a sign that the row exists.
            headers[HeaderNames.Tombstone] = problem.TombstoneRevision.ToString(CultureInfo.InvariantCulture);
        }

        if (status == StatusCodes.Status503ServiceUnavailable)
        {
            // A withdrawn node knows that the others work, so its client need not pause before it tries one.
            headers.RetryAfter = api.IsWithdrawn() ? "0" : "1";
        }

        if (problem.Code == ProblemCode.Unauthenticated)
        {
            // RFC 6750 gives no error code to a request without credentials.
            var error = Request.Headers.Authorization.Count > 0 ? ", error=\"invalid_token\"" : "";
            headers.WWWAuthenticate = $"Bearer realm=\"raftcluster\"{error}";
        }

        if (problem is { Code: ProblemCode.UnsupportedMediaType, Field: "Content-Encoding" })
        {
            headers.AcceptEncoding = "identity";
        }
        else if (problem.Code == ProblemCode.UnsupportedMediaType && HttpMethods.IsPatch(Method))
        {
            headers["Accept-Patch"] = string.Join(", ", JsonRequest.PatchTypes);
        }

        if (problem.Code == ProblemCode.DiskFull)
        {
            // A longer pause, because an operator must free disk space first.
            headers.RetryAfter = "10";
        }

        // A rate limit states its own pause, which replaces the ones above.
        SetRetryAfter(problem);
        if (problem.Allow is not null)
        {
            headers.Allow = problem.Allow;
        }
    }

    /// <summary>Ends the response with a body of known length.</summary>
    public ValueTask EndAsync(ReadOnlySpan<byte> body)
    {
        if (ReserveResponseOrReject(body.Length) is { } rejection)
        {
            return EndWhenMemoryIsFreeAsync(body.ToArray(), rejection);
        }

        Response.ContentLength = body.Length;
        if (!IsHead)
        {
            // Not flushed here: the server does, once, when the request ends.
            Response.BodyWriter.Write(body);
        }

        return default;
    }

    /// <summary>
    /// Waits for memory for the body and sends it, or sends the rejection if none becomes free in time.
    /// </summary>
    private async ValueTask EndWhenMemoryIsFreeAsync(byte[] body, Problem rejection) =>
        await (
            await WaitForResponseMemoryAsync(body.Length, heldBytes: body.Length, MemoryWait)
                ? EndAsync(body)
                : RejectAsync(rejection)
        );

    /// <summary>Ends the response with a small JSON object that has only ASCII characters.</summary>
    public ValueTask EndJsonAsync(string json)
    {
        Response.ContentType = "application/json";
        Span<byte> body = stackalloc byte[json.Length];
        return EndAsync(body[..System.Text.Encoding.ASCII.GetBytes(json, body)]);
    }

    /// <summary>Ends the response with a JSON object whose members <paramref name="write"/> writes.</summary>
    public ValueTask EndJsonAsync(Action<Utf8JsonWriter> write, int capacity = 256)
    {
        Response.ContentType = "application/json";
        var body = new ArrayBufferWriter<byte>(capacity);
        using (var json = new Utf8JsonWriter(body, JsonText.Options))
        {
            json.WriteStartObject();
            write(json);
            json.WriteEndObject();
        }

        return EndAsync(body.WrittenSpan);
    }

    /// <summary>Ends the response with a record, whose strings are escaped in the same way as those of rows.</summary>
    public ValueTask EndJsonAsync<T>(T body, JsonTypeInfo<T> type)
    {
        Response.ContentType = "application/json";
        return EndAsync(JsonText.Write(json => JsonSerializer.Serialize(json, body, type)));
    }

    public static string ETag(long revision) => string.Create(CultureInfo.InvariantCulture, $"\"{revision}\"");

    public void WriteProblem(Utf8JsonWriter json, Problem problem, int status, long revision)
    {
        var (code, title) = HttpCodes.Text(problem.Code);
        var body = new ProblemDetailsBody(
            Type: $"/problems/{code}",
            title,
            status,
            problem.Detail,
            Instance: target.Path,
            code,
            HttpCodes.Text(problem.Outcome),
            problem.Retryable,
            problem.Field,
            problem.Limit,
            LeaderBody.Of(api.Consensus.Leadership.Leader),
            revision,
            problem.Holder?.Owner,
            problem.Holder?.Fence,
            Since: problem.Holder is { } holder ? Locks.Instant.Format(holder.Since) : null,
            problem.OldestRevision,
            problem.LastUpload?.Number,
            Hash: problem.LastUpload is { } upload ? new LastUploadHash(upload.Hash) : null,
            problem.Index,
            Disks: problem.FullDisks.Count > 0 ? problem.FullDisks : null,
            TraceId: NodeTrace.Current is { } trace ? trace.TraceId.ToHexString() : null
        );
        JsonSerializer.Serialize(json, body, ResponseJson.Default.ProblemDetailsBody);
    }
}
