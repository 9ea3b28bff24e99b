using System.Collections.Immutable;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// Says when each version of a shared row expires: an immutable map from the version's stamp (the time and writer of
/// its write) to its <see cref="Expiry"/>. A row has several versions after concurrent writes at different sites. The
/// map is part of the row's <see cref="SharedRecord"/>, and is merged between sites. Without it, only the site of a
/// write would know when it ends. A version that is not listed never expires. Two expiries with the same
/// <see cref="Expiry.SharedId"/> are on the same lease.
/// </summary>
/// <remarks>
/// A row's last version does not vanish when it expires. It becomes a delete with the same stamp, and its expiry stays
/// listed here. So two sites can each expire it by their own clocks, and produce the same tombstone. That tombstone is
/// no new write, so it can't replace a version that another site has written meanwhile.
/// <para>
/// If two sites list different expiries for a version, a merge keeps the greater (<c>Expiry.Later</c>), in this order:
/// <code>
/// Never            nothing is listed
/// IsTimed          a deadline; 10:09 beats 10:05, so a keep-alive at any site counts
/// IsOnClientLease  the end of a client's lease, which only that lease's site knows
/// Final            it has expired without a deadline, and nothing can bring it back
/// </code>
/// </para>
/// <para>
/// A row that is merged by columns (<c>Merged</c>) shows one version, which combines its concurrent writes
/// (<c>Writes</c>). For such a row, the listed stamps are those of the writes.
/// </para>
/// </remarks>
public sealed class Expiries
{
    private readonly ImmutableSortedDictionary<Stamp, Expiry> _byStamp;

    private Expiries(ImmutableSortedDictionary<Stamp, Expiry> byStamp) => _byStamp = byStamp;

    public static Expiries None { get; } = new(ImmutableSortedDictionary<Stamp, Expiry>.Empty);

    public bool IsEmpty => _byStamp.IsEmpty;

    /// <summary>When a version expires; never if it is not listed.</summary>
    public Expiry Of(in Stamp stamp) => _byStamp.GetValueOrDefault(stamp);

    /// <summary>
    /// When the row that readers see expires. A row that is merged by columns lasts as long as any of its concurrent
    /// writes.
    /// </summary>
    public Expiry OfRow(RowVersions row) =>
        row switch
        {
            _ when IsEmpty => Expiry.Never,
            { Merged: { Exists: true } merged } => OfLongestLived(merged.Writes),
            { Newest: { IsDelete: false } newest } => Of(newest.Stamp),
            _ => Expiry.Never,
        };

    /// <summary>The expiry for the write that resolves a row's conflict.</summary>
    /// <remarks>It lasts as long as the version whose value it takes, or else as the longest-lived one.</remarks>
    public Expiry OfResolution(RowVersions row, ReadOnlyMemory<byte> value)
    {
        // A row that is merged by columns has no single version whose value the write could take.
        if (row.Merged is not null)
        {
            return OfRow(row);
        }

        var live = row.Versions.Where(static version => !version.IsDelete).ToList();
        var matching = live.FindAll(version => version.Content.Span.SequenceEqual(value.Span));
        return OfLongestLived((matching.Count > 0 ? matching : live).Select(static version => version.Stamp));
    }

    /// <summary>Whether a version is the tombstone of an expiry, rather than a client's delete.</summary>
    public bool IsExpiredVersion(RowVersion version) => version.IsDelete && !Of(version.Stamp).IsNever;

    /// <summary>After a merge that has left no version, finds one that a keep-alive has saved; null for none.</summary>
    /// <remarks>
    /// <paramref name="row"/> has the versions of both sites. For example, a1 and b1 are on one lease. Site A has
    /// expired a1 at 10:05, while B has renewed b1 until 10:09. So the lease has not really ended, and b1 is returned.
    /// </remarks>
    public RowVersion? FindKeptAlive(RowVersions row)
    {
        var live = row.Versions.FirstOrDefault(static version => !version.IsDelete);
        var liveExpiry = live is null ? Expiry.Never : Of(live.Stamp);
        if (liveExpiry.IsNever)
        {
            return null;
        }

        var isKeptAlive = row.Versions.All(version =>
        {
            var expiry = Of(version.Stamp);
            var isOnSameLease = expiry.SharedId == liveExpiry.SharedId;

            // A delete that is on the lease is an expired version.
            var isLiveOrRenewedSince = !version.IsDelete || expiry.Deadline < liveExpiry.Deadline;
            return isOnSameLease && isLiveOrRenewedSince;
        });
        return isKeptAlive ? live : null;
    }

    /// <summary>
    /// Whether one version lasts at least as long as another. The end of a client's lease is unknown, so a version on
    /// one is treated as if it never expired.
    /// </summary>
    public bool Outlasts(in Stamp version, in Stamp other)
    {
        var first = Of(version);
        if (first.IsNever || first.IsOnClientLease)
        {
            return true;
        }

        var second = Of(other);
        return !second.IsNever && !second.IsOnClientLease && first.Deadline >= second.Deadline;
    }

    /// <summary>
    /// Returns a copy with a version's expiry. A deadline only moves later, and an expiry of never has no effect.
    /// </summary>
    public Expiries With(in Stamp stamp, Expiry expiry)
    {
        var current = Of(stamp);
        var isUnchanged = Expiry.Later(current, expiry) == current;
        return isUnchanged ? this : new Expiries(_byStamp.SetItem(stamp, expiry));
    }

