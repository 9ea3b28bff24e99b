namespace RaftCluster.Client;

/// <summary>Everything that can be stated about a new token.</summary>
/// <param name="Role">What it may do.</param>
public sealed record TokenDefinition(TokenRole Role)
{
    /// <summary>
    /// Limits a read or write token to tables, such as <c>orders</c>, or to key prefixes, such as <c>kv/app/</c>; null
    /// for all rows.
    /// </summary>
    public IReadOnlyList<string>? On { get; init; }

    /// <summary>How long it is valid, by the nodes' clocks: from one second to 365 days. Null for no end.</summary>
    public TimeSpan? Ttl { get; init; }

    /// <summary>When it expires. State this or <see cref="Ttl"/>.</summary>
    public DateTimeOffset? Expires { get; init; }

    /// <summary>What it may use of each node, by the names of <see cref="LimitNames"/>; null for no limits.</summary>
    public IReadOnlyDictionary<string, long>? Limits { get; init; }

    /// <summary>
    /// The features that it may not use although its role allows them: <c>monitor</c>, <c>leases</c> or
    /// <c>subscriptions</c>.
    /// </summary>
    public IReadOnlyList<string>? Without { get; init; }
}

/// <summary>A change to a token. What it does not name stays as it is.</summary>
public sealed record TokenChange
{
    /// <summary>The limits to set, by the names of <see cref="LimitNames"/>. A null value removes a limit.</summary>
    public IReadOnlyDictionary<string, long?>? Limits { get; init; }

    /// <summary>Replaces the list of features that the token may not use. An empty list allows all.</summary>
    public IReadOnlyList<string>? Without { get; init; }
}

/// <summary>The names of a caller's limits. Each node counts for itself.</summary>
public static class LimitNames
{
    /// <summary>Requests per second. Each operation of a transaction, batch or upload is one.</summary>
    public const string Requests = "requests";

    /// <summary>Bytes per second of request bodies and of documents' updates.</summary>
    public const string WriteBytes = "writeBytes";

    /// <summary>Bytes per second of rows that are read, including those that a filter drops.</summary>
    public const string ReadBytes = "readBytes";

    /// <summary>How many requests, feeds, watches, waits for locks and documents may be open at once.</summary>
    public const string Open = "open";
}

/// <summary>What a caller has used of one node in the last minute.</summary>
/// <param name="Name">The token's name, or <c>ISSUER:SUBJECT</c>.</param>
/// <param name="Requests">The requests and operations that were admitted.</param>
/// <param name="WriteBytes">The bytes that it sent.</param>
/// <param name="ReadBytes">The bytes of rows that were read for it.</param>
/// <param name="Open">What it has open now.</param>
/// <param name="Refused">The requests that a limit rejected.</param>
public sealed record CallerUsage(string Name, long Requests, long WriteBytes, long ReadBytes, long Open, long Refused);

internal sealed record CallersBody(IReadOnlyList<CallerUsage>? Items);
