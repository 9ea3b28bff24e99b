using RaftCluster.StateMachine.Versions;

namespace RaftCluster.StateMachine.Sites;

// A SharedRecord is the replicated state of one shared row. Versions has the row's concurrent versions and its version
// vector (Seen). Expiries has the deadline of each write, by its stamp (time and writer), and keeps listing a write
// after it has expired. This part compares two sites' records of a row, for RowMerge and for the task that receives
// another site's changes.
//
// Each site expires writes by its own clock, so a plain merge is not enough. For example, the write a1 has expired here
// at 10:05, but a client of the other site has kept it alive until 10:09. This record has seen a1 and no longer has it,
// so a plain merge would remove it at both sites. Instead, the later deadline brings a1 back here: it is revived.
public sealed partial record SharedRecord
{
    private bool HasValue => Versions.Versions.Any(static version => !version.IsDelete);

    /// <summary>
    /// Merges its versions with those of another record of the row. Each side first revives its expired writes for
    /// which the other has a later deadline.
    /// </summary>
    /// <param name="revives">
    /// False for older merge rules, under which an expired write returns only if it was the row's only version.
    /// </param>
    public RowVersions MergeVersions(SharedRecord other, bool revives) =>
        RevivedBy(other, revives).Merge(other.RevivedBy(this, revives));

    /// <summary>
    /// Whether a merge with another site's record must be skipped for now. Example: a row had a write a1 from site A
    /// and a write b1 from B, and both have expired at A. Meanwhile B has kept b1 alive, and has not received a1.
    /// Reviving only b1 at A would let a client overwrite a1 without having read it. So A waits: B sends the row again
    /// once it has a1.
    /// </summary>
    public bool MustDelayRevival(SharedRecord other)
    {
        // There is something to revive only if the row has expired here, and still has a value at the other site.
        var hasExpired = !Expiries.IsEmpty && !HasValue;
        if (!hasExpired || !other.HasValue)
        {
            return false;
        }

        // A record with a new write is no mere revival, and is merged at once.
        if (!Versions.Seen.Covers(other.Versions.Seen))
        {
            return false;
        }

        // Wait if the other site has not seen some write that has expired here, like a1 above. A row that is merged by
        // columns expires by a delete with a stamp of its own (Last). That stamp is listed too, but is no client's
        // write, so it does not count.
        var deleteByExpiry = Versions.Merged?.Last;
        var expiredWrites = Expiries.StampsWithDeadline();
        return expiredWrites.Any(write => write != deleteByExpiry && !other.Versions.Seen.Has(write));
    }

    /// <summary>
    /// Whether another record of the row has anything that this one lacks: a write, a version, or a later expiry. A
    /// received change is proposed to the log only if so. The answer must therefore follow what <c>RowMerge</c> does.
    /// </summary>
    public bool Lacks(SharedRecord other)
    {
        if (!Versions.Seen.Covers(other.Versions.Seen) || !MergeVersions(other, revives: true).IsSame(Versions))
        {
            return true;
        }

        // The versions would stay as they are, but the other record may have a later deadline for one. So compute the
        // expiries as a merge would: first those of the live versions, and then those of the writes that stay expired.
        var ofLiveVersions = Expiries.With(other.Expiries).RetainOnly(Versions);
        var mergedExpiries = ExpiredWrites.AfterMerge(ofLiveVersions, Versions, this, other);
        return !mergedExpiries.IsSame(Expiries);
    }

    /// <summary>
    /// Whether another site's record of a merged row is a tombstone that this site has forgotten. Each site forgets it
    /// on its own schedule, so it would otherwise be passed back and forth.
    /// </summary>
    /// <param name="forgotten">Returns the table's vector of forgotten tombstones.</param>
    public bool HasForgotten(SharedRecord other, Func<VersionVector> forgotten)
    {
        if (other.Versions.Merged is not { Exists: false } deleted)
        {
            return false;
        }

        // An expiry has the time of the row's last write, so the table's vector may cover one that has not been here.
        var isAbsentOrLater = Versions.Newest is not { } newest || newest.Stamp.Time > deleted.Last.Time;
        return isAbsentOrLater && !LiveWrites.Any(write => deleted.Seen.Has(write)) && forgotten().Covers(deleted.Seen);
    }

    /// <summary>The versions, plus those that have expired here and that another site has kept alive.</summary>
    private RowVersions RevivedBy(SharedRecord other, bool revives)
    {
        // An expired write is kept in one of two ways. Usually it has left the versions, and only Expiries lists it.
        var row = revives ? ExpiredWrites.Revive(this, other) : Versions;

        // But if it was the row's only version, it has become a tombstone with the same stamp.
        var isExpiredTombstone = IsTombstone && Expiries.IsExpiredVersion(Versions.Newest!);
        return isExpiredTombstone ? ReviveTombstone(row, Versions.Newest!.Stamp, other) : row;
    }

    /// <summary>Replaces an expired version with the other record's, if that has a later deadline.</summary>
    private RowVersions ReviveTombstone(RowVersions row, Stamp expired, SharedRecord other)
    {
        var isRenewed = other.Expiries.Of(expired).Deadline > Expiries.Of(expired).Deadline;
        if (isRenewed && other.Versions.Versions.FirstOrDefault(version => version.Stamp == expired) is { } alive)
        {
            return RowVersions.Of(row.Seen, row.Versions.Where(version => version.Stamp != expired).Append(alive));
        }

        return row;
    }
}
