using System.Net;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using RaftCluster.Node.Api;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// The parsed HTTP response of another cluster (site) to a request that <see cref="HomeChannel"/> has forwarded there.
/// That site is the home of the request's rows: the only one that may write them.
/// </summary>
/// <param name="Why">The outcome in words, for error messages.</param>
internal sealed record HomeResponse(int Status, byte[] Body, HomeOutcome Outcome, string Why) : HomeReply(Outcome, Why)
{
    public string? ContentType { get; private init; }

    public string? Location { get; private init; }

    /// <summary>The header with the number of the row's other concurrent versions; null if it is missing.</summary>
    public string? Conflicts { get; private init; }

    /// <summary>The site's session token; null if it is missing.</summary>
    public string? Session { get; private init; }

    /// <summary>The body of a successful write; otherwise null.</summary>
    public JsonObject? Json { get; private init; }

    /// <summary>Whether <see cref="HomeReply.WrittenRevision"/> includes every effect of the write.</summary>
    public bool IsSettled =>
        Json is not null
        && FlattenResults(Json)
            .All(static result =>
                !result.Part.ContainsKey("accepted")
                && (string?)result.Part["problem"]?["outcome"] is null or "not-applied"
            );

    /// <summary>Classifies a response by its status and its error code, and reads its headers.</summary>
    public static HomeResponse Of(HttpResponseMessage response, byte[] body)
    {
        var type = response.Content.Headers.ContentType;
        var outcome = Classify(response.StatusCode, type?.MediaType, body);

        // The entity tag is the row's revision at that site. That and the lease are 0 for none.
        var tag =
            outcome == HomeOutcome.Done
                ? Numbers.Read(response.Headers.ETag?.Tag.Trim('"') ?? "", min: 1, max: long.MaxValue)
                : null;
        return new HomeResponse(
            (int)response.StatusCode,
            body,
            outcome,
            $"which returns {(int)response.StatusCode} {response.ReasonPhrase}"
        )
        {
            ContentType = type?.ToString(),
            Location = response.Headers.Location?.OriginalString,
            Conflicts = response.Headers.TryGetValues(HeaderNames.Conflicts, out var conflicts)
                ? conflicts.First()
                : null,
            Session = response.Headers.TryGetValues(HeaderNames.Session, out var session) ? session.First() : null,
            RowRevision = tag ?? 0,
            Lease = response.Headers.TryGetValues(HeaderNames.Lease, out var lease)
                ? Numbers.Read(lease.First(), min: 1, max: long.MaxValue) ?? 0
                : 0,
            IsReplayed = response.Headers.Contains(HeaderNames.Replayed),
            IsInvalid = response.StatusCode == HttpStatusCode.BadRequest,
            IsDeclined =
                response.StatusCode >= HttpStatusCode.TooManyRequests
                && Parse(body)?["outcome"]?.ToString() == "not-applied",
        };
    }

    /// <summary>
    /// Lists a response object with everything nested in it: the items of a batch, and the results of a transaction.
    /// Each comes with its own revision, or else that of its parent.
    /// </summary>
    public static IEnumerable<(JsonObject Part, long Revision)> FlattenResults(JsonObject part, long revision = 0)
    {
        revision = (long?)part["revision"] ?? revision;
        var inner = (part["items"] ?? part["results"])?.AsArray() ?? [];
        return inner.SelectMany(child => FlattenResults(child!.AsObject(), revision)).Append((part, revision));
    }

    /// <summary>Adds what the body reports about a write.</summary>
    /// <param name="isSingleRow">Whether the write was of one row rather than a transaction or batch.</param>
    public HomeReply WithWriteResult(bool isSingleRow)
    {
        if (Outcome != HomeOutcome.Done)
        {
            return this;
        }

        if (Parse(Body) is not { } json)
        {
            // Something other than a node responded, such as a proxy, and it may have forwarded the write.
            return new HomeReply(HomeOutcome.Unanswered, "and no node responded");
        }

        var parts = FlattenResults(json).ToList();
        return this with
        {
            Json = json,
            WrittenRevision = parts.Max(result => isSingleRow || HasWritten(result.Part) ? result.Revision : 0),
            GeneratedKey = isSingleRow && (string?)json["key"] is { } key ? Encoding.UTF8.GetBytes(key) : null,
            IsReplayed = IsReplayed || parts.Exists(static result => IsReplayedDecision(result.Part)),
        };
    }

    /// <summary>
    /// Adds the id of the row's newest version, from a response to a read with <c>?conflicts=true</c>.
    /// </summary>
    public HomeReply WithVersionId() =>
        Outcome == HomeOutcome.Done ? this with { VersionId = (string?)Parse(Body)?["versions"]?[0]?["id"] } : this;

    private static HomeOutcome Classify(HttpStatusCode status, string? mediaType, byte[] body) =>
        status switch
        {
            HttpStatusCode.OK or HttpStatusCode.Created => HomeOutcome.Done,
            HttpStatusCode.NotFound => HomeOutcome.Absent,
            HttpStatusCode.PreconditionFailed => HomeOutcome.Unmet,
            _ when mediaType == "application/problem+json" && OutcomeOfProblem(Parse(body)) is { } outcome => outcome,
            >= HttpStatusCode.InternalServerError => HomeOutcome.Unavailable,
            _ => HomeOutcome.Other,
        };

    /// <summary>In a transaction or a batch, only a result with a version or a deletion has written a row.</summary>
    private static bool HasWritten(JsonObject result) =>
        result.ContainsKey("version") || (bool?)result["deleted"] == true;

    /// <summary>
    /// Whether a batch's item has the outcome of an earlier attempt. A replayed rejection for not being the home does
    /// not count, because that site never decided the write.
    /// </summary>
    private static bool IsReplayedDecision(JsonObject item) =>
        (bool?)item["replayed"] == true && OutcomeOfProblem(item["problem"]) != HomeOutcome.NotHome;

    /// <summary>The outcome for the two error codes that a forwarded write must tell apart; otherwise null.</summary>
    private static HomeOutcome? OutcomeOfProblem(JsonNode? problem) =>
        (string?)problem?["code"] switch
        {
            "not-home" => HomeOutcome.NotHome,
            "idempotency-key-reused" => HomeOutcome.KeyReused,
            _ => null,
        };

    private static JsonObject? Parse(byte[] body)
    {
        try
        {
            // A response wraps rows that may have the maximum depth themselves, so it needs a higher limit.
            return JsonNode.Parse(
                    body,
                    documentOptions: new() { MaxDepth = 2 * Core.Tables.StrictJson.Options.MaxDepth }
                ) as JsonObject;
        }
        catch (JsonException)
        {
            return null;
        }
    }
}
