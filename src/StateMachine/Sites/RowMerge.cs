using System.Collections.Immutable;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// Merges another site's versions of one row into a shared table. Version vectors (<c>Seen</c>) decide which versions
/// are replaced and which are concurrent, and the table's conflict rule decides among the concurrent ones. The merge is
/// commutative and idempotent, so all sites end with the same row, in whatever order and however often versions arrive.
/// It also applies a resolution (a local write that names the versions it replaces), and forgets tombstones. The merge
/// rules are versioned, so that old log entries keep their effect: version 2 adds expiries, and version 3 clients'
/// leases and <see cref="ExpiredWrites"/>.
/// <para>
/// Example: eu has a row's version A, and us sends version B. If the vector of us covers A, the writer of B knew A, and
/// B replaces it. If the vector of eu covers B, B is old, and nothing changes. If neither does, they are concurrent.
/// The rule <c>newest</c> then keeps the later one, and stores the other as a lost version.
/// </para>
/// </summary>
internal readonly struct RowMerge(Overlay rows, SharedTables shared, SharedTable table, ReadOnlyMemory<byte> key)
{
    private RowLosses Losses => new(rows, shared, table, key);

    /// <summary>
    /// Merges versions from another site, or applies a local write that names the versions it replaces.
    /// </summary>
    /// <param name="rows">The rows.</param>
    /// <param name="table">The table's name.</param>
    /// <param name="theirs">The versions.</param>
    /// <param name="shared">The shared tables.</param>
    /// <param name="sender">The id of the site that sent them; 0 for none.</param>
    /// <returns>Whether that changed anything.</returns>
    public static bool Run(Overlay rows, string table, SharedRecord theirs, SharedTables shared, ulong sender = 0)
    {
        if (shared.Find(table) is not { } found)
        {
            // The sharing ended while this change was in flight.
            return false;
        }

        if (theirs.IsResolution && shared.RejectUnlessHome(found, theirs.Key.Span) is { } rejection)
        {
            rows.Fail(FailureKind.NotHome, rejection);
            return false;
        }

        return new RowMerge(rows, shared, found, theirs.Key).Run(theirs, sender);
    }

    private bool Run(SharedRecord theirs, ulong sender)
    {
        var recordKey = SharedRows.KeyOf(table.Name, key.Span);
        var row = rows.Find(table.Name, key.Span);
        var stored = SharedRows.Of(
            key,
            rows.Find(SystemTables.Versions, recordKey)?.Value,
            row?.Value,
            table.BaseOrigin
        );
        // The row has expired here, and the sender would revive it without some writes that expired with it. Skip the
        // change. The sender sends the row again once it has those writes.
        if (shared.UsesRulesV3 && !theirs.IsResolution && stored.MustDelayRevival(theirs))
        {
            return false;
        }

        var localExpiries = ExpiriesOf(stored, row?.Lease ?? 0);
        var mine = stored.Versions;
        var expiries = localExpiries.With(theirs.Expiries);
        // 1. The sender wrote concurrently, and may have replaced versions that are stored here as lost.
        var tracksWinners = shared.UsesRulesV2 && table.Rule == ConflictRule.Newest;
        if (tracksWinners && !theirs.IsResolution && !theirs.Versions.Seen.Covers(mine.Seen))
        {
            Losses.DropReplaced(mine, theirs);
        }

        // 2. Merge the versions.
        RowVersions result;
        if (theirs.IsResolution)
        {
            result = Resolve(mine, theirs.Versions);
        }
        else if (table.Columns is { } columns)
        {
            result = MergeColumns(stored, theirs, columns, expiries);
        }
        else if (mine.Newest is null)
        {
            result = MergeWithForgotten(theirs.Versions);
        }
        else
        {
            result = MergeVersions(stored, theirs, ref expiries);
        }

        // A resolution has no TTL of its own, and inherits one from the versions that it replaces.
        if (shared.UsesRulesV2 && theirs.IsResolution && theirs.Versions.Newest is { IsDelete: false } written)
        {
            expiries = expiries.With(MergedWrites.StampOf(result), localExpiries.OfResolution(mine, written.Content));
        }

#if CHAOS
        if (
            Mutant.Is(SiteMutants.TiesByArrival)
            && !table.Rule.KeepsConcurrentVersions()
            && result.Versions is [var one, var other]
            && one.Stamp.Time == other.Stamp.Time
        )
        {
            Losses.Store(theirs.Versions.Newest!);
            result = RowVersions.Of(result.Seen, mine.Versions);
        }

        if (
            Mutant.Is(SiteMutants.ForwardAsOwn)
            && result is { Merged: null, Versions: [var only] }
            && !result.IsSame(mine)
        )
        {
            result = RowVersions.Of(
                result.Seen,
                [only with { Stamp = Stamp.At(SharedRows.LatestIn(result.Seen) + 1, shared.Origin) }]
            );
        }
#endif

        // 3. If concurrent versions remain, the table's rule decides.
        ImmutableArray<Stamp> agreed = [];
        if (result.Versions.Length > 1 && !result.IsSame(mine))
        {
            (result, agreed) = ApplyConflictRule(mine, result, expiries);
        }

        // 4. Compute the expiries of the remaining versions, and whether the row keeps its lease.
        expiries = expiries.RetainOnly(result);
        var currentLease = row?.Lease ?? 0;
        var clientLease = ExpiryLeases.OfLocalClientLease(rows, shared, currentLease);
        var keepsLease =
            currentLease != 0
            && result.Newest is { IsDelete: false }
            && StaysOnLease(mine, result, localExpiries.OfRow(mine), expiries.OfRow(result), clientLease);
        if (keepsLease)
        {
            expiries = expiries.WithRow(result, clientLease);
        }

        if (shared.UsesRulesV3 && !theirs.IsResolution)
        {
            // In a row that is merged by columns, a keep-alive also applies to concurrent patches on the same lease.
            expiries = result.Merged is null ? expiries : expiries.AlignedByLease();
            expiries = ExpiredWrites.AfterMerge(expiries, result, stored, theirs);
        }
        else if (shared.UsesRulesV3 && !expiries.IsEmpty)
        {
            expiries = ExpiredWrites.AfterWrite(expiries, result, stored);
        }

        // 5. Unless nothing has changed, store the record and the row.
        if (result.Newest is not { } newest || (result.IsSame(mine) && expiries.IsSame(stored.Expiries)))
        {
            return false;
        }

        // A record that is exactly what the sender has need not be sent back to it.
        var equalsReceived = result.IsSame(theirs.Versions) && expiries.IsSame(theirs.Expiries);
        var record = new SharedRecord(key, result)
        {
            Sender = equalsReceived ? sender : 0,
            Expiries = expiries,
            Agreed = agreed,
        };
        SharedRows.Store(rows, recordKey, record, mine);
        if (newest.IsDelete)
        {
            rows.Delete(table.Name, key.Span);
            return true;
        }

        var lease = keepsLease ? currentLease : ExpiryLeases.FindOrCreate(rows, expiries.OfRow(result), currentLease);
        if (lease != currentLease || !result.Versions.SequenceEqual(mine.Versions))
        {
            // A new concurrent version gives the row a new revision too, because If-Match must notice it. The content
            // is copied, because a slice would keep all other versions in memory until the transaction ends.
            rows.Put(table.Name, key.Span, SystemTables.ContentType, newest.Content.ToArray(), lease);
        }

        return true;
    }

    /// <summary>Whether the row stays on a lease that a client has created here.</summary>
    /// <param name="mine">The row before the merge.</param>
    /// <param name="result">The merged row.</param>
    /// <param name="before">The expiry before the merge.</param>
    /// <param name="after">The expiry of the merged row.</param>
    /// <param name="clientLease">The expiry that names the row's client lease; never if it has none.</param>
    private bool StaysOnLease(RowVersions mine, RowVersions result, Expiry before, Expiry after, Expiry clientLease)
    {
        if (clientLease.IsNever)
        {
            // The lease is not replicated. The row keeps it only if no deadline applies, and nothing from another site
            // would end with it.
            return before.IsNever && after.IsNever && HasNothingFromOtherSites(mine, result);
        }

        return after == clientLease || (!after.IsTimed && HasNothingFromOtherSites(mine, result));
    }

    /// <summary>Whether the end of the row's lease would remove nothing that another site has merged in.</summary>
    private bool HasNothingFromOtherSites(RowVersions mine, RowVersions result)
    {
        var isSameWrite = result.Newest!.Stamp == mine.Newest?.Stamp;
        if (!shared.UsesRulesV2 || mine.Newest is null)
        {
            return isSameWrite;
        }

        // The row may return from another site unchanged. When an earlier sharing ended, that site kept its copy of the
        // row, without the lease. In a new sharing, the copy arrives stamped as a row from before the sharing. Or, if
        // the other sites went on sharing among themselves, it still has this site's old stamp. With the same content,
        // such a copy is nothing new, and the row may stay on its lease.
        var isFromBeforeSharing = SharedRows.IsBeforeSharing(mine.Newest.Stamp);
        var localOrigin = shared.Origin;
        bool MayBeCopyOfLocalRow(Stamp write) =>
            SharedRows.IsBeforeSharing(write)
            || (isFromBeforeSharing && SiteNames.AreOfOneSite(write.Origin, localOrigin));
        if (result.Merged is not { } merged)
        {
            return isSameWrite
                || (
                    MayBeCopyOfLocalRow(result.Newest.Stamp)
                    && result.Newest.Content.Span.SequenceEqual(mine.Newest.Content.Span)
                );
        }

        var before = SharedRows.ToMergedRow(mine, table.Columns!);
        return (isSameWrite && merged.Writes.Length == 1)
            || (merged.Writes.Except(before.Writes).All(MayBeCopyOfLocalRow) && merged.IsSameExceptSums(before));
    }

    /// <summary>
    /// Merges the versions of two records. That can leave none: for example, eu has expired A and still has B, while us
    /// has expired B and still has A. Unless a keep-alive has saved one, the row is then gone, and the newest version
    /// becomes its tombstone. Restoring both instead could let a replaced value return.
    /// </summary>
    private RowVersions MergeVersions(SharedRecord mine, SharedRecord theirs, ref Expiries expiries)
    {
        var result = mine.MergeVersions(theirs, revives: shared.UsesRulesV3);
        if (result.Newest is not null || !shared.UsesRulesV2)
        {
            return result;
        }

        var all = RowVersions.Of(result.Seen, [.. mine.Versions.Versions, .. theirs.Versions.Versions]);
        if (!table.Rule.KeepsConcurrentVersions())
        {
            // Only the rules that keep concurrent versions drop a version when it expires. Here all are returned, and
            // the table's rule decides.
            return all;
        }

        if (expiries.FindKeptAlive(all) is { } kept)
        {
            return RowVersions.Of(result.Seen, [kept]);
        }

        var newest = all.Newest!;
        if (!newest.IsDelete && !expiries.Of(newest.Stamp).IsTimed)
        {
            // Mark the tombstone as an expiry that no keep-alive can undo.
            expiries = expiries.With(newest.Stamp, Expiry.Final);
        }

        return RowVersions.Of(result.Seen, [new RowVersion(newest.Stamp, IsDelete: true, default)]);
    }

    // Stamps a client's write that resolves a conflict, and removes the versions that the client had read.
    private RowVersions Resolve(RowVersions mine, RowVersions write)
    {
        var seen = mine.Newest is null ? table.Forgotten(rows) : mine.Seen;
        var time = Math.Max(rows.Time, SharedRows.LatestIn(seen) + 1);
        var written = write.Newest! with { Stamp = Stamp.At(time, shared.OriginIn(table)) };
        // The client's version vector only selects among the local versions. Adding it to the row's vector could
        // discard writes that no client has read.
        return table.Columns is not null
            ? MergedWrites.Write(rows, shared, table, mine, written.Stamp, SharedRows.ValueOf(written))
            : RowVersions.Of(seen, mine.Versions.Where(version => !write.Seen.Has(version.Stamp)).Append(written));
    }

    /// <summary>
    /// The expiries of a stored row. A row from before the sharing has its deadline only in its lease.
    /// </summary>
    private Expiries ExpiriesOf(SharedRecord stored, long lease)
    {
        if (
            !shared.UsesRulesV2
            || stored.Versions.Newest is not { } newest
            || !stored.Expiries.OfRow(stored.Versions).IsNever
        )
        {
            return stored.Expiries;
        }

        return stored
            .Expiries.With(newest.Stamp, ExpiryLeases.ExpiryOf(rows, lease))
            .WithRow(stored.Versions, ExpiryLeases.OfLocalClientLease(rows, shared, lease));
    }

    /// <summary>
    /// Merges into a row that has no record here. Once all sites have a tombstone, it is forgotten, and only one
    /// version vector for the table remains. A restored site may still have such a deleted row. That row gets a new
    /// tombstone, which is replicated to that site.
    /// </summary>
    private RowVersions MergeWithForgotten(RowVersions theirs)
    {
        var forgotten = table.Forgotten(rows);
        if (!theirs.Versions.Any(version => forgotten.Has(version.Stamp)))
        {
            // The forgotten tombstones cover none of the versions, so all are accepted. But an origin that the table's
            // vector lacks may be a restored site, which may later send old, deleted versions of this row. Those would
            // be checked against the new record only, so it must include the table's vector. Any other record is stored
            // unchanged, so that it need not be sent back.
            var mayBeRestored =
                shared.UsesRulesV3
                && theirs.Versions.Any(version => forgotten.Origins.All(one => one.Origin != version.Stamp.Origin));
            return mayBeRestored ? RowVersions.Of(theirs.Seen.With(forgotten), theirs.Versions) : theirs;
        }

        // The deleted versions stay readable as lost ones.
        var removed = theirs.Versions.Where(version => forgotten.Has(version.Stamp) && !version.IsDelete).ToList();
        foreach (var version in removed)
        {
            Losses.Store(version);
        }

        // The new record takes the place of the forgotten tombstone, so it includes the table's vector. Otherwise other
        // deleted versions of the row could return. Its delete would also seem to come from a writer who had not seen
        // the winners of the row's lost versions, and so cause those to be dropped.
        var seen = shared.UsesRulesV2 ? theirs.Seen.With(forgotten) : theirs.Seen;
        var remaining = RowVersions.Of(seen, theirs.Versions.Where(version => !forgotten.Has(version.Stamp)));
        var stamp = Stamp.At(SharedRows.LatestIn(seen) + 1, shared.OriginIn(table));
        return remaining.Newest is not null || removed.Count == 0
            ? remaining
            : RowVersions.Of(seen, [new RowVersion(stamp, IsDelete: true, default)]);
    }

    // Merges a row column by column. If the two sites wrote concurrently, the writes that lose are stored as lost
    // versions.
    private RowVersions MergeColumns(
        SharedRecord stored,
        SharedRecord received,
        IReadOnlyDictionary<string, ColumnRule> columns,
        Expiries expiries
    )
    {
        var mine = shared.UsesRulesV3 ? ExpiredWrites.Revive(stored, received) : stored.Versions;
        var theirs = shared.UsesRulesV3 ? ExpiredWrites.Revive(received, stored) : received.Versions;
        var here = SharedRows.ToMergedRow(mine, columns);
        var there = SharedRows.ToMergedRow(theirs, columns);
        // Writes can lose only if each side has one that the other has not seen.
        if (!here.Seen.Covers(there.Seen) && !there.Seen.Covers(here.Seen))
        {
            var lostHere = LostBy(here, there, expiries);
            var lostThere = LostBy(there, here, expiries);
            if (shared.UsesRulesV2)
            {
                Losses.DropReplaced(
                    mine,
                    received with
                    {
                        Versions = theirs,
                    },
                    kept => lostThere.Exists(one => one.Lost.Origin == kept.Origin && one.Lost > kept)
                );
            }

            ReadOnlySpan<(MergedRow, List<(Stamp, Stamp)>)> sides = [(here, lostHere), (there, lostThere)];
            foreach (var (row, losses) in sides)
            {
                foreach (var (stamp, winner) in losses)
                {
                    Losses.Store(
                        row.Version with
                        {
                            Stamp = stamp,
                        },
                        VersionVector.Empty.With(winner).Without(stamp.Origin)
                    );
                }
            }
        }

        return RowVersions.Of(here.Merge(there));
    }

    private List<(Stamp Lost, Stamp Winner)> LostBy(MergedRow one, MergedRow other, Expiries expiries)
    {
        if (!one.Exists && !expiries.Of(one.Last).IsNever)
        {
            // An expiry that loses to a write is no lost version.
            return [];
        }

        // A lost version holds the complete row, so the latest of each origin represents its earlier ones.
        var losses = ColumnConflicts.LostBy(one, other);
        return shared.UsesRulesV2
            ? [.. losses.OrderByDescending(static loss => loss.Lost).DistinctBy(static loss => loss.Lost.Origin)]
            : [.. losses];
    }

    /// <summary>
    /// Applies the table's rule to concurrent versions, and drops those that lose. Versions with the same value are no
    /// conflict.
    /// </summary>
    /// <returns>
    /// The row, and the stamps of the versions that were dropped because a newer one has the same value.
    /// </returns>
    private (RowVersions Row, ImmutableArray<Stamp> Agreed) ApplyConflictRule(
        RowVersions before,
        RowVersions result,
        Expiries expiries
    )
    {
        // Drop each version for which a newer one has the same value, and lasts at least as long.
        var distinctVersions = result
            .Versions.Where(
                (version, at) =>
                    !result
                        .Versions.Take(at)
                        .Any(newer =>
                            newer.IsDelete == version.IsDelete
                            && newer.Content.Span.SequenceEqual(version.Content.Span)
                            && expiries.Outlasts(newer.Stamp, version.Stamp)
                        )
            )
            .ToList();
        if (table.Rule.KeepsConcurrentVersions())
        {
            // All versions stay, except for the expired ones. If all have expired, the newest is the tombstone.
            var live = distinctVersions.FindAll(version => !expiries.IsExpiredVersion(version));
            // Count only the versions that this merge adds to the conflict. A row's first version is no conflict.
            shared.Conflicts.Add(table.Rule, Math.Max(0, live.Count - Math.Max(1, before.Versions.Length)));
            return (RowVersions.Of(result.Seen, live.Count > 0 ? live : [distinctVersions[0]]), []);
        }

        // The newest version wins, even if it has expired, so that the result does not depend on when the sites
        // connect.
        foreach (var lost in distinctVersions.Skip(1).Where(version => !expiries.IsExpiredVersion(version)))
        {
            Losses.Store(lost, VersionVector.Empty.With(distinctVersions[0].Stamp));
        }

        var agreed = result
            .Versions.Select(static one => one.Stamp)
            .Except(distinctVersions.Select(static one => one.Stamp));
        return (RowVersions.Of(result.Seen, [distinctVersions[0]]), shared.UsesRulesV2 ? [.. agreed] : []);
    }

    /// <summary>
    /// Removes a tombstone that all sites have, unless the row was written since. Its version vector is added to the
    /// table's vector of forgotten tombstones.
    /// </summary>
    public void ForgetTombstone(RowVersions tombstone)
    {
        var recordKey = SharedRows.KeyOf(table.Name, key.Span);
        if (
            rows.Find(SystemTables.Versions, recordKey) is { } stored
            && SharedRecord.Read(stored.Value) is { IsTombstone: true } record
            && record.Versions.IsSame(tombstone)
        )
        {
            rows.Delete(SystemTables.Versions, recordKey);
#if CHAOS
            tombstone = Mutant.Is(SiteMutants.ForgetDeletesEarly) ? RowVersions.None : tombstone;
#endif
            table.Forget(rows, tombstone.Seen);
        }
    }
}
