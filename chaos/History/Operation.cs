using System.Globalization;
using System.Text.Json.Serialization;

namespace RaftCluster.Chaos.History;

/// <summary>One request of one client, sent once.</summary>
internal sealed record Operation : HistoryRecord
{
    /// <summary>Its number in the history, in the order of ends.</summary>
    public long Id { get; init; }

    /// <summary>The workload it belongs to.</summary>
    public required string Workload { get; init; }

    /// <summary>
    /// The logical process that sent it. After an unknown outcome, the client continues as a new process.
    /// </summary>
    public required int Process { get; init; }

    /// <summary>The session whose token went with it; null for none.</summary>
    public int? Session { get; init; }

    /// <summary>The node that got the request.</summary>
    public required string Node { get; init; }

    /// <summary>The kind of operation.</summary>
    public required OperationKind Kind { get; init; }

    /// <summary>The row, the prefix, or the lock.</summary>
    public required string Key { get; init; }

    /// <summary>The value to write; null for none, or for a deletion.</summary>
    public string? Value { get; init; }

    /// <summary>
    /// For a compare-and-set, the expected value; null for no row. For a write with a context, the versions that it
    /// replaces.
    /// </summary>
    public string? Expected { get; init; }

    /// <summary>The filter of a list of a table's rows.</summary>
    public string? Filter { get; init; }

    /// <summary>Its idempotency key.</summary>
    public string? IdempotencyKey { get; init; }

    /// <summary>The requested consistency; null for writes.</summary>
    public Consistency? Consistency { get; init; }

    /// <summary>When it was sent, in microseconds since the run started, by a monotonic clock.</summary>
    public required long Begin { get; init; }

    /// <summary>When its response arrived, or its client timed out.</summary>
    public required long End { get; init; }

    /// <summary>Its outcome.</summary>
    public required Outcome Outcome { get; init; }

    /// <summary>What was read: the value of a row (null for no row), or the sum that an addition came to.</summary>
    public string? Result { get; init; }

    /// <summary>Of a list: its rows.</summary>
    public IReadOnlyList<ListedRow>? Rows { get; init; }

    /// <summary>The revision that it made, or that the response shows.</summary>
    public long? Revision { get; init; }

    /// <summary>The revision of the row that was read.</summary>
    public long? RowRevision { get; init; }

    /// <summary>The fence that was given or shown.</summary>
    public long? Fence { get; init; }

    /// <summary>How long its lease lasts without a keep-alive, in milliseconds.</summary>
    public long? TtlMs { get; init; }

    /// <summary>The lease.</summary>
    public long? Lease { get; init; }

    /// <summary>Whether the response was a replay of an earlier one.</summary>
    public bool? Replayed { get; init; }

    /// <summary>For a table without a leader, the requested quorum, such as <c>w=1</c>.</summary>
    public string? Quorum { get; init; }

    /// <summary>Without a leader: how many disks had the write when it got its response.</summary>
    public int? Copies { get; init; }

    /// <summary>Whether it needed no leader, so that its success says nothing of Raft.</summary>
    [JsonIgnore]
    public bool IsLeaderless => Workload == History.Workload.Sharded || History.Workload.Leaderless.Contains(Workload);

    /// <summary>Why it failed, or is unknown.</summary>
    public string? Error { get; init; }

    /// <summary>The latest time at which it can have taken effect.</summary>
    [JsonIgnore]
    public long Latest => IsOpen ? long.MaxValue : End;

    /// <summary>Whether its outcome is unknown.</summary>
    [JsonIgnore]
    public bool IsOpen => Outcome is Outcome.Unknown or Outcome.Dishonest;

    /// <inheritdoc/>
    public override string ToString() =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"#{Id} process {Process} at {Node}, "
                + $"{Begin / 1e6:0.000000} to "
                + $"{(IsOpen ? "?" : (End / 1e6).ToString("0.000000", CultureInfo.InvariantCulture))} s: "
                + $"{Act()} → {Came()}"
        );

    private string Act() =>
        Kind switch
        {
            OperationKind.Read => $"{Consistency} read of {Key}",
            OperationKind.List => $"{Consistency} list of {Key}",
            OperationKind.Write => Value is null ? $"delete {Key}" : $"write {Key} = {Short(Value)}",
            OperationKind.CompareAndSet => $"compare-and-set {Key}: {Short(Expected)} → {Short(Value)}",
            _ => $"{Kind} {Key} {Short(Value)}",
        };

    private string Came() =>
        Outcome switch
        {
            Outcome.Ok =>
                $"{(Kind is OperationKind.Read or OperationKind.Add ? Short(Result) : "done")} at revision {Revision}"
                    + (RowRevision is { } row ? $", row of {row}" : "")
                    + (Fence is { } fence ? $", fence {fence}" : ""),
            _ => $"{Outcome}{(Error is null ? "" : $" ({Short(Error)})")}",
        };

    private static string Short(string? text) =>
        text switch
        {
            null => "nothing",
            { Length: > 60 } => text[..60] + "…",
            _ => text,
        };
}

/// <summary>A row of a list.</summary>
/// <param name="Key">Its key.</param>
/// <param name="Value">Its value.</param>
/// <param name="Revision">The revision of its last change.</param>
internal sealed record ListedRow(string Key, string Value, long Revision);
