using System.Text.Json;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Copies;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>The result of stamping a write: the new version and record, or a rejection.</summary>
/// <param name="Rejection">Why the write is rejected; null if it is not.</param>
/// <param name="Version">The version that it adds.</param>
/// <param name="Record">The row's new record.</param>
/// <param name="SoleVersionContext">
/// The context that replaces this version, if no other version is open; otherwise null.
/// </param>
internal readonly record struct Stamped(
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
/// <param name="Table">Its table's definition.</param>
/// <param name="Request">The client's write.</param>
/// <param name="Clock">Assigns timestamps.</param>
/// <param name="MaxItems">
/// The maximum number of set elements and map members that it may give a row with merged columns.
/// </param>
internal readonly record struct VersionedWrite(
    TableDefinition Table,
    WantedWrite Request,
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
    /// Whether this node does not own the row. It then needs a new origin each time that it has handed the row to the
    /// owners.
    /// </summary>
    public bool IsStandIn { get; init; }

    /// <summary>
    /// Whether the write may go to stand-ins although no owner responded in the read phase. A write that depends on the
    /// stored row may not: a patch, and a delete that removes only what it has seen.
    /// </summary>
    public bool MayBeBlind(Quorum quorum) =>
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
    public Stamped Replace(RowVersions row, ulong origin, long floor)
    {
        // A retry uses the time of its first attempt, so that it loses to a later write that this node has not seen.
        var latest = Math.Max(floor, Tombstones.Latest(row.Seen));
        var time = Request.Retry?.FirstAttemptAt(Clock.Now) is { } first
            ? Math.Max(first, latest + 1)
            : Clock.Next(latest);
        if (time - StartedAt > MaxDelay)
        {
            time = Math.Max(StartedAt, latest + 1);
        }

        // A stored row may have any time, even the maximum.
        Invariant.Holds(time > latest || latest == long.MaxValue, "a write is later than all that it has read");

#if CHAOS
        time = StateMachine.Mutant.Is(StateMachine.Mutant.StampWithoutAsking) ? StateMachine.Mutant.LocalClock() : time;
#endif
        var version = VersionAt(row, Stamp.At(time, origin));
        return new Stamped(null, version, ReplicaRecord.Encode(version));
    }

    /// <summary>
    /// Adds a version next to the concurrent ones, or merges it into the columns. Its time is after everything that the
    /// row and the client have seen, and after <paramref name="floor"/>.
    /// </summary>
    public Stamped Add(RowVersions row, ulong origin, long floor)
    {
        // A row remembers only so many origins. Stand-ins leave half of them to its owners.
        var max = IsStandIn ? ReplicaRecord.MaxOrigins / 2 : ReplicaRecord.MaxOrigins;
        var isFull = !Request.IsDelete && row.Seen.Origins.Length >= max;
        if (isFull && !row.Seen.Has(Stamp.At(1, origin)))
        {
            return new Stamped(new RowOutcome.TooManyWriters(max));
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
                ? new Stamped(new RowOutcome.NotRepeated())
                : AddConcurrent(row, VersionAt(row, stamp));
        }

        try
        {
            return new MergedWrite(this, row, stamp).Build();
        }
        catch (Exception damaged)
            when (damaged is JsonException or InvalidOperationException or IndexOutOfRangeException)
        {
            // Don't throw: this runs on the thread that writes all rows of the replica.
            return new Stamped(new RowOutcome.Unreadable());
        }
    }

    /// <summary>Builds the new version's metadata: creation time, write count and expiry.</summary>
    /// <param name="before">The row's current version; null for none.</param>
    /// <param name="stamp">The write's stamp.</param>
    public CopyValue HeadAfter(RowVersion? before, in Stamp stamp)
    {
        var ttl = Clock.TtlFrom(stamp.Time, Request.TtlMs ?? Table.Leaderless!.TtlMs);
        if (before is null)
        {
            return new CopyValue(stamp.Time, 1, ttl, default);
        }

        var previous = ShownRow.Of(before);
        var head = new CopyValue(previous.Created, unchecked((uint)previous.Version + 1), ttl, default);
        // Steps that specify no TTL keep the row's expiry.
        return Request is { Steps: not null, TtlMs: null } ? head.WithExpiry(previous.Expires, stamp.Time) : head;
    }

    private static long ExpiryOf(RowVersion version) => ShownRow.Of(version).Expires ?? long.MaxValue;

    private RowVersion VersionAt(RowVersions row, in Stamp stamp)
    {
        if (Request.Value is not { } value)
        {
            return new RowVersion(stamp, IsDelete: true, default);
        }

        var before = row.Newest is { } newest && Tombstones.IsLive(newest, Clock.Now) ? newest : null;
        return new RowVersion(stamp, IsDelete: false, (HeadAfter(before, stamp) with { Value = value }).Encode());
    }

    /// <summary>
    /// Adds a version to the concurrent ones. Those that have expired or have the same value are dropped too: clients
    /// never see them, so they would pile up with each heartbeat write.
    /// </summary>
    private Stamped AddConcurrent(RowVersions row, RowVersion version)
    {
        // A delete without a context replaces every version that was read.
        var replaced = Replaced ?? (version.IsDelete ? row.Seen : VersionVector.Empty);
        var now = Clock.Now;
        var kept = new List<RowVersion>();
        foreach (var other in row.Versions.Where(other => !other.IsDelete && !replaced.Has(other.Stamp)))
        {
            var hasSameValue = Request.Value is { } value && ShownRow.Of(other).Value.Span.SequenceEqual(value.Span);
            if (!hasSameValue)
            {
                var localStamp = other.Stamp.Origin == version.Stamp.Origin ? other.Stamp.Time : 0;
                if (!Clock.IsCertainlyExpired(ExpiryOf(other), localStamp, HasMajority))
                {
                    kept.Add(other);
                }
            }
            else if (ExpiryOf(other) > ExpiryOf(version))
            {
                // The other writer's value must last as long as its TTL promised.
                var content = CopyValue
                    .Read(version.Content)
                    .WithExpiry(ShownRow.Of(other).Expires, version.Stamp.Time);
                version = version with { Content = content.Encode() };
            }
        }

        // If the row exceeds a limit, try again without the versions that have expired by this node's clock.
        var stamped = Encode(row, kept, replaced, version, now);
        return stamped.Rejection is null
            ? stamped
            : Encode(row, kept.FindAll(other => Tombstones.IsLive(other, now)), replaced, version, now);
    }

    /// <summary>
    /// Encodes the row with the new version and the remaining ones, or rejects it if it has too many versions or bytes.
    /// </summary>
    private static Stamped Encode(
        RowVersions row,
        List<RowVersion> kept,
        VersionVector replaced,
        RowVersion version,
        long now
    )
    {
        var written = RowVersions.Of(row.Seen, kept).Write(replaced, version.IsDelete ? null : version);
        if (written.Versions.Length > Math.Max(LeaderlessRows.MaxVersions, row.Versions.Length))
        {
            return new Stamped(new RowOutcome.TooManyVersions(LeaderlessRows.MaxVersions));
        }

        var others = ShownRow.Live(RowVersions.Of(row.Seen, kept), now).Count;
        return ReplicaRecord.EncodeWithinLimits(written, row, version.IsDelete) is { } record
            ? new Stamped(null, version, record, others == 0 ? written.Seen : null) { OtherVersions = others }
            : new Stamped(new RowOutcome.TooLarge());
    }
}
