using System.Text;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Features.Sites;

/// <content>
/// The part of the page builder that turns one change in the local change log into what the requesting site ("the
/// site") needs of it. The iterator that the methods get stands on that change.
/// <para>
/// Only changes of two system tables are sent. A key of either starts with the shared table's name and a zero byte.
/// <c>$versions</c> has a record for each row: its versions and its version vector. <c>$conflicts</c> has the lost
/// versions. If two sites write a row concurrently and one write wins, the other is kept there for clients to inspect.
/// <c>$conflicts</c> also lists open conflicts. Those are read as records without versions, which <c>Add</c> omits.
/// </para>
/// <para>
/// <c>_rows</c> is the read view, and <c>_tables</c> has the tables that are shared with the site. <c>Add</c> appends a
/// record to the page. <c>_bytesRead</c> counts toward a limit that ends the page.
/// </para>
/// </content>
internal sealed partial class SitePageBuilder
{
    /// <summary>
    /// Adds the current change if it writes a record or a lost version of a table that the site shares.
    /// </summary>
    private void AddIfSharedWrite(IChangeIterator iterator)
    {
        var isRecord = iterator.Table.SequenceEqual("$versions"u8);
        var isConflict = iterator.Table.SequenceEqual("$conflicts"u8);
        // This method skips removals. Those of lost versions are sent in a second pass over the transaction, by
        // AddIfDropsLostVersion. A client's delete of a row is no removal here: it writes a record with a tombstone.
        if (!(isRecord || isConflict) || iterator.Kind is ChangeOperation.Delete or ChangeOperation.Clear)
        {
            return;
        }

        // A key that ends after the zero byte names no row. It holds the version vector that covers the table's removed
        // tombstones, which only a table copy sends.
        var hasNoRowKey = iterator.Key.IndexOf((byte)0) == iterator.Key.Length - 1;
        if (hasNoRowKey || SharedTableOf(iterator.Key) is not { } table)
        {
            return;
        }

        // Since is the last revision before the table was shared. The initial copy brings the rows up to there.
        var isBeforeSharing = iterator.Revision <= table.Definition.Sharing.Since;
        if (isBeforeSharing || iterator.ReadAfter() is not { } written)
        {
            return;
        }

        _bytesRead += written.Value.Length;
        if (isRecord)
        {
            AddRecord(table, written.Value, iterator);
        }
        else
        {
            AddLostVersion(table, written.Value);
        }
    }

    private void AddRecord(Table table, ReadOnlyMemory<byte> stored, IChangeIterator iterator)
    {
        if (IsUnwantedEcho(stored))
        {
            return;
        }

        var record = SharedRecord.Read(stored);
        var row = _rows.Get(table.Name, record.Key.Span, iterator.Revision);
        var previousForDelta = IsWorthDelta(record, stored.Length) ? iterator.ReadBefore() : null;

        // The site has read the previous record, so it needs no expired value of a write that this one had seen.
        if (!record.BeforeExpiry.IsEmpty && iterator.ReadBefore() is { } previous)
        {
            var seen = SharedRecord.Read(previous.Value).Versions.Seen;
            record = record with { BeforeExpiry = ExpiredValues.UnseenBy(record, seen) };
        }

        // The stored record lacks the row's value, which is in the table itself. It may also lack the row's expiry,
        // which is then taken from the row's lease. The site needs both.
        var complete = WithExpiryFromLease(record.WithValue(row?.Value), row, iterator.Revision);
        Add(SiteChangeKind.Row, table, complete, previousForDelta);
        AddDropsOfAgreedVersions(table, record);
    }

    /// <summary>
    /// The site from which a record came gets it back only on request (the echo), in case it has lost it.
    /// </summary>
    private bool IsUnwantedEcho(ReadOnlyMemory<byte> stored)
    {
        // A local write has the sender 0.
        var sender = SharedRecord.SenderOf(stored.Span);
        var sendsEcho = SendsEcho;
#if CHAOS
        sendsEcho &= !Mutant.Is(SiteMutants.NoEcho);
#endif
        return !sendsEcho && sender != 0 && sender == _requesterId;
    }

