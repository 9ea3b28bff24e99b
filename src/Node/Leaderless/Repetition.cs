using System.Globalization;
using RaftCluster.StateMachine.Copies;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Leaderless;

/// <summary>Whether a write had earlier attempts.</summary>
internal enum RepeatKind
{
    /// <summary>There was none.</summary>
    First,

    /// <summary>The client can't tell, and marks each attempt so. A browser repeats a request unasked.</summary>
    Maybe,

    /// <summary>One may have been applied.</summary>
    Repeat,
}

/// <summary>
/// What a client knows of earlier attempts of a write. These tables keep no idempotency keys, so this is all that
/// keeps a repeat from replacing a write that followed the first attempt.
/// </summary>
/// <param name="Kind">Whether there were any.</param>
internal sealed record Repetition(RepeatKind Kind)
{
    private const long MaxAgeMs = 365L * 24 * 3600 * 1000;

    /// <summary>How many milliseconds ago the first attempt began; null when the client does not say.</summary>
    public long? AgeMs { get; init; }

    /// <summary>The row's revision before the first attempt; 0 for no row; null when the client does not say.</summary>
    public long? Revision { get; init; }

    /// <summary>Whether an earlier attempt may have been applied.</summary>
    public bool MayBeRepeat => Kind != RepeatKind.First;

    /// <summary>
    /// Reads <c>false</c>, <c>true; age=MS</c> or <c>maybe; revision=N</c>. The parameters are optional. Other words
    /// count as <c>true</c>, as nodes before 0.4.0 take them.
    /// </summary>
    public static Repetition Parse(string text)
    {
        var parts = text.Split(';', StringSplitOptions.TrimEntries);
        var kind = parts[0].ToUpperInvariant() switch
        {
            "FALSE" => RepeatKind.First,
            "MAYBE" => RepeatKind.Maybe,
            _ => RepeatKind.Repeat,
        };
        return kind == RepeatKind.First
            ? new Repetition(kind)
            : new Repetition(kind) { AgeMs = NumberOf(parts, "age="), Revision = NumberOf(parts, "revision=") };
    }

    /// <summary>When the first attempt began, in microseconds since 1970; null when the client does not say.</summary>
    public long? FirstAt(long now) => AgeMs is { } age ? now - (1000 * Math.Min(age, MaxAgeMs)) : null;

    /// <summary>Whether a row may have been written or deleted since the first attempt began.</summary>
    /// <param name="row">The row.</param>
    /// <param name="clock">The clock. The clock of another writer may be behind it by the allowed skew.</param>
    /// <param name="floor">The latest time of a forgotten tombstone.</param>
    public bool MayBeOvertaken(RowVersions row, CopyClock clock, long floor)
    {
        var now = clock.Now;
        var latest = Tombstones.Latest(row.Seen);
        if (Revision is { } revision)
        {
            return revision == 0 ? ShownRow.Live(row, now).Count > 0 : latest > revision;
        }

        return FirstAt(now) is { } first && (latest == 0 ? floor >= first : latest >= first - clock.Skew);
    }

    /// <summary>A number that can't be read is the one with which the fewest repeats pass.</summary>
    private static long? NumberOf(string[] parts, string name)
    {
        if (Array.Find(parts, part => part.StartsWith(name, StringComparison.OrdinalIgnoreCase)) is not { } found)
        {
            return null;
        }

        if (long.TryParse(found.AsSpan(name.Length), NumberStyles.None, CultureInfo.InvariantCulture, out var number))
        {
            return number;
        }

        return name == "age=" ? MaxAgeMs : 0;
    }
}
