using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.StateMachine.Sites;

/// <summary>Merges versions into a row of a shared table. All sites end with the same row, in whatever order and however often versions come.</summary>
internal readonly struct RowMerge(Overlay rows, SharedTables shared, SharedTable table, ReadOnlyMemory<byte> key)
{
    /// <summary>Merges versions of another site, or does a write that says which versions it replaces.</summary>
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
            // The sharing was ended while this came.
            return false;
        }

        if (theirs.IsWrite && shared.RefuseElsewhere(found, theirs.Key.Span) is { } elsewhere)
        {
            rows.Fail(FailureKind.NotHome, elsewhere);
            return false;
        }

        return new RowMerge(rows, shared, found, theirs.Key).Run(theirs, sender);
    }

    private bool Run(SharedRecord theirs, ulong sender)
    {
        var place = SharedRows.KeyOf(table.Name, key.Span);
        var row = rows.Find(table.Name, key.Span);
        var mine = SharedRows.Of(key, rows.Find(SystemTables.Versions, place)?.Value, row?.Value, table.BaseOrigin).Versions;
        var both = theirs.IsWrite ? Resolve(mine, theirs.Versions)
            : table.Columns is { } columns ? MergeColumns(mine, theirs.Versions, columns)
            : mine.Newest is null ? MergeWithForgotten(theirs.Versions)
            : mine.Merge(theirs.Versions);
#if CHAOS
        if (Mutant.Is(SiteMutants.TiesByArrival) && !table.Rule.KeepsAll() && both.Versions is [var one, var other] && one.Stamp.Time == other.Stamp.Time)
        {
            KeepLost(theirs.Versions.Newest!);
            both = RowVersions.Of(both.Seen, mine.Versions);
        }

        if (Mutant.Is(SiteMutants.ForwardAsOwn) && both is { Merged: null, Versions: [var only] } && !both.IsSame(mine))
        {
            both = RowVersions.Of(both.Seen, [only with { Stamp = Stamp.At(SharedRows.LatestIn(both.Seen) + 1, shared.Origin) }]);
        }
#endif
        if (both.Newest is not { } newest || both.IsSame(mine))
        {
            return false;
        }

        both = both.Versions.Length > 1 ? Decide(mine, both) : both;
        SharedRows.Store(rows, place, new SharedRecord(key, both) { Sender = both.IsSame(theirs.Versions) ? sender : 0 }, mine);
        if (newest.IsDelete)
        {
            rows.Delete(table.Name, key.Span);
        }
        else if (!both.Versions.SequenceEqual(mine.Versions))
        {
            // A version that only stands beside the row gives it a new revision, too: If-Match must notice it.
            rows.Put(table.Name, key.Span, SystemTables.ContentType, newest.Content, newest.Stamp == mine.Newest?.Stamp ? row?.Lease ?? 0 : 0);
        }

        return true;
    }

    private RowVersions Resolve(RowVersions mine, RowVersions write)
    {
        var seen = mine.Newest is null ? table.Forgotten(rows) : mine.Seen;
        var written = write.Newest! with { Stamp = Stamp.At(Math.Max(rows.Time, SharedRows.LatestIn(seen) + 1), shared.Origin) };
        // The context only chooses among the versions here. Added to what was seen, it could swallow writes that nobody has read.
        return table.Columns is { } columns
            ? RowVersions.Of(SharedRows.InColumns(mine, columns).Write(written.Stamp, SharedRows.ValueOf(written), default, columns))
            : RowVersions.Of(seen, mine.Versions.Where(version => !write.Seen.Has(version.Stamp)).Append(written));
    }

    /// <summary>A restored site may still have a row whose tombstone all sites have forgotten. The row gets a new one, which tells that site.</summary>
    private RowVersions MergeWithForgotten(RowVersions theirs)
    {
        var forgotten = table.Forgotten(rows);
        if (!theirs.Versions.Any(version => forgotten.Has(version.Stamp)))
        {
            return theirs;
        }

        var removed = theirs.Versions.Where(version => forgotten.Has(version.Stamp) && !version.IsDelete).ToList();
        foreach (var version in removed)
        {
            KeepLost(version);
        }

        var left = RowVersions.Of(theirs.Seen, theirs.Versions.Where(version => !forgotten.Has(version.Stamp)));
        return left.Newest is not null || removed.Count == 0
            ? left
            : RowVersions.Of(theirs.Seen, [new RowVersion(Stamp.At(SharedRows.LatestIn(theirs.Seen) + 1, shared.Origin), IsDelete: true, default)]);
    }

    private RowVersions MergeColumns(RowVersions mine, RowVersions theirs, IReadOnlyDictionary<string, ColumnRule> columns)
    {
        var (here, there) = (SharedRows.InColumns(mine, columns), SharedRows.InColumns(theirs, columns));
        if (!here.Seen.Covers(there.Seen) && !there.Seen.Covers(here.Seen))
        {
            foreach (var (one, other) in (ReadOnlySpan<(MergedRow, MergedRow)>)[(here, there), (there, here)])
            {
                foreach (var stamp in ColumnConflicts.LostBy(one, other))
                {
                    KeepLost(one.Version with { Stamp = stamp });
                }
            }
        }

        return RowVersions.Of(here.Merge(there));
    }

    /// <summary>Drops the versions that lose by the table's rule. Writers who agree are in no conflict.</summary>
    private RowVersions Decide(RowVersions before, RowVersions both)
    {
        var different = both.Versions.Where((version, at) => !both.Versions.Take(at).Any(
            newer => newer.IsDelete == version.IsDelete && newer.Content.Span.SequenceEqual(version.Content.Span))).ToList();
        if (table.Rule.KeepsAll())
        {
            shared.Conflicts.Add(table.Rule, Math.Max(0, different.Count - Math.Max(1, before.Versions.Length)));
            return RowVersions.Of(both.Seen, different);
        }

        foreach (var lost in different.Skip(1))
        {
            KeepLost(lost);
        }

        return RowVersions.Of(both.Seen, [different[0]]);
    }

    /// <summary>Keeps a version that lost, here or at another site.</summary>
    public void KeepLost(RowVersion lost) => shared.Conflicts.Add(table.Rule, SharedRows.KeepLost(rows, table.Name, key, lost) ? 1 : 0);

    /// <summary>Forgets a tombstone that all sites have, unless the row was written since.</summary>
    public void Forget(RowVersions tombstone)
    {
        var place = SharedRows.KeyOf(table.Name, key.Span);
        if (rows.Find(SystemTables.Versions, place) is { } stored && SharedRecord.Read(stored.Value) is { IsTombstone: true } record && record.Versions.IsSame(tombstone))
        {
            rows.Delete(SystemTables.Versions, place);
#if CHAOS
            tombstone = Mutant.Is(SiteMutants.ForgetDeletesEarly) ? RowVersions.None : tombstone;
#endif
            table.Forget(rows, tombstone.Seen);
        }
    }
}
