using System.Collections.Immutable;
using System.Globalization;

namespace RaftCluster.Client;

/// <summary>Selects the changes that a feed delivers, and where it starts.</summary>
public sealed record FeedQuery
{
    /// <summary>
    /// The first revision to deliver, which may be in the future. 0 starts with a snapshot of all rows, followed by
    /// changes. Null delivers changes from now on.
    /// </summary>
    public long? From { get; init; }

    /// <summary>The cursor of an earlier feed to resume from. If set, <see cref="From"/> is ignored.</summary>
    public FeedCursor? Cursor { get; init; }

    /// <summary>Only rows of this table; null for every table.</summary>
    public string? Table { get; init; }

    /// <summary>Only rows whose key starts with this prefix.</summary>
    public string? Prefix { get; init; }

    /// <summary>
    /// Only these kinds of changes; empty for all. The snapshot of <see cref="From"/> 0 is always delivered.
    /// </summary>
    public ImmutableArray<ChangeKind> Kinds { get; init; }

    /// <summary>
    /// How long the feed may be unavailable before it fails. Null, the default, retries indefinitely.
    /// </summary>
    public TimeSpan? Patience { get; init; }

    /// <summary>
    /// Whether to also deliver progress events (<see cref="ChangeEvent.IsProgress"/>): one after the initial snapshot,
    /// and then every few seconds. Saving the cursor on these keeps it from becoming too old while no matching change
    /// happens.
    /// </summary>
    public bool WithProgress { get; init; }

    /// <summary>
    /// Is called with <see cref="Table"/> if the feed connects while no such table exists. The feed waits for it,
    /// unless this throws. Null logs a warning.
    /// </summary>
    public Action<string>? OnAbsentTable { get; init; }

    /// <summary>
    /// The largest event to hold in memory, in bytes of JSON. The feed throws <see cref="InvalidDataException"/> at a
    /// larger one, such as a large range delete. Null, the default, accepts any size.
    /// </summary>
    public int? MaxEventBytes { get; init; }

    /// <summary>Builds the path and query for one connection.</summary>
    /// <param name="from">Replaces <see cref="From"/>, because a feed that reconnects starts later.</param>
    /// <param name="resume">The row after which an interrupted snapshot continues, escaped; null for none.</param>
    internal string Target(long? from, string? resume = null)
    {
        var parameters = new List<string>();
        if (from is { } revision)
        {
            parameters.Add(string.Create(CultureInfo.InvariantCulture, $"from={revision}"));
        }

        if (resume is not null)
        {
            parameters.Add($"resume={resume}");
        }

        if (Table is not null)
        {
            parameters.Add($"table={Uri.EscapeDataString(Table)}");
        }

        if (Prefix is not null)
        {
            parameters.Add($"prefix={Uri.EscapeDataString(Prefix)}");
        }

        if (!Kinds.IsDefaultOrEmpty)
        {
            parameters.Add($"op={string.Join(',', Kinds.Select(NameOf))}");
        }

        return parameters.Count == 0 ? "/v1/changes" : $"/v1/changes?{string.Join('&', parameters)}";
    }

    private static string NameOf(ChangeKind kind) =>
        kind switch
        {
            ChangeKind.Insert => "insert",
            ChangeKind.Update => "update",
            ChangeKind.Delete => "delete",
            ChangeKind.Expire => "expire",
            _ => throw new ArgumentException($"A feed can't be limited to {kind} alone."),
        };
}