    /// <summary>
    /// Whether to send only the difference from the row's previous record, which the site has usually received or sent.
    /// That is done for large rows that are merged by columns, in the form with a branch for each concurrent write.
    /// </summary>
    private bool IsWorthDelta(SharedRecord record, int storedLength) =>
        SendsDeltas && record.Versions.Merged is { IsBranched: true } && storedLength >= RecordDelta.MinBaseLength;

    /// <summary>
    /// Concurrent writes of the same value are no conflict: the merge drops the earlier one, and lists it in
    /// <c>Agreed</c>. The site may have got the writes in another order, and stored that version as lost. So it is told
    /// to drop it.
    /// </summary>
    private void AddDropsOfAgreedVersions(Table table, SharedRecord record)
    {
        foreach (var agreed in record.Agreed)
        {
            AddDropOfLostVersion(table, record.Key, agreed);
        }
    }

    /// <summary>Adds a lost version, with the kind that tells the site whether to check it first.</summary>
    /// <remarks>
    /// The usual kind is <c>Lost</c>, which the receiving link turns into <c>JustLost</c>: the site skips the version
    /// if its own row has seen it and no longer has it. That keeps a dropped lost version from returning. A new one
    /// passes the check, because a merge normally logs the lost version first, and then the record without it.
    /// <para>
    /// A table copy has the opposite order: all rows, and then the lost versions. Example: c1 has lost at site C. This
    /// site, A, copies the table from C, and B reads A's log. B gets the row first, whose version vector covers c1, and
    /// would then skip c1 without ever having stored it as lost. So A sends it as <c>CopiedLost</c>, which is not
    /// checked.
    /// </para>
    /// </remarks>
    private void AddLostVersion(Table table, ReadOnlyMemory<byte> stored)
    {
        // Sender is the site from which the copy came, or 0 if the version came in no copy. It is not forwarded.
        var lost = ConflictRecord.Read(stored);
        var isCopiedFromThirdSite = lost.Sender != 0 && lost.Sender != _requesterId;
        var kind = isCopiedFromThirdSite ? SiteChangeKind.CopiedLost : SiteChangeKind.Lost;
        Add(kind, table, lost with { Sender = 0 });
    }

    /// <summary>If the current change drops a lost version of a shared table, tells the site to drop it too.</summary>
    private void AddIfDropsLostVersion(IChangeIterator iterator)
    {
        if (
            DropsLostVersion(iterator)
            && SharedTableOf(iterator.Key) is { } table
            && iterator.ReadBefore() is { } dropped
        )
        {
            var lost = ConflictRecord.Read(dropped.Value);
            AddDropOfLostVersion(table, lost.Key, lost.Versions.Newest!.Stamp);
        }
    }

    /// <summary>
    /// Adds a change of the kind <c>Replaced</c>, which tells the site to drop the lost version with this stamp. A
    /// change always carries a record, so the stamp is wrapped in an otherwise empty one.
    /// </summary>
    private void AddDropOfLostVersion(Table table, ReadOnlyMemory<byte> key, Stamp stamp)
    {
        var version = new RowVersion(stamp, IsDelete: true, Content: default);
        Add(SiteChangeKind.Replaced, table, new SharedRecord(key, RowVersions.Of(VersionVector.Empty, [version])));
    }

    /// <summary>The table that a key of the two system tables names; null if the site does not share it.</summary>
    private Table? SharedTableOf(ReadOnlySpan<byte> key) =>
        _tables.GetValueOrDefault(Encoding.UTF8.GetString(key[..key.IndexOf((byte)0)]));

    private static bool DropsLostVersion(IChangeIterator iterator) =>
        iterator.Kind == ChangeOperation.Delete
        && iterator.Table.SequenceEqual("$conflicts"u8)
        && SharedRows.IsLostVersionKey(iterator.Key);
}
