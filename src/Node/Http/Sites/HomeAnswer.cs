using System.Net;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using RaftCluster.Node.Api;

namespace RaftCluster.Node.Http.Sites;

/// <summary>
/// The HTTP response of another site to a request that <see cref="HomeChannel"/> sent there, with what was parsed from
/// it.
/// </summary>
/// <param name="Status">Its status.</param>
/// <param name="Body">Its body.</param>
/// <param name="Outcome">The outcome of the request.</param>
/// <param name="Why">The outcome in words, for error messages.</param>
internal sealed record HomeAnswer(int Status, byte[] Body, HomeOutcome Outcome, string Why) : HomeReply(Outcome, Why)
{
    public string? ContentType { get; private init; }

    public string? Location { get; private init; }

    public string? Conflicts { get; private init; }

    /// <summary>The body of a successful write; otherwise null.</summary>
    public JsonObject? Json { get; private init; }

    public static HomeAnswer Of(HttpResponseMessage answer, byte[] body)
    {
        var type = answer.Content.Headers.ContentType;
        var outcome = answer.StatusCode switch
        {
            HttpStatusCode.OK or HttpStatusCode.Created => HomeOutcome.Done,
            HttpStatusCode.NotFound => HomeOutcome.Absent,
            HttpStatusCode.PreconditionFailed => HomeOutcome.Unmet,
            _ when type?.MediaType == "application/problem+json" && OutcomeOf(Parse(body)) is { } stated => stated,
            >= HttpStatusCode.InternalServerError => HomeOutcome.Unavailable,
            _ => HomeOutcome.Other,
        };
        var tag = outcome == HomeOutcome.Done
            ? Numbers.Read(answer.Headers.ETag?.Tag.Trim('"') ?? "", 1, long.MaxValue)
            : null;
        return new HomeAnswer(
            (int)answer.StatusCode, body, outcome, $"which returns {(int)answer.StatusCode} {answer.ReasonPhrase}")
        {
            ContentType = type?.ToString(),
            Location = answer.Headers.Location?.OriginalString,
            Conflicts = answer.Headers.TryGetValues(HeaderNames.Conflicts, out var conflicts)
                ? conflicts.First()
                : null,
            Tag = tag ?? 0,
            Lease = answer.Headers.TryGetValues(HeaderNames.Lease, out var lease)
                ? Numbers.Read(lease.First(), 1, long.MaxValue) ?? 0
                : 0,
            IsReplayed = answer.Headers.Contains(HeaderNames.Replayed),
        };
    }

    /// <summary>
    /// Lists a response object, its items and their results, each with its own revision or else that of its parent.
    /// </summary>
    public static IEnumerable<(JsonObject Part, long Revision)> PartsOf(JsonObject part, long revision = 0)
    {
        revision = (long?)part["revision"] ?? revision;
        var inner = (part["items"] ?? part["results"])?.AsArray() ?? [];
        return inner.SelectMany(one => PartsOf(one!.AsObject(), revision)).Append((part, revision));
    }

    /// <summary>Adds what the body reports about a write.</summary>
    /// <param name="isOfRow">Whether the write was of one row rather than a transaction or batch.</param>
    public HomeReply OfWrite(bool isOfRow)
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

        var parts = PartsOf(json).ToList();
        return this with
        {
            Json = json,
            Written = parts.Max(
                one => isOfRow || one.Part.ContainsKey("version") || (bool?)one.Part["deleted"] == true
                    ? one.Revision
                    : 0),
            MadeKey = isOfRow && (string?)json["key"] is { } key ? Encoding.UTF8.GetBytes(key) : null,
            IsReplayed = IsReplayed
                || parts.Exists(
                    static one => (bool?)one.Part["replayed"] == true
                        && OutcomeOf(one.Part["problem"]) != HomeOutcome.NotHome),
        };
    }

    /// <summary>Adds the id of the row's newest version.</summary>
    public HomeReply OfVersions() =>
        Outcome == HomeOutcome.Done ? this with { Version = (string?)Parse(Body)?["versions"]?[0]?["id"] } : this;

    private static HomeOutcome? OutcomeOf(JsonNode? problem) => (string?)problem?["code"] switch
    {
        "not-home" => HomeOutcome.NotHome,
        "idempotency-key-reused" => HomeOutcome.KeyReused,
        _ => null,
    };

    private static JsonObject? Parse(byte[] body)
    {
        try
        {
            return JsonNode.Parse(
                body, documentOptions: new() { MaxDepth = 2 * Core.Tables.StrictJson.Options.MaxDepth }) as JsonObject;
        }
        catch (JsonException)
        {
            return null;
        }
    }
}
