using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Builds a row's new record in a table that keeps concurrent versions, for <c>VersionedWrite</c> after the read phase.
/// It decides which of the existing versions stay next to a new one. The new version replaces those that its client has
/// read, which the client names by a context token. It also drops those that have expired or have the same value. Such
/// versions would pile up when a client rewrites a row periodically without reading it.
/// </summary>
/// <remarks>
/// For example, a row has the versions "a", "b" and "c", and a client that has read only "a" puts "c". The new version
/// replaces "a", which was read, and the old "c", which is equal. "b" stays next to it as a conflict.
/// </remarks>
internal static class ConcurrentVersions
{
    /// <summary>Adds the version of a write to a row, or rejects the write if the row would exceed a limit.</summary>
    /// <param name="row">The row before it. <c>Seen</c> is its version vector, which covers all its versions.</param>
    /// <param name="version">The new version, which this node has stamped.</param>
    public static StampedWrite Add(in VersionedWrite write, RowVersions row, RowVersion version)
    {
        // A write replaces the versions that its client has read (ReplacedVersions, from its context). Without a
        // context, a put replaces none, and a delete every version that its read phase found.
        var replaced = write.ReplacedVersions ?? (version.IsDelete ? row.Seen : VersionVector.Empty);
        var now = write.Clock.Now;
        var remaining = new List<RowVersion>();
        var unread = row.Versions.Where(existing => !existing.IsDelete && !replaced.Has(existing.Stamp));
        foreach (var other in unread)
        {
            // The request has no value if it is a delete.
            if (write.Request.Value is { } value && RowView.Of(other).Value.Span.SequenceEqual(value.Span))
            {
                // The new version replaces this one, whose value must still last as long as its TTL promised.
                version = WithLaterExpiry(version, other);
            }
            else if (!IsCertainlyExpired(write, other, localOrigin: version.Stamp.Origin))
            {
                remaining.Add(other);
            }
        }

        var stamped = Encode(row, remaining, replaced, version, now);
        if (stamped.Rejection is null)
        {
            return stamped;
        }

        // The row exceeds a limit. Try again without the versions that have expired by this node's clock, although not
        // certainly. A write should not be rejected because of versions that reads here don't show.
        var live = remaining.FindAll(other => Tombstones.IsLive(other, now));
        return Encode(row, live, replaced, version, now);
    }

    /// <summary>When a version expires, in microseconds since 1970; the maximum for never.</summary>
    private static long ExpiryOf(RowVersion version) => RowView.Of(version).Expires ?? long.MaxValue;

    private static RowVersion WithLaterExpiry(RowVersion version, RowVersion other)
    {
        if (ExpiryOf(other) <= ExpiryOf(version))
        {
            return version;
        }

        // The content stores the expiry as a TTL that counts from the version's own stamp, so it is converted.
        var content = ReplicaValue.Read(version.Content).WithExpiry(RowView.Of(other).Expires, version.Stamp.Time);
        return version with { Content = content.Encode() };
    }

    /// <summary>
    /// Whether a version has expired even if this node's clock is fast. Otherwise such a clock would discard a value
    /// that no client has read.
    /// </summary>
    private static bool IsCertainlyExpired(in VersionedWrite write, RowVersion version, ulong localOrigin)
    {
        // If this node wrote the version, the same clock has set its expiry, so it does not matter whether it is fast.
        // For another node's version, ReplicaClock allows for the skew of clocks. That is known to be small only on a
        // node that reaches a majority.
        var stampedHereAt = version.Stamp.Origin == localOrigin ? version.Stamp.Time : ReplicaClock.NotStampedHere;
        return write.Clock.IsCertainlyExpired(ExpiryOf(version), stampedHereAt, write.HasMajority);
    }

    /// <summary>
    /// Encodes the row with the new version and the remaining ones. Too many versions, writers or bytes reject it.
    /// </summary>
    /// <param name="remaining">The old versions that stay next to the new one.</param>
    /// <param name="replaced">The version vector of the writes that the new version replaces.</param>
    private static StampedWrite Encode(
        RowVersions row,
        List<RowVersion> remaining,
        VersionVector replaced,
        RowVersion version,
        long now
    )
    {
        // The dropped versions are left out, but row.Seen still covers them, so other replicas drop them when they
        // merge this record. For the same reason a delete needs no version of its own.
        var written = RowVersions.Of(row.Seen, remaining).Write(replaced, version.IsDelete ? null : version);

        // Merges between replicas can take a row beyond the limit. It may then still be written, if it does not grow:
        // with a limit of 32, a row that has 40 versions may keep 40, but not get 41.
        if (written.Versions.Length > Math.Max(LeaderlessRows.MaxVersions, row.Versions.Length))
        {
            return new StampedWrite(new RowOutcome.TooManyVersions(LeaderlessRows.MaxVersions));
        }

        var others = RowView.Live(RowVersions.Of(row.Seen, remaining), now).Count;
        if (ReplicaRecord.EncodeWithinLimits(written, row, version.IsDelete) is not { } record)
        {
            return new StampedWrite(new RowOutcome.TooLarge());
        }

        // The new version vector serves as the context for the client's next write. It covers every version of the row,
        // so it is returned only if no other one is live. That write would otherwise replace a value that was not read.
        var context = others == 0 ? written.Seen : null;
        return new StampedWrite(Rejection: null, version, record, context) { OtherVersions = others };
    }
}
