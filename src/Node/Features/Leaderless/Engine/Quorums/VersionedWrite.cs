using System.Text.Json;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Turns a client's write into a new version of a row in a table without a leader, once the row was read from a quorum.
/// Each version has a stamp: a time, and the id of the replica that wrote it (its origin). <see cref="Replace"/> serves
/// tables in which the newest version wins. <see cref="Add"/> serves those that keep concurrent versions or merge their
/// columns.
/// </summary>
/// <remarks>
/// For example, a row has version 1, and two clients concurrently write 2a and 2b, each with the context of version 1.
/// <c>Replace</c> builds records with a single version, of which replicas keep the later. <c>Add</c> builds records
/// whose merge has both 2a and 2b, until a write with a context that covers both replaces them.
/// <para>
/// A context is the token by which a client names the versions that it has read. <c>row.Seen</c> is the row's version
/// vector, and <c>Tombstones.Latest</c> the time of the newest write in it. <c>floor</c> is the time of the latest
/// tombstone that was cleaned up, of any row. A new version must be later than that too, because some replica may still
/// have that tombstone.
/// </para>
/// </remarks>
/// <param name="MaxItems">
/// The maximum number of set elements and map members that it may give a row with merged columns.
/// </param>
internal readonly record struct VersionedWrite(
    TableDefinition Table,
    RequestedWrite Request,
    ReplicaClock Clock,
    int MaxItems
)
{
    /// <summary>
    /// If more than this many microseconds pass between a write's read and its stamp, it has stalled. It is then
    /// stamped with the time of its read, so that it loses to the writes that other clients made meanwhile.
    /// </summary>
    private const long MaxDelayMicroseconds = 100_000;

    /// <summary>
    /// The versions that the client has read and wants to replace, from its context token; null without a context.
    /// </summary>
    public VersionVector? ReplacedVersions { get; init; }

    /// <summary>What the client has read of a row with merged columns; null without a context.</summary>
    public ReadContext? MergedRowContext { get; init; }

    /// <summary>The time at which its read phase started, in microseconds since 1970.</summary>
    public long StartedAt { get; init; }

    /// <summary>
    /// Whether the read phase required and reached a majority, and so found every write that a majority has stored.
    /// </summary>
    public bool HasMajority { get; init; }

    /// <summary>
    /// Whether this node is none of the members that are assigned to store the row (its owners). Such a node keeps its
    /// writes only until it has delivered them, and then takes a new origin. So it can add many origins to one row.
    /// </summary>
    public bool IsStandIn { get; init; }

    /// <summary>
    /// Whether the write may continue although none of the row's replicas responded in the read phase. The request must
    /// allow other members to store it for them (stand-ins), and the write must not depend on the stored row.
    /// </summary>
    public bool MaySkipReadQuorum(Quorum quorum)
    {
        // A put has its value. Steps (changes of single columns) may bring a default row to start from.
        var bringsCompleteRow = Request.Value is not null || Request.Defaults is not null;

        // A delete needs no read if it wins by its time alone, or its context names the versions that it removes.
        var deletesUnread = Request.IsDelete && (Table.Conflicts == ConflictRule.Newest || Request.Context is not null);
        return quorum.AllowsStandIns && (bringsCompleteRow || deletesUnread);
    }

    /// <summary>
    /// Whether a put or a delete must be rejected because it may be a hidden retry. A browser can resend a request by
    /// itself, so its client marks every attempt as <see cref="RetryKind.Maybe"/>. Such a write is safe only if the row
    /// is still as the client has read it.
    /// </summary>
    /// <remarks>
    /// Example: a browser puts x=1, and the response is lost. Another client puts x=2. The browser resends its put,
    /// which finds the row changed. Applying it would bring x=1 back.
    /// </remarks>
    /// <param name="hasChanged">Whether it was written or deleted since the context was read.</param>
    public bool MayRepeatEarlierAttempt(bool exists, bool hasChanged)
    {
        // The other cases are checked elsewhere: a known retry by LeaderlessRows, and steps by MergedWrite.
        var isPossibleRetry = Request.Retry is { Kind: RetryKind.Maybe };
        if (!isPossibleRetry || Request.Steps is not null)
        {
            return false;
        }

        // Deleting a missing row again is harmless.
        if (Request.IsDelete)
        {
            return exists && hasChanged;
        }

        // A put without a context is treated as if its client had found no row, so any row counts as a change.
        var hasContext = ReplacedVersions is not null;
        return hasChanged || (exists && !hasContext);
    }

    /// <summary>Builds the row's only version, with a time after the row's and after the floor.</summary>
    public StampedWrite Replace(RowVersions row, ulong origin, long floor)
    {
        var latest = Math.Max(floor, Tombstones.Latest(row.Seen));
        var time = ChooseTimeAfter(latest);

        // No later time exists if the stored row has long.MaxValue, so the check exempts that case.
        Expect.That(time > latest || latest == long.MaxValue, "a write is later than all that it has read");

#if CHAOS
        // A deliberate bug, which the chaos tests must detect: the stamp ignores what the write has read.
        time = StateMachine.Mutant.Is(StateMachine.Mutant.StampWithoutAsking) ? StateMachine.Mutant.LocalClock() : time;
#endif
        var version = BuildVersion(row, Stamp.At(time, origin));
        return new StampedWrite(Rejection: null, version, ReplicaRecord.Encode(version));
    }

    /// <summary>
    /// Adds a version next to the concurrent ones, or merges it into the columns. Its time is after everything that the
    /// row and the client have seen, and after <paramref name="floor"/>.
    /// </summary>
    public StampedWrite Add(RowVersions row, ulong origin, long floor)
    {
        // A row's version vector has an entry for each origin, up to a limit. Stand-ins may fill only half of it, so
        // that they can't lock out the row's owners. A delete is exempt, so that a full row can be removed.
        var maxOrigins = IsStandIn ? ReplicaRecord.MaxOrigins / 2 : ReplicaRecord.MaxOrigins;
        if (!Request.IsDelete && HasNoSpaceFor(origin, row, maxOrigins))
        {
            return new StampedWrite(new RowOutcome.TooManyWriters(maxOrigins));
        }

        var latestSeen = Tombstones.Latest(row.Seen.With(ReplacedVersions ?? VersionVector.Empty));
        var stamp = Stamp.At(Clock.Next(Math.Max(floor, latestSeen)), origin);
        return Table.Conflicts == ConflictRule.Merge ? MergeIntoColumns(row, stamp) : AddConcurrent(row, stamp);
    }

    /// <summary>Builds the new version's head, which is its metadata: creation time, write count and expiry.</summary>
    /// <param name="before">The row's current version; null for none.</param>
    public ReplicaValue BuildHead(RowVersion? before, in Stamp stamp)
    {
        // Without a TTL in the request, the table's default applies. The stored TTL counts from the stamp's time.
        var ttl = Clock.TtlFrom(stamp.Time, Request.TtlMs ?? Table.Leaderless!.TtlMs);
        if (before is null)
        {
            return new ReplicaValue(Created: stamp.Time, Writes: 1, TtlMs: ttl, Value: default);
        }

        var previous = RowView.Of(before);
        var writeCount = unchecked((uint)previous.Version + 1);
        var head = new ReplicaValue(previous.Created, writeCount, ttl, Value: default);

        // Steps that specify no TTL keep the row's expiry.
        return Request is { Steps: not null, TtlMs: null } ? head.WithExpiry(previous.Expires, stamp.Time) : head;
    }

    /// <summary>
    /// Chooses the time of a write in a table where the newest version wins. It is normally now, and always after
    /// <paramref name="latest"/>. A retry or a stalled write is dated back, to lose to the writes that overtook it.
    /// </summary>
    private long ChooseTimeAfter(long latest)
    {
        // A retry uses the time of its first attempt.
        var time = Request.Retry?.FirstAttemptAt(Clock.Now) is { } firstAttemptAt
            ? Math.Max(firstAttemptAt, latest + 1)
            : Clock.Next(latest);

        // A stalled write uses the time of its read. For example, it reads at 10 s and continues at 15 s. With the time
        // 15 s, it would replace a write that another client made at 12 s.
        var hasStalled = time - StartedAt > MaxDelayMicroseconds;
        return hasStalled ? Math.Max(StartedAt, latest + 1) : time;
    }

    /// <summary>Replaces the versions that the client has read, and keeps the others next to the new one.</summary>
    private StampedWrite AddConcurrent(RowVersions row, Stamp stamp)
    {
        var now = Clock.Now;
        var exists = row.Versions.Any(version => Tombstones.IsLive(version, now));
        var hasWritesBeyondContext = ReplacedVersions?.Covers(row.Seen) == false;
        return MayRepeatEarlierAttempt(exists, hasChanged: hasWritesBeyondContext)
            ? new StampedWrite(new RowOutcome.RetryRejected())
            : ConcurrentVersions.Add(this, row, BuildVersion(row, stamp));
    }

    private StampedWrite MergeIntoColumns(RowVersions row, Stamp stamp)
    {
        try
        {
            return new MergedWrite(this, row, stamp).Build();
        }
        catch (Exception damaged)
            when (damaged is JsonException or InvalidOperationException or IndexOutOfRangeException)
        {
            // The stored columns are damaged. Don't throw: this runs on the thread that writes all rows of the replica.
            return new StampedWrite(new RowOutcome.Unreadable());
        }
    }

    /// <summary>Whether the row's version vector is full, and does not have <paramref name="origin"/> yet.</summary>
    private static bool HasNoSpaceFor(ulong origin, RowVersions row, int maxOrigins) =>
        row.Seen.Origins.Length >= maxOrigins && !row.Seen.HasOrigin(origin);

    /// <summary>Builds the version that a put or a delete adds.</summary>
    private RowVersion BuildVersion(RowVersions row, in Stamp stamp)
    {
        if (Request.Value is not { } value)
        {
            return new RowVersion(stamp, IsDelete: true, Content: default);
        }

        // After a delete or an expiry, the row starts again with a new creation time and write count.
        var before = row.Newest is { } newest && Tombstones.IsLive(newest, Clock.Now) ? newest : null;
        return new RowVersion(stamp, IsDelete: false, (BuildHead(before, stamp) with { Value = value }).Encode());
    }
}
