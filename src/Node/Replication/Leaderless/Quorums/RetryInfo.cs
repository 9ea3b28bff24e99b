using System.Globalization;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>Whether a write had earlier attempts.</summary>
internal enum RetryKind
{
    /// <summary>This is the first attempt.</summary>
    First,

    /// <summary>
    /// The client can't tell, and marks every attempt this way. A browser may retry a request by itself.
    /// </summary>
    Maybe,

    /// <summary>This is a retry, and an earlier attempt may have been applied.</summary>
    Repeat,
}

/// <summary>
/// What is known about the earlier attempts of a write, from the client's <c>Idempotency-Repeat</c> header and from the
/// replicas. Tables without a leader store no idempotency keys, so only this prevents a retry from replacing a write
/// that followed the first attempt.
/// </summary>
/// <remarks>
/// For example, a client puts x=1, and the response is lost. Another client then puts x=2. A blind retry of the first
/// put would bring x=1 back. So the retry is rejected if the row may have been written since the first attempt.
/// </remarks>
/// <param name="Kind">Whether there were any.</param>
internal sealed record RetryInfo(RetryKind Kind)
{
    /// <summary>A higher age counts as this one (a year), so that computing with it can't overflow.</summary>
    private const long MaxAgeMs = 365L * 24 * 3600 * 1000;

    /// <summary>How many milliseconds ago the first attempt started; null if not specified.</summary>
    public long? AgeMs { get; init; }

    /// <summary>The row's revision before the first attempt; 0 for none; null if not specified.</summary>
    public long? Revision { get; init; }

    /// <summary>Whether all earlier attempts had the idempotency key of this one.</summary>
    public bool HasSameKey { get; init; }

    /// <summary>
    /// For each replica at which an earlier attempt read the row, the row's state then: a number that each write
    /// changes (<see cref="ReplicaRecord.StateOf"/>).
    /// </summary>
    public IReadOnlyList<long> StatesBefore { get; init; } = [];

    /// <summary>Whether <see cref="StatesBefore"/> comes from a majority of the replicas.</summary>
    public bool AreStatesFromMajority { get; init; }

    /// <summary>Whether an earlier attempt may have been applied.</summary>
    public bool MayBeRetry => Kind != RetryKind.First;

    /// <summary>
    /// Parses <c>false</c>, <c>true; age=MS; same-key</c> or <c>maybe; revision=N</c>. The parameters are optional.
    /// Other words count as <c>true</c>, as they do on nodes before 0.4.0.
    /// </summary>
    public static RetryInfo Parse(string text)
    {
        var parameters = text.Split(';', StringSplitOptions.TrimEntries);
        var kind = parameters[0].ToUpperInvariant() switch
        {
            "FALSE" => RetryKind.First,
            "MAYBE" => RetryKind.Maybe,
            _ => RetryKind.Repeat,
        };
        return kind == RetryKind.First
            ? new RetryInfo(kind)
            : new RetryInfo(kind)
            {
                // A malformed number becomes the value that lets the fewest retries through.
                AgeMs = NumberOf(parameters, "age=", ifMalformed: MaxAgeMs),
                Revision = NumberOf(parameters, "revision=", ifMalformed: 0),
                HasSameKey = parameters.Contains("same-key", StringComparer.OrdinalIgnoreCase),
            };
    }

    /// <summary>When the first attempt started, in microseconds since 1970; null if not specified.</summary>
    public long? FirstAttemptAt(long now) =>
        AgeMs is { } age ? now - (TimeSpan.MicrosecondsPerMillisecond * Math.Min(age, MaxAgeMs)) : null;

    /// <summary>Whether a row may have been written or deleted since the first attempt started.</summary>
    /// <param name="row">The row.</param>
    /// <param name="record">Its record.</param>
    /// <param name="clock">The clock. The clock of another writer may be behind it by the allowed skew.</param>
    /// <param name="floor">The latest time of a forgotten tombstone.</param>
    public bool MayBeOvertaken(RowVersions row, ReadOnlySpan<byte> record, ReplicaClock clock, long floor)
    {
        var now = clock.Now;
        var latest = Tombstones.Latest(row.Seen);
        // The time of the last write is 0 if the row has neither a value nor a tombstone.
        var isMissing = latest == 0;

        // There are three kinds of evidence, the best first. One: the client knows the row's revision (the time of its
        // last write) from before its first attempt.
        if (Revision is { } revision)
        {
            return latest > revision;
        }

        // Two: the replicas remember the row's state from when an earlier attempt read it.
        if (StatesBefore.Count > 0)
        {
            if (!StatesBefore.Contains(ReplicaRecord.StateOf(record)))
            {
                return true;
            }

            // The state is the same. That proves nothing for a missing row, because a tombstone may have been written
            // and forgotten meanwhile.
            if (!isMissing)
            {
                return false;
            }
        }

        // Three: the client's age. It is the least reliable, because it excludes the retry's time in transit.
        if (FirstAttemptAt(now) is not { } first)
        {
            // Without any evidence, the retry is let through.
            return false;
        }

        // For a missing row, only the forgotten tombstones can be later than the first attempt.
        return isMissing ? floor >= first : latest >= first - clock.Skew;
    }

    /// <summary>
    /// Whether a row is known to have been written since the first attempt, in a table where the newest write wins.
    /// This write then counts as replaced by that one, whether or not an earlier attempt was applied.
    /// </summary>
    public bool IsCertainlyOvertaken(RowVersions row, long now)
    {
        var latest = Tombstones.Latest(row.Seen);

        // In such a table, a state is the time of the row's last write.
        var isNewerThanWasRead = StatesBefore.Count > 0 && latest > StatesBefore.Max();

        // States from fewer than a majority may be from replicas that lagged behind a write from before the first
        // attempt. Then the row's time must rule that out.
        return isNewerThanWasRead && (AreStatesFromMajority || latest >= FirstAttemptAt(now));
    }

    /// <summary>Reads a parameter; null if it is missing.</summary>
    private static long? NumberOf(string[] parameters, string name, long ifMalformed)
    {
        if (Array.Find(parameters, part => part.StartsWith(name, StringComparison.OrdinalIgnoreCase)) is not { } found)
        {
            return null;
        }

        if (long.TryParse(found.AsSpan(name.Length), NumberStyles.None, CultureInfo.InvariantCulture, out var number))
        {
            return number;
        }

        return ifMalformed;
    }
}
