using System.Collections.Immutable;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.StateMachine.Versions;

/// <summary>
/// The versions of a row that one replica or site has, with the version vector of all writes that it has seen: a
/// multi-value register. A write that is in the vector but not among the versions was replaced or removed.
/// </summary>
/// <remarks>
/// Merging is commutative, associative and idempotent, as long as an origin (a writer's id) only writes to rows of
/// which it has kept all its earlier writes.
/// <para>
/// For example, one replica has the version A1 (write 1 of origin A) and the vector {A: 1}. If the other has B1 and
/// {B: 1}, neither writer knew of the other, and the merge keeps both versions. If the other has B1 and {A: 1, B: 1},
/// then B1 has replaced A1, and the merge keeps only B1.
/// </para>
/// </remarks>
public sealed class RowVersions
{
    private RowVersions(VersionVector seen, ImmutableArray<RowVersion> versions, MergedRow? merged = null)
    {
        Seen = seen;
        Versions = versions;
        Merged = merged;
    }

    public static RowVersions None { get; } = new(VersionVector.Empty, []);

    /// <summary>The version vector of the row's writes. It always covers <see cref="Versions"/>.</summary>
    public VersionVector Seen { get; }

    /// <summary>The versions that nothing has replaced, the newest first.</summary>
    public ImmutableArray<RowVersion> Versions { get; }

    /// <summary>
    /// In a table whose concurrent writes are merged column by column, the state of those columns, from which the row's
    /// only version is derived; otherwise null.
    /// </summary>
    public MergedRow? Merged { get; }

    /// <summary>The newest version; null when there is none.</summary>
    public RowVersion? Newest => Versions.IsEmpty ? null : Versions[0];

    /// <summary>Creates a row from a version vector and versions. The vector is extended to cover them.</summary>
    /// <param name="versions">The versions, each with a stamp of its own, in any order.</param>
    public static RowVersions Of(VersionVector seen, IEnumerable<RowVersion> versions)
    {
        var sorted = versions.ToImmutableArray().Sort(static (one, two) => two.CompareTo(one));
        foreach (var version in sorted)
        {
            seen = seen.With(version.Stamp);
        }

        return new RowVersions(seen, sorted);
    }

    /// <summary>Wraps a row whose columns are merged, as a row with a single version.</summary>
    public static RowVersions Of(MergedRow row) =>
        row.Seen.Origins.IsEmpty ? None : new RowVersions(row.Seen, [row.Version], row);

    /// <summary>Whether both have the same versions, and have seen the same.</summary>
    public bool IsSame(RowVersions other) =>
        Seen.Equals(other.Seen) && Versions.AsSpan().SequenceEqual(other.Versions.AsSpan());

    /// <summary>Returns a copy with another content in the newest version.</summary>
    public RowVersions WithContent(ReadOnlyMemory<byte> content) =>
        new(Seen, Versions.SetItem(0, Versions[0] with { Content = content }), Merged);

    /// <summary>Applies a write, which replaces exactly the versions that its writer had seen.</summary>
    /// <param name="replaced">What the writer had seen.</param>
    /// <param name="added">The new version; null when the row is only to be removed.</param>
    public RowVersions Write(VersionVector replaced, RowVersion? added)
    {
        var kept = Versions.Where(version => !replaced.Has(version.Stamp));
        return Of(Seen.With(replaced), added is null ? kept : kept.Append(added));
    }

    /// <summary>
    /// Merges the states of two replicas. A version that only one has stays if the other has not seen it; otherwise the
    /// other has already replaced or removed it.
    /// </summary>
    public RowVersions Merge(RowVersions other)
    {
        if (Merged is not null || other.Merged is not null)
        {
            return MergeColumns(other);
        }

        var kept = ImmutableArray.CreateBuilder<RowVersion>(Versions.Length + other.Versions.Length);
        foreach (var version in Versions)
        {
            if (other.Find(version.Stamp) is { } sameWrite)
            {
                // One write can differ between replicas: one may have changed its expiry, or dropped its expired value.
                // All keep the greater of the two, so that they agree: a delete, or else the greater bytes.
                kept.Add(version >= sameWrite ? version : sameWrite);
            }
            else if (!other.Seen.Has(version.Stamp))
            {
                kept.Add(version);
            }
        }

        foreach (var version in other.Versions)
        {
            if (Find(version.Stamp) is null && !Seen.Has(version.Stamp))
            {
                kept.Add(version);
            }
        }

        kept.Sort(static (one, two) => two.CompareTo(one));
        return new RowVersions(Seen.With(other.Seen), kept.DrainToImmutable());
    }

    // For a table whose rows are merged column by column. A side without such columns counts as having no writes.
    private RowVersions MergeColumns(RowVersions other)
    {
        if (Merged is null)
        {
            return other;
        }

        return other.Merged is null ? this : Of(Merged.Merge(other.Merged));
    }

    private RowVersion? Find(in Stamp stamp)
    {
        foreach (var version in Versions)
        {
            if (version.Stamp == stamp)
            {
                return version;
            }
        }

        return null;
    }
}
