using System.Text.Json;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>The result of stamping a write: the new version and record, or a rejection.</summary>
/// <param name="Rejection">Why the write is rejected; null if it is not.</param>
/// <param name="Version">The version that it adds.</param>
/// <param name="Record">The row's new record.</param>
/// <param name="SoleVersionContext">
/// The context with which a later write replaces this version; null if the row has other live versions too.
/// </param>
internal readonly record struct StampedWrite(
    RowOutcome? Rejection,
    RowVersion? Version = null,
    ReadOnlyMemory<byte> Record = default,
    VersionVector? SoleVersionContext = null
)
{
    /// <summary>How many concurrent versions of other writers remain in the row.</summary>
    public int OtherVersions { get; init; }

    /// <summary>For each step of the write, the resulting sum; empty for a step that adds to no sum.</summary>
    public IReadOnlyList<ReadOnlyMemory<byte>>? Sums { get; init; }
}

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
/// </remarks>
/// <param name="Table">Its table's definition.</param>
/// <param name="Request">The client's write.</param>
/// <param name="Clock">Assigns timestamps.</param>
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
    /// A write that was delayed for more than this many microseconds is stamped with its start time, so that it loses
    /// to the writes that overtook it.
    /// </summary>
    private const long MaxDelay = 100_000;

    /// <summary>
    /// The versions that the client has read and wants to replace, from its context token; null without a context.
    /// </summary>
    public VersionVector? Replaced { get; init; }

    /// <summary>What the client has read of a row with merged columns; null without a context.</summary>
    public ReadContext? Read { get; init; }

    /// <summary>The time at which its read phase started.</summary>
    public long StartedAt { get; init; }

    /// <summary>Whether a majority of the replicas responded in the read phase.</summary>
    public bool HasMajority { get; init; }

    /// <summary>
    /// Whether this node writes a row of a placed table that it does not own. Such a node removes the row after
    /// delivering it to the owners. An origin must keep all its earlier writes, so the node gets a new origin after
    /// each such removal. Stand-ins can therefore add many origins to a row, and have a lower limit for them.
    /// </summary>
    public bool IsStandIn { get; init; }

    /// <summary>
    /// Whether the write may go to stand-ins although no owner responded in the read phase. A write that depends on the
    /// stored row may not: a patch, and a delete that removes only what it has seen.
    /// </summary>
    public bool MaySkipReadQuorum(Quorum quorum) =>
        quorum is { IsSloppy: true, ReplicaSet.IsPlaced: true }
        && (
            Request.Value is not null
            || Request.Defaults is not null
            || (Request.IsDelete && (Table.Conflicts == ConflictRule.Newest || Request.Context is not null))
        );

    /// <summary>
    /// Whether the client can't tell if this is a retry, and the row may already reflect an earlier attempt. Applying
    /// the write again would then undo what others did since. A put without a context is treated as if its client had
    /// found no row.
    /// </summary>
    /// <param name="exists">Whether the row exists.</param>
    /// <param name="hasChanged">Whether it was written or deleted since the context was read.</param>
    public bool MayRepeatEarlierAttempt(bool exists, bool hasChanged)
    {
        if (Request is not { Retry.Kind: RetryKind.Maybe, Steps: null })
        {
            return false;
        }

        if (Request.IsDelete)
        {
            return exists && hasChanged;
        }

        return hasChanged || (exists && Replaced is null);
    }

    /// <summary>
    /// Builds the row's only version, with a time after the row's and after <paramref name="floor"/>, the latest time
    /// of a forgotten tombstone.
    /// </summary>
    public StampedWrite Replace(RowVersions row, ulong origin, long floor)
    {
        // A retry uses the time of its first attempt, so that it loses to a later write that this node has not seen.
        var latest = Math.Max(floor, Tombstones.Latest(row.Seen));
        var time = Request.Retry?.FirstAttemptAt(Clock.Now) is { } first
            ? Math.Max(first, latest + 1)
            : Clock.Next(latest);
        // The write has stalled since its read phase started. Date it back, but keep it later than what it has read.
        if (time - StartedAt > MaxDelay)
        {
            time = Math.Max(StartedAt, latest + 1);
        }

        // A stored row may have any time, even the maximum.
        Invariant.Holds(time > latest || latest == long.MaxValue, "a write is later than all that it has read");

#if CHAOS
        time = StateMachine.Mutant.Is(StateMachine.Mutant.StampWithoutAsking) ? StateMachine.Mutant.LocalClock() : time;
#endif
        var version = BuildVersion(row, Stamp.At(time, origin));
        return new StampedWrite(null, version, ReplicaRecord.Encode(version));
    }

    /// <summary>
    /// Adds a version next to the concurrent ones, or merges it into the columns. Its time is after everything that the
    /// row and the client have seen, and after <paramref name="floor"/>.
    /// </summary>
    public StampedWrite Add(RowVersions row, ulong origin, long floor)
    {
        // A row remembers only so many origins. Stand-ins leave half of them to its owners.
        var max = IsStandIn ? ReplicaRecord.MaxOrigins / 2 : ReplicaRecord.MaxOrigins;
        var isFull = !Request.IsDelete && row.Seen.Origins.Length >= max;
        // A full row still accepts an origin that it already has. Write numbers start at 1, so the test with 1 asks
        // whether the row has seen any write of this origin.
        if (isFull && !row.Seen.Has(Stamp.At(1, origin)))
        {
            return new StampedWrite(new RowOutcome.TooManyWriters(max));
        }

        var stamp = Stamp.At(
            Clock.Next(Math.Max(floor, Tombstones.Latest(row.Seen.With(Replaced ?? VersionVector.Empty)))),
            origin
        );
        if (Table.Conflicts != ConflictRule.Merge)
        {
            var now = Clock.Now;
            var exists = row.Versions.Any(version => Tombstones.IsLive(version, now));
            return MayRepeatEarlierAttempt(exists, hasChanged: Replaced?.Covers(row.Seen) == false)
                ? new StampedWrite(new RowOutcome.RetryRejected())
                : AddConcurrent(row, BuildVersion(row, stamp));
        }

        try
        {
            return new MergedWrite(this, row, stamp).Build();
        }
        catch (Exception damaged)
            when (damaged is JsonException or InvalidOperationException or IndexOutOfRangeException)
        {
            // Don't throw: this runs on the thread that writes all rows of the replica.
            return new StampedWrite(new RowOutcome.Unreadable());
        }
    }

    /// <summary>Builds the new version's metadata: creation time, write count and expiry.</summary>
    /// <param name="before">The row's current version; null for none.</param>
    /// <param name="stamp">The write's stamp.</param>
    public ReplicaValue BuildHead(RowVersion? before, in Stamp stamp)
    {
        var ttl = Clock.TtlFrom(stamp.Time, Request.TtlMs ?? Table.Leaderless!.TtlMs);
        if (before is null)
        {
            return new ReplicaValue(stamp.Time, 1, ttl, default);
        }

        var previous = RowView.Of(before);
        var head = new ReplicaValue(previous.Created, unchecked((uint)previous.Version + 1), ttl, default);
        // Steps that specify no TTL keep the row's expiry.
        return Request is { Steps: not null, TtlMs: null } ? head.WithExpiry(previous.Expires, stamp.Time) : head;
    }

    private static long ExpiryOf(RowVersion version) => RowView.Of(version).Expires ?? long.MaxValue;

    private RowVersion BuildVersion(RowVersions row, in Stamp stamp)
    {
        if (Request.Value is not { } value)
        {
            return new RowVersion(stamp, IsDelete: true, default);
        }

        var before = row.Newest is { } newest && Tombstones.IsLive(newest, Clock.Now) ? newest : null;
        return new RowVersion(stamp, IsDelete: false, (BuildHead(before, stamp) with { Value = value }).Encode());
    }

    /// <summary>
    /// Adds a version to the concurrent ones. Those that have expired or have the same value are dropped too: clients
    /// never see them, so they would pile up with each heartbeat write.
    /// </summary>
    private StampedWrite AddConcurrent(RowVersions row, RowVersion version)
    {
        // A delete without a context replaces every version that was read.
        var replaced = Replaced ?? (version.IsDelete ? row.Seen : VersionVector.Empty);
        var now = Clock.Now;
        var remaining = new List<RowVersion>();
        foreach (var other in row.Versions.Where(other => !other.IsDelete && !replaced.Has(other.Stamp)))
        {
            var hasSameValue = Request.Value is { } value && RowView.Of(other).Value.Span.SequenceEqual(value.Span);
            if (!hasSameValue)
            {
                // A version with another value stays, unless it has certainly expired. If it has this write's origin,
                // this node stamped it, and its time lets the clock check whether this very process did. The value 0
                // says that another origin wrote it, so its expiry may have been set by another clock.
                var localStamp = other.Stamp.Origin == version.Stamp.Origin ? other.Stamp.Time : 0;
                if (!Clock.IsCertainlyExpired(ExpiryOf(other), localStamp, HasMajority))
                {
                    remaining.Add(other);
                }
            }
            else if (ExpiryOf(other) > ExpiryOf(version))
            {
                // The other writer's value must last as long as its TTL promised.
                var content = ReplicaValue
                    .Read(version.Content)
                    .WithExpiry(RowView.Of(other).Expires, version.Stamp.Time);
                version = version with { Content = content.Encode() };
            }
        }

        // If the row exceeds a limit, try again without the versions that have expired by this node's clock.
        var stamped = Encode(row, remaining, replaced, version, now);
        return stamped.Rejection is null
            ? stamped
            : Encode(row, remaining.FindAll(other => Tombstones.IsLive(other, now)), replaced, version, now);
    }

    /// <summary>
    /// Encodes the row with the new version and the remaining ones, or rejects it if it has too many versions or bytes.
    /// </summary>
    private static StampedWrite Encode(
        RowVersions row,
        List<RowVersion> remaining,
        VersionVector replaced,
        RowVersion version,
        long now
    )
    {
        var written = RowVersions.Of(row.Seen, remaining).Write(replaced, version.IsDelete ? null : version);
        if (written.Versions.Length > Math.Max(LeaderlessRows.MaxVersions, row.Versions.Length))
        {
            return new StampedWrite(new RowOutcome.TooManyVersions(LeaderlessRows.MaxVersions));
        }

        var others = RowView.Live(RowVersions.Of(row.Seen, remaining), now).Count;
        return ReplicaRecord.EncodeWithinLimits(written, row, version.IsDelete) is { } record
            ? new StampedWrite(null, version, record, others == 0 ? written.Seen : null) { OtherVersions = others }
            : new StampedWrite(new RowOutcome.TooLarge());
    }
}
