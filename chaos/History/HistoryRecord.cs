using System.Text.Json.Serialization;
using RaftCluster.Chaos.Checks;

namespace RaftCluster.Chaos.History;

/// <summary>One line of a history. The format is described in chaos/HISTORY.md.</summary>
[JsonPolymorphic(TypeDiscriminatorPropertyName = "record")]
[JsonDerivedType(typeof(RunRecord), "run")]
[JsonDerivedType(typeof(Operation), "op")]
[JsonDerivedType(typeof(FaultRecord), "fault")]
[JsonDerivedType(typeof(ViewRecord), "view")]
[JsonDerivedType(typeof(FeedRecord), "feed")]
[JsonDerivedType(typeof(DeliveryRecord), "delivery")]
[JsonDerivedType(typeof(ProgressRecord), "progress")]
[JsonDerivedType(typeof(CommandRecord), "command")]
[JsonDerivedType(typeof(SampleRecord), "sample")]
[JsonDerivedType(typeof(SitesRecord), "sites")]
[JsonDerivedType(typeof(EndRecord), "end")]
internal abstract record HistoryRecord;

/// <summary>The first line of a history, which describes the run.</summary>
internal sealed record RunRecord : HistoryRecord
{
    /// <summary>The format's version.</summary>
    public const int CurrentFormat = 1;

    /// <summary>The format's version of this history.</summary>
    public int Format { get; init; } = CurrentFormat;

    /// <summary>When it began, for people.</summary>
    public required DateTimeOffset At { get; init; }

    /// <summary>The command that repeats it.</summary>
    public required string Command { get; init; }

    /// <summary>Seeds all random choices.</summary>
    public required int Seed { get; init; }

    /// <summary>The nodes.</summary>
    public required IReadOnlyList<string> Nodes { get; init; }

    /// <summary>Whether the tables without a leader were placed.</summary>
    public bool? Placed { get; init; }

    /// <summary>Whether the run was asked to use indexes.</summary>
    public bool? Indexes { get; init; }

    /// <summary>Faults that can't be injected here, with the reason.</summary>
    public IReadOnlyDictionary<string, string> Skipped { get; init; } = new Dictionary<string, string>();
}

/// <summary>Whether a fault took effect.</summary>
[JsonConverter(typeof(KebabCase<Effect>))]
internal enum Effect
{
    /// <summary>It took effect, and that was verified.</summary>
    Installed,

    /// <summary>It could not be tried at that moment, or on this machine.</summary>
    Skipped,

    /// <summary>It was tried, and nothing shows that it did anything.</summary>
    Indeterminate,
}

/// <summary>The record of a fault, which is written when the fault has ended.</summary>
internal sealed record FaultRecord : HistoryRecord
{
    /// <summary>Its kind, as on the command line.</summary>
    public required string Fault { get; init; }

    /// <summary>The affected nodes.</summary>
    public required IReadOnlyList<string> Nodes { get; init; }

    /// <summary>When it was being injected, in microseconds since the run began.</summary>
    public required long Begin { get; init; }

    /// <summary>When it was healed.</summary>
    public required long End { get; init; }

    /// <summary>Whether it took effect.</summary>
    public required Effect Effect { get; init; }

    /// <summary>What was done and seen, in a few words.</summary>
    public string? Detail { get; init; }

    /// <summary>How often the processes of all nodes were ended at once.</summary>
    public int? KilledAll { get; init; }

    /// <summary>How often the power of all disks was cut at once.</summary>
    public int? PowerLostAll { get; init; }

    /// <summary>How many bits were flipped on a disk.</summary>
    public int? BitsTurned { get; init; }

    /// <summary>
    /// How many of them were detected: the node reported the damage, and was rebuilt from the others.
    /// </summary>
    public int? BitsNoticed { get; init; }

    /// <summary>Whether another fault that took effect overlapped this one in time.</summary>
    public bool Overlaps(FaultRecord other) =>
        !ReferenceEquals(this, other) && other.Effect == Effect.Installed && other.Begin < End && Begin < other.End;
}

/// <summary>A node's status, which is recorded whenever it changes.</summary>
internal sealed record ViewRecord : HistoryRecord
{
    /// <summary>When it was asked, in microseconds since the run began.</summary>
    public required long Begin { get; init; }

    /// <summary>When it had responded.</summary>
    public required long End { get; init; }

    /// <summary>The node.</summary>
    public required string Node { get; init; }

    /// <summary>Its role.</summary>
    public required string Role { get; init; }

    /// <summary>Its term.</summary>
    public required long Term { get; init; }

    /// <summary>The leader that it follows; null for none.</summary>
    public string? Leader { get; init; }

    /// <summary>The last index it applied.</summary>
    public required long Applied { get; init; }

    /// <summary>The revision after it.</summary>
    public required long Revision { get; init; }

    /// <summary>The hash of everything it applied.</summary>
    public required string StateHash { get; init; }
}

/// <summary>One event of the change feed as a consumer got it.</summary>
internal sealed record FeedRecord : HistoryRecord
{
    /// <summary>The consumer. It reads from different nodes in turn, and resumes at its last position.</summary>
    public required int Consumer { get; init; }

    /// <summary>The node that sent it.</summary>
    public required string Node { get; init; }

    /// <summary>When, in microseconds since the run began.</summary>
    public required long At { get; init; }

    /// <summary>The event's revision.</summary>
    public required long Revision { get; init; }

    /// <summary>A hash of the whole event, as it came.</summary>
    public required string Hash { get; init; }

    /// <summary>Its changes.</summary>
    public required IReadOnlyList<FeedChange> Changes { get; init; }
}

/// <summary>A change of an event.</summary>
/// <param name="Op">insert, update or delete.</param>
/// <param name="Table">The table.</param>
/// <param name="Key">The row.</param>
/// <param name="Value">What it holds now, when that is text; null otherwise.</param>
internal sealed record FeedChange(string Op, string Table, string Key, string? Value);

/// <summary>
/// The last line of a history, which shows that the run finished normally. Without it the history is incomplete.
/// </summary>
internal sealed record EndRecord : HistoryRecord
{
    /// <summary>When, in microseconds since the run began.</summary>
    public required long At { get; init; }

    /// <summary>
    /// Violations that can be detected only while the cluster exists: in the logs on disk, or in how nodes exited.
    /// </summary>
    public IReadOnlyList<EndViolation> Violations { get; init; } = [];

    /// <summary>What could not be checked; empty when everything could.</summary>
    public IReadOnlyList<string> Unjudged { get; init; } = [];

    /// <summary>What a long election timeout adds to the bound on recovery, in microseconds.</summary>
    public long ExtraTime { get; init; }
}

/// <summary>A violation, as text.</summary>
/// <param name="Promise">The guarantee.</param>
/// <param name="Subject">What it concerns.</param>
/// <param name="Expected">The expected result.</param>
/// <param name="Found">The actual result.</param>
internal sealed record EndViolation(string Promise, string Subject, string Expected, string Found)
{
    public static EndViolation Of(Violation each) => new($"{each.Promise}", each.Subject, each.Expected, each.Found);
}
