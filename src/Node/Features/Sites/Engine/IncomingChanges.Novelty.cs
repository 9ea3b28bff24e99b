using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Features.Sites;

/// <content>
/// The part of the checks on another site's changes that tells whether a change adds anything to the local rows. A
/// change that adds nothing is not written to the Raft log. Applying it would be harmless, so that only saves work. A
/// comparison of two sites' rows counts those that add something as differences.
/// <para>
/// A change is usually a row's record (its versions and version vector), which is compared with the one in
/// <c>$versions</c>. Or it is about a version that lost a conflict, which is compared with the one in
/// <c>$conflicts</c>. <c>stored.Lacks(incoming)</c> tells whether merging the incoming record would add anything to the
/// stored one.
/// </para>
/// </content>
internal static partial class IncomingChanges
{
    /// <summary>
    /// Whether a change would add anything to the local rows. With three or more sites, each change arrives over
    /// several links.
    /// </summary>
    public static bool IsNew(IRowReader rows, Table table, SiteChangeKind kind, SharedRecord incoming) =>
        kind switch
        {
            SiteChangeKind.Row => IsNewRow(rows, table, incoming),
            // Replaced removes a lost version. It counts as new even if that version is not stored here, because an
            // earlier change of the same page may be about to store it.
            SiteChangeKind.Replaced => true,
            _ => IsNewLostVersion(rows, table, incoming),
        };

    /// <summary>
    /// A shortcut for large rows in tables that merge by columns: whether the change's record is already stored
    /// here, so that it need not be decoded. That is usual after concurrent writes, because each site sends the result
    /// of its merge to the other.
    /// </summary>
    /// <exception cref="LinkException">The change is malformed.</exception>
    public static bool IsStoredAlready(IRowReader rows, Table table, in SiteChange change)
    {
        var isLargeRow = change is { Kind: SiteChangeKind.Row, Record.Length: >= RecordDelta.MinBaseLength };
        if (!isLargeRow || table.Definition.Conflicts != ConflictRule.Merge)
        {
            return false;
        }

        var recordKey = SharedRows.RecordKeyOf(table.Name, Parse(change.Record, SharedRecord.KeyOf).Span);
        return rows.Get(SystemTables.Versions, recordKey, rows.Position.Revision) is { } stored
            && SharedRecord.AreSame(stored.Value, change.Record);
    }

    /// <summary>
    /// Whether the local row has the same versions, and only lacks the time at which it expires. Pages of format 1
    /// did not have that. A comparison repairs such a row, but does not report it as a difference.
    /// </summary>
    public static bool LacksOnlyDeadline(IRowReader rows, Table table, SharedRecord incoming)
    {
        var stored = SharedRows.Read(
            rows,
            table.Name,
            incoming.Key,
            rows.Position.Revision,
            table.Definition.Sharing.Base
        );
        return stored.Expiries.IsEmpty && !stored.Lacks(incoming with { Expiries = Expiries.None });
    }

    private static bool IsNewRow(IRowReader rows, Table table, SharedRecord incoming)
    {
        var revision = rows.Position.Revision;
        var stamp = incoming.Versions.Newest!.Stamp;
        var stored = SharedRows.Read(rows, table.Name, incoming.Key, revision, table.Definition.Sharing.Base);
        var isTombstoneOfUnknownRow = stored.Versions.Newest is null && incoming.IsTombstone;
        if (isTombstoneOfUnknownRow && SharedRows.Forgotten(rows, table.Name, revision).Has(stamp))
        {
            // This site has already removed that tombstone, and must not store it again. Forgotten is the table's one
            // version vector. It covers both the removed tombstones and the folded origins (see below).
            return false;
        }

        if (stored.HasForgotten(incoming, () => SharedRows.Forgotten(rows, table.Name, revision)))
        {
            return false;
        }

        incoming = WithoutOriginsFoldedHere(rows, table, incoming, stored);

        // The merge skips a record that would revive only some of a row's expired writes. Example: the concurrent
        // writes a1 and b1 have expired here, while the other site has kept b1 alive and has not received a1. Reviving
        // only b1 would let a client overwrite a1 without having read it. That site sends the row again once it has a1.
        return stored.Lacks(incoming) && !stored.MustDelayRevival(incoming);
    }

    /// <summary>
    /// To keep version vectors short, each site moves the origins (writer ids) that are no longer used from a row's
    /// vector to the table's (<c>SharedRows.Forgotten</c>), which is called folding. The other site may not have done
    /// so yet. Its record would then look new only because it still lists them.
    /// </summary>
    private static SharedRecord WithoutOriginsFoldedHere(
        IRowReader rows,
        Table table,
        SharedRecord incoming,
        SharedRecord stored
    )
    {
        return EndedOrigins.WithoutFolded(incoming, stored.Versions.Seen, ReadVectorOfTable);

        // Most records don't need it, so it is read only on demand.
        VersionVector ReadVectorOfTable() => SharedRows.Forgotten(rows, table.Name, rows.Position.Revision);
    }

    /// <summary>A lost version is new if it is not stored, or names more winners than the stored one.</summary>
    private static bool IsNewLostVersion(IRowReader rows, Table table, SharedRecord incoming)
    {
        var key = SharedRows.LostVersionKeyOf(table.Name, incoming.Key.Span, incoming.Versions.Newest!.Stamp);
        if (rows.Get(SystemTables.Conflicts, key, rows.Position.Revision) is not { } stored)
        {
            return true;
        }

        // The winners are the writes that it lost to. AddWinners returns null if the incoming ones add nothing.
        var winners = ConflictRecord.AddWinners(ConflictRecord.Read(stored.Value), ConflictRecord.WinnersOf(incoming));
        return winners is not null;
    }
}
