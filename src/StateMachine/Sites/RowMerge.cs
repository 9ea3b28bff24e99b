using System.Collections.Immutable;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// Merges another site's versions of one row into a shared table. Version vectors (<c>Seen</c>) decide which versions
/// are replaced and which are concurrent, and the table's conflict rule decides among the concurrent ones. The merge is
/// commutative and idempotent, so all sites end with the same row, in whatever order and however often versions arrive.
/// It also applies a resolution (a local write that names the versions it replaces), and forgets tombstones.
/// <para>
/// Example: site A has a row's version a1, and B sends b1. If B's vector covers a1, the writer of b1 knew a1, and b1
/// replaces it. If A's vector covers b1, b1 is old, and nothing changes. If neither does, they are concurrent. The rule
/// <c>newest</c> then keeps the later one, and stores the other as a lost version.
/// </para>
/// </summary>
/// <remarks>
/// A <see cref="SharedRecord"/> has two parts. Its <c>Versions</c> are the row's concurrent versions with their version
/// vector; readers see the <c>Newest</c>. Its <c>Expiries</c> say when each version ends.
/// <para>
/// This file has the steps of a merge: <c>PrepareRecords</c>, <c>Merge</c>, and storing the result. The details are in
/// the other parts: which versions remain (<c>Versions</c>, <c>Columns</c>), when they expire (<c>Leases</c>,
/// <c>Copies</c>, <c>Expired</c>), and metadata that was removed to save space (<c>Folds</c>, <c>Tombstones</c>,
/// <c>Forgotten</c>).
/// </para>
/// </remarks>
internal readonly partial struct RowMerge(
    Overlay rows,
    SharedTables shared,
    SharedTable table,
    ReadOnlyMemory<byte> key
)
{
    private RowLosses Losses => new(rows, shared, table, key);

    /// <summary>Applies one row of a log entry: merges another site's record, or writes a resolution.</summary>
    /// <param name="remote">The other site's record of the row, or a resolution.</param>
    /// <param name="sender">The id of the site that sent them; 0 for none.</param>
    /// <returns>Whether that changed anything.</returns>
    public static bool Run(Overlay rows, string table, SharedRecord remote, SharedTables shared, ulong sender = 0)
    {
        if (shared.Find(table) is not { } sharedTable)
        {
            // The sharing ended while this change was in flight.
            return false;
        }

        // A resolution is a local write, so the same rules say whether this site may write the row.
        if (
            remote.IsResolution
            && LocalWrites.RejectWriter(rows, shared, sharedTable, remote.Key.Span) is var (kind, reason)
        )
        {
            rows.Fail(kind, reason);
            return false;
        }

        var merge = new RowMerge(rows, shared, sharedTable, remote.Key);
        if (!remote.BeforeExpiry.IsEmpty)
        {
            merge.MergeExpiredValues(remote);
        }

        return merge.MergeAndStore(remote, sender);
    }

    private bool MergeAndStore(SharedRecord received, ulong sender)
    {
        var recordKey = SharedRows.RecordKeyOf(table.Name, key.Span);
        var row = rows.Find(table.Name, key.Span);
        var before = ReadStoredRecord(recordKey, row);
        if (PrepareRecords(before, received) is not { } prepared)
        {
            return false;
        }

        var currentLease = row?.Lease ?? 0;
        var (merged, keepsLease) = Merge(before.Versions, prepared.Stored, prepared.Remote, currentLease);

        // No version is left if the sender has only a delete whose tombstone this site has already removed.
        var hasNoVersion = merged.Versions.Newest is null;
        if (hasNoVersion || HaveSameState(merged, before))
        {
            return false;
        }

        // A record is not sent to its Sender. So name that site if it has exactly this record already.
        var record = HaveSameState(merged, received) ? merged with { Sender = sender } : merged;
        SharedRows.Store(rows, recordKey, ExpiredValues.Keep(shared, record, before), before.Versions);
        StoreVisibleRow(before.Versions, record, currentLease, keepsLease);
        return true;
    }

    private static bool HaveSameState(SharedRecord one, SharedRecord other) =>
        one.Versions.IsSame(other.Versions) && one.Expiries.IsSame(other.Expiries);

    /// <summary>Makes the version vectors of both records comparable. Null if the merge must be skipped.</summary>
    /// <remarks>
    /// Each site removes (folds) unused writer ids from its vectors on its own schedule. So either vector may lack
    /// entries that the other still has.
    /// </remarks>
    private (SharedRecord Stored, SharedRecord Remote)? PrepareRecords(SharedRecord stored, SharedRecord received)
    {
        // The merge must not bring back the entries that this site has removed.
        var mayLackOrigins = MayLackOrigins(stored, received);
        var remote = mayLackOrigins ? WithoutFoldedOrigins(received, stored) : received;
        if (MustSkipForNow(stored, remote))
        {
            return null;
        }

        if (mayLackOrigins)
        {
            // A write that a row has replaced would look concurrent if its entry is gone, so put such entries back.
            stored = CoverTombstone(CoverFoldedVersions(stored, remote), remote);
            remote = CoverTombstone(remote, stored);
        }
        else if (MayLackMergedTombstone && !remote.IsResolution)
        {
            var forgotten = table.Forgotten(rows);
            return stored.HasForgotten(remote, () => forgotten) ? null : (CoverDeletedBranches(stored, remote), remote);
        }

        return (stored, remote);
    }

    /// <summary>Computes the merged record, and stores the versions that lose.</summary>
    /// <param name="local">The local versions, with their vector as it is on disk.</param>
    /// <param name="stored">The local record, after <c>PrepareRecords</c>.</param>
    /// <param name="remote">The other site's record, after <c>PrepareRecords</c>.</param>
    /// <param name="currentLease">The lease that the row is on; 0 for none.</param>
    /// <returns>The record, and whether the row stays on that lease, whatever its expiry says.</returns>
    private (SharedRecord Record, bool KeepsLease) Merge(
        RowVersions local,
        SharedRecord stored,
        SharedRecord remote,
        long currentLease
    )
    {
        var localExpiries = ExpiriesOf(stored, currentLease);
        var expiries = localExpiries.With(remote.Expiries);

        // 1. Find the versions that neither side has replaced. Stored lost versions may have been replaced too.
        DropReplacedLosses(local, remote);
        var result = CombineVersions(stored, remote, ref expiries);
        if (remote.IsResolution)
        {
            expiries = WithExpiryOfResolution(expiries, remote, result, local, localExpiries);
        }

#if CHAOS
        result = InjectBugs(local, remote, result);
#endif

        // 2. If several are left, they are concurrent, and the table's rule decides. The duplicates are the versions
        // that it drops because a later one has the same value.
        ImmutableArray<Stamp> duplicates = [];
        var hasNewConflict = result.Versions.Length > 1 && !result.IsSame(local);
        if (hasNewConflict)
        {
            (result, duplicates) = ApplyConflictRule(local, result, expiries);
        }

        // 3. Decide when the remaining versions expire.
        expiries = expiries.RetainOnly(result);
        var keepsLease = TryKeepLease(currentLease, local, localExpiries, result, ref expiries);
        expiries = WithExpiredWrites(expiries, result, stored, remote);
        return (new SharedRecord(key, result) { Expiries = expiries, Agreed = duplicates }, keepsLease);
    }

    /// <summary>
    /// Puts together the row's value, which is in its table, and the rest of its record, which is in <c>$versions</c>.
    /// A row from before the sharing has no record, and counts as one write of the sharing's base origin.
    /// </summary>
    private SharedRecord ReadStoredRecord(byte[] recordKey, Row? row) =>
        SharedRows.Of(key, rows.Find(SystemTables.Versions, recordKey)?.Value, row?.Value, table.BaseOrigin);

    /// <summary>Whether the merge would revive only a part of a row that has expired here.</summary>
    /// <remarks>
    /// Example: the writes a1 and b1 have expired here, while the sender has kept b1 alive and has not received a1.
    /// Reviving only b1 would let a client overwrite a1 without having read it. Skipping the change loses nothing,
    /// because the sender sends the row again once it has a1.
    /// </remarks>
    private bool MustSkipForNow(SharedRecord stored, SharedRecord remote) =>
        shared.Rules.RevivesExpiredWrites && !remote.IsResolution && stored.MustDelayRevival(remote);

    /// <summary>
    /// Adds the expiry of the version that a resolution has written. A resolution has no TTL of its own. It lasts as
    /// long as the local version whose value it takes, or else as the longest-lived one. A delete gets no expiry.
    /// </summary>
    private Expiries WithExpiryOfResolution(
        Expiries expiries,
        SharedRecord resolution,
        RowVersions resolved,
        RowVersions local,
        Expiries localExpiries
    )
    {
        if (!shared.Rules.ReplicatesExpiry || resolution.Versions.Newest is not { IsDelete: false } written)
        {
            return expiries;
        }

        var newStamp = MergedWrites.ExpiryStampOf(resolved);
        return expiries.With(newStamp, localExpiries.OfResolution(local, written.Content));
    }

    /// <summary>
    /// Drops lost versions that their own site has since replaced. Example: b1 lost here to a1. Now b2 arrives, which
    /// replaced b1 before B knew of a1, so b1 is no real loss. That requires a sender that has not seen all local
    /// writes. A table that is merged by columns does this in <see cref="MergeColumns"/>.
    /// </summary>
    private void DropReplacedLosses(RowVersions local, SharedRecord remote)
    {
        var tracksWinners = shared.Rules.TracksWinners && table.Rule == ConflictRule.Newest;
        if (tracksWinners && !remote.IsResolution && !remote.Versions.Seen.Covers(local.Seen))
        {
            Losses.DropReplaced(local, remote);
        }
    }

    /// <summary>Returns the versions that neither side has replaced.</summary>
    private RowVersions CombineVersions(SharedRecord stored, SharedRecord remote, ref Expiries expiries)
    {
        if (remote.IsResolution)
        {
            return Resolve(stored.Versions, remote.Versions);
        }

        // Only a table whose rows are merged column by column has Columns here.
        if (table.Columns is { } columns)
        {
            return MergeColumns(stored, remote, columns, ref expiries);
        }

        // A row without a version here is new, or it was deleted and its tombstone has been forgotten.
        return stored.Versions.Newest is null
            ? MergeWithForgotten(remote.Versions)
            : MergeVersions(stored, remote, ref expiries);
    }

    /// <summary>Writes or deletes the row that readers see, which is the newest version of the merged record.</summary>
    private void StoreVisibleRow(RowVersions before, SharedRecord record, long currentLease, bool keepsLease)
    {
        var result = record.Versions;
        var newest = result.Newest!;
        if (newest.IsDelete)
        {
            rows.IsExpiring = HasRunOut(record.Expiries.Of(newest.Stamp), currentLease);
            rows.Delete(table.Name, key.Span);
            rows.IsExpiring = false;
            return;
        }

        // A row that does not keep its lease moves to the local lease for its expiry: 0 if it does not expire.
        var lease = keepsLease
            ? currentLease
            : ExpiryLeases.FindOrCreate(rows, record.Expiries.OfRow(result), currentLease);
        // Any change of the versions gives the row a new revision, even if the newest stays: If-Match must notice it.
        if (lease != currentLease || !result.Versions.SequenceEqual(before.Versions))
        {
            // The content points into a whole record. Without a copy, the transaction would keep all of that in memory.
            rows.Put(table.Name, key.Span, SystemTables.ContentType, newest.Content.ToArray(), lease);
        }
    }

#if CHAOS
    /// <summary>Deliberate bugs, by which a chaos build proves that its checks would find them.</summary>
    private RowVersions InjectBugs(RowVersions local, SharedRecord remote, RowVersions result)
    {
        if (
            Mutant.Is(SiteMutants.TiesByArrival)
            && !table.Rule.KeepsConcurrentVersions()
            && result.Versions is [var one, var other]
            && one.Stamp.Time == other.Stamp.Time
        )
        {
            Losses.Store(remote.Versions.Newest!);
            result = RowVersions.Of(result.Seen, local.Versions);
        }

        if (
            Mutant.Is(SiteMutants.ForwardAsOwn)
            && result is { Merged: null, Versions: [var only] }
            && !result.IsSame(local)
        )
        {
            result = RowVersions.Of(
                result.Seen,
                [only with { Stamp = Stamp.At(SharedRows.LatestTimeIn(result.Seen) + 1, shared.Origin) }]
            );
        }

        return result;
    }
#endif
}
