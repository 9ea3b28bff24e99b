using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// A row of a table without a leader, or one of its versions, decoded into the form that clients see.
/// </summary>
/// <param name="Revision">
/// The time of its last write, in microseconds since 1970. These tables bypass the log, so they have no real revisions.
/// This time takes their place, because it rises with each write of the row.
/// </param>
/// <param name="Created">The time of the write that created the row.</param>
/// <param name="Version">How often it was written since, as far as its last writer knew.</param>
/// <param name="Value">The row as JSON.</param>
/// <param name="Expires">When it expires, in microseconds since 1970; null for never.</param>
/// <param name="Origin">The id of the replica that stamped it.</param>
internal sealed record RowView(
    long Revision,
    long Created,
    long Version,
    ReadOnlyMemory<byte> Value,
    long? Expires,
    ulong Origin
)
{
    /// <summary>The milliseconds that were left when it was read, rounded up; null if it never expires.</summary>
    public long? TtlMs { get; private init; }

    /// <summary>How many other concurrent versions the row has; set only on the version that reads return.</summary>
    public int Conflicts { get; init; }

    public static RowView Of(RowVersion version)
    {
        var value = ReplicaValue.Read(version.Content);
        var (time, origin, _) = version.Stamp;
        // A creation time of 0 means unknown, and the time of this write is shown instead. The expiry is stored as a
        // TTL that counts from the time of this write.
        return new RowView(
            Revision: time,
            Created: value.Created == 0 ? time : value.Created,
            Version: value.Writes,
            Value: value.Value,
            Expires: value.ExpiryOf(time),
            Origin: origin
        );
    }

    /// <summary>
    /// Returns the versions that are neither deleted nor expired at a time (in microseconds since 1970), the newest
    /// first. Versions with equal values count as one: the newest, with the latest expiry among them.
    /// </summary>
    public static List<RowView> Live(RowVersions row, long now)
    {
        // Merged is set if the table merges concurrent writes column by column. Such a row shows as a single version.
        // Each of its writes expires by itself: At leaves out the expired ones, and VersionOf combines the rest.
        if (row.Merged is { } merged)
        {
            return MergedRowExpiry.At(merged, now) is { Exists: true } current
                ? [Of(MergedRowExpiry.VersionOf(current)).WithTtlAt(now)]
                : [];
        }

        // row.Versions has the newest first.
        var live = new List<RowView>(row.Versions.Length);
        foreach (var version in row.Versions)
        {
            if (!Tombstones.IsLive(version, now))
            {
                continue;
            }

            var view = Of(version);
            var equalAt = live.FindIndex(other => other.Value.Span.SequenceEqual(view.Value.Span));
            if (equalAt < 0)
            {
                live.Add(view.WithTtlAt(now));
            }
            else if (view.ExpiresAfter(live[equalAt]))
            {
                // This older duplicate lasts longer, so the value is shown with its expiry.
                live[equalAt] = (live[equalAt] with { Expires = view.Expires, TtlMs = null }).WithTtlAt(now);
            }
        }

        // A read returns the newest version, which reports how many others there are.
        if (live.Count > 1)
        {
            live[0] = live[0] with { Conflicts = live.Count - 1 };
        }

        return live;
    }

    private bool ExpiresAfter(RowView other) => (Expires ?? long.MaxValue) > (other.Expires ?? long.MaxValue);

    /// <summary>Returns a copy whose <see cref="TtlMs"/> counts from a time, rounded up to milliseconds.</summary>
    private RowView WithTtlAt(long now) =>
        Expires is { } expires ? this with { TtlMs = (expires - now + 999) / 1000 } : this;
}