    /// <summary>The union of both, with the later deadline of each version.</summary>
    public Expiries With(Expiries other) =>
        other.IsEmpty
            ? this
            : other._byStamp.Aggregate(this, static (result, entry) => result.With(entry.Key, entry.Value));

    /// <summary>Returns a copy with an expiry for all writes that make up the visible row.</summary>
    public Expiries WithRow(RowVersions row, Expiry expiry) =>
        row.Merged is { } merged
            ? merged.Writes.Aggregate(this, (result, stamp) => result.With(stamp, expiry))
            : With(row.Newest!.Stamp, expiry);

    /// <summary>Returns a copy in which each version has the latest deadline of its lease.</summary>
    public Expiries AlignedByLease() =>
        _byStamp.Aggregate(this, (result, entry) => result.With(entry.Key, LatestOnSameLease(entry.Value)));

    /// <summary>Returns a copy in which the versions on a lease have its new deadline.</summary>
    /// <param name="lease">The lease's expiry after a keep-alive.</param>
    /// <param name="except">The versions whose deadlines stay; null for none.</param>
    public Expiries RenewedTo(Expiry lease, IEnumerable<Stamp>? except = null) =>
        _byStamp
            .Where(entry => entry.Value.SharedId == lease.SharedId && except?.Contains(entry.Key) != true)
            .Aggregate(this, (result, entry) => result.With(entry.Key, lease));

    /// <summary>
    /// After a merge or an expiry, drops the entries of the versions that <paramref name="row"/> no longer has.
    /// </summary>
    /// <remarks>
    /// In the result, a live version has the latest deadline that any version on its lease had, even a dropped one. For
    /// example, site A patches a row, which stays on its lease, while B keeps the old version alive. The patched
    /// version gets the later deadline.
    /// </remarks>
    public Expiries RetainOnly(RowVersions row)
    {
        if (IsEmpty)
        {
            return this;
        }

        if (row.Merged is { Exists: true } merged)
        {
            // The live writes take the place of versions. A merge calls AlignedByLease for them afterwards.
            return merged.Writes.Aggregate(None, (result, stamp) => result.With(stamp, Of(stamp)));
        }

        // An expired version keeps its own deadline, so that a later one still shows that it was kept alive elsewhere.
        var retained = None;
        foreach (var version in row.Versions)
        {
            var own = Of(version.Stamp);
            retained = retained.With(version.Stamp, version.IsDelete ? own : LatestOnSameLease(own));
        }

        return retained;
    }

    public bool Has(Expiry expiry) => _byStamp.ContainsValue(expiry);

    /// <summary>Whether both have the same deadlines.</summary>
    public bool IsSame(Expiries other) => ReferenceEquals(this, other) || _byStamp.SequenceEqual(other._byStamp);

    /// <summary>The versions that have a deadline, the earliest stamp first.</summary>
    internal IEnumerable<Stamp> StampsWithDeadline() =>
        _byStamp.Where(static entry => entry.Value.IsTimed).Select(static entry => entry.Key);

    internal static Expiries Read(scoped ref SpanReader reader)
    {
        var result = None;
        for (int left = reader.U16("expiry count"); left > 0; left--)
        {
            var stamp = Stamp.At(reader.I64("time"), (ulong)reader.I64("origin"));
            var expiry = new Expiry(reader.I64("deadline"), reader.I64("time to live"), reader.I64("lease"));
            reader.Require(expiry.Deadline is > 0 and <= Expiry.MaxDeadline, "an expiry time is out of range");
            // A longer TTL would mean a renewal before 1970.
            reader.Require(
                expiry.TtlMs > 0 && expiry.TtlMs <= expiry.Deadline / Expiry.MicrosPerMs && expiry.SharedId > 0,
                "an expiry has an invalid TTL or lease id"
            );
            result = result.With(stamp, expiry);
        }

        return result;
    }

    internal void Write(ByteWriter writer)
    {
        // The text is the message of the invariant that fails if the count does not fit.
        writer.U16(_byStamp.Count, "a row must not have more versions than the limit");
        foreach (var (stamp, expiry) in _byStamp)
        {
            writer.WriteNumbers(stamp.Time, (long)stamp.Origin, expiry.Deadline, expiry.TtlMs, expiry.SharedId);
        }
    }

    // The expiry of the longest-lived of some versions; never if one of them does not expire. Expiry.Later would rank
    // "never" lowest, because it merges what two sites list for one version. So that case is handled first.
    private Expiry OfLongestLived(IEnumerable<Stamp> stamps)
    {
        var expiries = stamps.Select(stamp => Of(stamp)).ToList();
        if (expiries.Exists(static expiry => expiry.IsNever))
        {
            return Expiry.Never;
        }

        // It is unknown whether a client's lease outlasts another expiry, so a row with both does not expire.
        var longest = expiries.Aggregate(Expiry.Never, Expiry.Later);
        var isLongestUnknown = longest.IsOnClientLease && expiries.Exists(expiry => expiry != longest);
        return isLongestUnknown ? Expiry.Never : longest;
    }

    // The latest deadline that any version on the same lease has.
    private Expiry LatestOnSameLease(Expiry expiry) =>
        _byStamp.Values.Where(listed => listed.SharedId == expiry.SharedId).Aggregate(expiry, Expiry.Later);
}
