namespace RaftCluster.Node.Http.Feeds;

/// <summary>The format in which the change feed is sent. The client chooses it with the <c>Accept</c> header.</summary>
internal enum FeedForm
{
    /// <summary>An endless stream of Server-Sent Events.</summary>
    Events,

    /// <summary>An endless stream with one event per line (NDJSON).</summary>
    Lines,

    /// <summary>One JSON object with the events that exist, or that arrive within the wait.</summary>
    Batch,
}

internal static class FeedForms
{
    private static readonly (string Type, FeedForm Form)[] _types =
    [
        ("text/event-stream", FeedForm.Events),
        ("application/x-ndjson", FeedForm.Lines),
        ("application/json", FeedForm.Batch),
    ];

    /// <summary>
    /// The form that the Accept header rates highest. Among equals it is the first that the header names, or else
    /// <paramref name="defaultForm"/>. A form that the header does not match is still better than one with q=0.
    /// </summary>
    public static FeedForm Of(string accept, FeedForm defaultForm) =>
        _types
            .Select(known => (Rating: AcceptHeader.Rate(accept, known.Type), known.Form))
            .OrderByDescending(static rated => rated.Rating.Quality ?? double.Epsilon)
            .ThenBy(static rated => rated.Rating.Position)
            .ThenBy(rated => rated.Form != defaultForm)
            .First()
            .Form;

    /// <summary>
    /// Whether the reader wants session tokens within the stream, which it requests with the parameter
    /// <c>session=true</c> in <c>Accept</c>. A batch has its token in a header.
    /// </summary>
    public static bool AsksForSessions(string accept, FeedForm form) =>
        form != FeedForm.Batch && accept.Contains("session=true", StringComparison.OrdinalIgnoreCase);

    public static string TypeOf(FeedForm form) => Array.Find(_types, known => known.Form == form).Type;
}
