using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Replication.Sites;

/// <content>
/// The part of the checks on another site's changes that tells whether a change adds anything to the local rows. The
/// callers keep other changes out of the Raft log, which only saves work. A comparison counts new rows as differences.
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
    /// Whether a change has a large row that is merged by columns exactly as it is stored here, so that it need not
    /// even be decoded. That is usual after concurrent writes, because each site sends the result of its merge to the
    /// other.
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
    /// Whether the local row has the same versions, and only lacks the deadline, which older sites did not send. A
    /// comparison repairs such a row, but does not report it as a difference.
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
            // This site has already removed that tombstone, and must not store it again. Forgotten is the version
            // vector that covers all removed tombstones of the table.
            return false;
        }

        // To keep version vectors short, each site moves unused origins (writer ids) from a row's vector into
        // Forgotten, which is called folding. The other site may still list such origins. They would look new, so take
        // them out.
        incoming = EndedOrigins.WithoutFolded(
            incoming,
            stored.Versions.Seen,
            () =>
                PageFeatures.Of(OwnSite.Read(rows)?.MergeRulesVersion).FoldedOrigins
                    ? SharedRows.Forgotten(rows, table.Name, revision)
                    : VersionVector.Empty
        );

        // One kind of record must wait although it adds something. Example: a row had the write a from this site and b
        // from the other, and both have expired here. The other site has kept b alive, and has not received a. Reviving
        // only b would let a client overwrite a without having read it. So the record does not count as new. That site
        // sends the row again once it has both writes.
        return stored.Lacks(incoming) && !stored.MustDelayRevival(incoming);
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
