using System.Globalization;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Features.Leaderless;

internal enum RetryKind
{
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
internal sealed record RetryInfo(RetryKind Kind)
{
    /// <summary>A higher age counts as this one (a year), so that computing with it can't overflow.</summary>
    private const long MaxAgeMs = 365L * 24 * 3600 * 1000;

    /// <summary>How many milliseconds ago the first attempt started; null if not specified.</summary>
    public long? AgeMs { get; init; }

    /// <summary>
    /// The row's revision (the time of its last write) as the client knew it before the first attempt; 0 if the row was
    /// missing; null if not specified.
    /// </summary>
    public long? Revision { get; init; }

    /// <summary>
    /// Whether all earlier attempts had the idempotency key of this one. The replicas remember recent attempts in
    /// memory by that key, so only then can they report <see cref="StatesBefore"/>.
    /// </summary>
    public bool HasSameKey { get; init; }

    /// <summary>
    /// For each replica at which an earlier attempt read the row, the row's state then: a number that each write
    /// changes (<see cref="ReplicaRecord.StateOf"/>). Empty if the replicas have reported none.
    /// </summary>
    public IReadOnlyList<long> StatesBefore { get; init; } = [];

    public bool AreStatesFromMajority { get; init; }

    /// <summary>Whether an earlier attempt may have been applied.</summary>
    public bool MayBeRetry => Kind != RetryKind.First;

    /// <summary>
    /// Parses <c>false</c>, <c>true; age=MS; same-key</c> or <c>maybe; revision=N</c>. The parameters are optional.
    /// Other words count as <c>true</c>, which lets the fewest retries through.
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

    /// <summary>
    /// Whether a row may have been written or deleted since the first attempt started, so that a retry could undo that.
    /// The write in question can also be the first attempt itself.
    /// </summary>
    /// <remarks>
    /// It uses the best evidence that it has: the client's <see cref="Revision"/>, else the replicas'
    /// <see cref="StatesBefore"/>, else the client's <see cref="AgeMs"/>. With none of them, the result is false.
    /// <para>
    /// The hard case is a row that has "no trace": neither a value nor a tombstone. For example, the first attempt puts
    /// it at 10:00, another client deletes it at 10:01, and a background sweep removes the tombstone. The row now looks
    /// as if it had never existed. All that remains is <paramref name="floor"/>, which is then 10:01 or later. So such
    /// a row counts as possibly deleted at that time.
    /// </para>
    /// </remarks>
    /// <param name="row">The row as it is now.</param>
    /// <param name="record">The same row, encoded.</param>
    /// <param name="clock">The clock. The clock of another writer may be behind it by the allowed skew.</param>
    /// <param name="floor">The time of the latest tombstone that a sweep has removed, of any row.</param>
    public bool MayBeOvertaken(RowVersions row, ReadOnlySpan<byte> record, ReplicaClock clock, long floor)
    {
        var now = clock.Now;

        // This is the time of the newest write or delete in the row's version vector; 0 for none.
        var lastChangedAt = Tombstones.Latest(row.Seen);
        var hasNoTrace = lastChangedAt == 0;

        if (Revision is { } revision)
        {
            // If the row that the client saw was deleted and swept, the floor has risen above that revision.
            var mayBeDeletedAndSwept = hasNoTrace && revision > 0 && floor > revision;
            return lastChangedAt > revision || mayBeDeletedAndSwept;
        }

        if (StatesBefore.Count > 0)
        {
            var isAsEarlierAttemptFoundIt = StatesBefore.Contains(ReplicaRecord.StateOf(record));
            if (!isAsEarlierAttemptFoundIt)
            {
                return true;
            }

            if (!hasNoTrace)
            {
                return false;
            }

            // The row had no trace then, and has none now. That proves nothing, so the age must decide.
        }

        return MayBeAfterFirstAttempt(changedAt: hasNoTrace ? floor : lastChangedAt, now, clock.Skew);
    }

    /// <summary>
    /// Whether a row is known to have been written since the first attempt, in a table where the newest write wins. The
    /// client can then be told that its write no longer matters, whether or not an earlier attempt was applied.
    /// </summary>
    /// <remarks>
    /// Example: the first attempt found a row that was last written at 10:00, and now its last write is from 10:05.
    /// That write may also have existed already, on replicas that the attempt did not read. Either of two facts rules
    /// that out: the attempt read a majority, or the client's age shows that it had started by 10:05.
    /// </remarks>
    public bool IsCertainlyOvertaken(RowVersions row, long now)
    {
        var lastChangedAt = Tombstones.Latest(row.Seen);

        // Where the newest write wins, a state is the time of the row's last write, so a greater one is a later write.
        var isNewerThanWasRead = StatesBefore.Count > 0 && lastChangedAt > StatesBefore.Max();
        var isStampedAfterFirstAttempt = FirstAttemptAt(now) is { } startedAt && lastChangedAt >= startedAt;
        return isNewerThanWasRead && (AreStatesFromMajority || isStampedAfterFirstAttempt);
    }

    /// <summary>
    /// Whether, by the client's age, a change may have followed the first attempt. <paramref name="changedAt"/> is 0
    /// for no change. The age is weak evidence: it excludes the retry's time in transit, and so makes the first attempt
    /// look later than it was.
    /// </summary>
    private bool MayBeAfterFirstAttempt(long changedAt, long now, long skew)
    {
        if (FirstAttemptAt(now) is not { } firstAttemptAt)
        {
            // Without any evidence, the retry is let through.
            return false;
        }

        // The other writer's clock may be slow. With a first attempt at 12:00:10 and a skew of 1 s, a write that is
        // stamped 12:00:09 may have come after it.
        return changedAt > 0 && changedAt >= firstAttemptAt - skew;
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
