using System.Text;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Replication.Sites;

/// <content>
/// Reads a page from the change log. The requesting site gets every transaction on the tables that both share, in this
/// cluster's order, including those that came from third sites. So each transaction arrives after everything that its
/// writer had seen, whichever link delivers it first.
/// <para>
/// What is sent are the writes to two system tables: the rows' records in <c>$versions</c>, and the lost versions in
/// <c>$conflicts</c>. A key of either is the shared table's name, a zero byte, and then the row's key.
/// </para>
/// <para>
/// <c>_rows</c> is the read view, <c>_head</c> the page's head as of that view, and <c>_changes</c> the buffer to which
/// <c>Add</c> appends. SitePageBuilder.cs declares them, and the limits of a page.
/// </para>
/// </content>
internal sealed partial class SitePageBuilder
{
    /// <summary>
    /// A page ends with the transaction that brings it to this many changes, because the site applies it in one entry.
    /// </summary>
    private const int MaxChanges = 4000;

    /// <summary>
    /// A page is normally full at <see cref="MaxBytes"/>, but it never ends within a transaction. One that takes the
    /// buffer to this length is interrupted, and continues in the next chunk of the same page.
    /// </summary>
    private const int MaxChunkBytes = 2 * MaxBytes;

    /// <summary>How far the page's last transaction was sent, if it was interrupted.</summary>
    private Progress? _resumeAt;

    /// <summary>
    /// Whether the page's revisions did more than store links' positions in <c>$sites</c>. If not, the site stores no
    /// new position for them, or two idle sites would keep storing each other's positions.
    /// </summary>
    private bool _hasOtherThanPositions;

    /// <summary>
    /// Whether <see cref="ReadLog"/> met a change of a table definition, which the site may need to know.
    /// </summary>
    public bool SawDefinitionChange { get; private set; }

    /// <summary>
    /// Whether the page's last transaction was too long for one chunk, and continues in <see cref="ReadRest"/>.
    /// </summary>
    public bool HasMoreChunks => _resumeAt is not null;

    /// <summary>Records that are read but left out count too, so that the site gets its page in time.</summary>
    private bool IsLogPageFull =>
        _changeCount >= MaxChanges || ExpandedLength >= MaxBytes || _bytesRead >= MaxReadBytes;

    /// <summary>
    /// Whether the site knows the kinds of changes <c>Replaced</c>, which drops a lost version, and <c>CopiedLost</c>.
    /// One that accepts only the first page format, as older releases do, gets neither.
    /// </summary>
    private bool AcceptsLostVersionUpdates => Format >= PageFormats.Second;

    /// <summary>Reads transactions from a revision on. The last one may continue in <see cref="ReadRest"/>.</summary>
    public SitePage ReadLog(long from)
    {
        // Before and Last give the revision and time of the transaction before the page, and of its last one. If Before
        // differs from the previous page's Last, the requesting site knows that this site was rolled back.
        var before = HistoryMark.Of(_rows, from - 1);
        var isCompacted = from < _rows.OldestRevision;
        var isNothingNew = from > _head.Revision;
        if (isCompacted || isNothingNew)
        {
            // Compacted tells the site to copy the tables again.
            var nextToRequest = isNothingNew ? from : PageHead.Compacted;
            return new SitePage(_head with { Next = nextToRequest, Before = before, Last = before }, Changes: default);
        }

        var next = from;
        var last = before;
        using var iterator = _rows.Changes(new ChangePosition(from));
        // Removals of rows are not sent, so a range that was removed at once need not be expanded into its rows.
        iterator.ShowsRanges = true;
        while (!IsLogPageFull && next - from < MaxScanned && iterator.NextTransaction())
        {
            Invariant.Holds(iterator.Revision >= next, "a page has its transactions once, and in the order of the log");
            // An interrupted transaction has filled the page, so it is always the last one.
            _resumeAt = AddTransaction(iterator, progress: default);
            next = iterator.Revision + 1;
            last = new HistoryMark(iterator.Revision, iterator.Time);
        }

        return PageOf(_head with { Next = next, Moved = _hasOtherThanPositions, Before = before, Last = last });
    }

    /// <summary>
    /// Reads the rest of the last transaction of <see cref="ReadLog"/> in chunks, each valid until the next. No read
    /// view is held between them, because the site may be slow.
    /// </summary>
    /// <exception cref="IOException">The history of that transaction was dropped meanwhile.</exception>
    public IEnumerable<ReadOnlyMemory<byte>> ReadRest(IStateMachine store)
    {
        var resumeAt = _resumeAt;
        while (resumeAt is { } from)
        {
            _changes.ResetWrittenCount();
            _savedBytes = 0;
            using (_rows = store.Read())
            {
                if (from.Position.Revision < _rows.OldestRevision)
                {
                    throw new IOException($"the history of revision {from.Position.Revision} was dropped");
                }

                using var iterator = _rows.Changes(from.Position);
                iterator.ShowsRanges = true;
                Invariant.Holds(iterator.NextTransaction(), "a revision that was read stays");
                resumeAt = AddTransaction(iterator, from);
            }

            yield return _changes.WrittenMemory;
        }
    }

    /// <summary>Adds the iterator's current transaction, or as much of it as fits into one chunk.</summary>
    /// <remarks>
    /// The first pass over it sends its writes. A transaction can also drop lost versions, for one of two reasons. If
    /// it writes a row, that write has replaced them, and a second pass tells the site to drop them too. If it writes
    /// no row, it is a cleanup of too old or too many lost versions. That is not sent, because each site runs its own.
    /// Only the complete first pass shows which case applies.
    /// </remarks>
    /// <returns>Where to continue; null when the transaction is complete.</returns>
    private Progress? AddTransaction(IChangeIterator iterator, Progress progress)
    {
        var lengthBefore = _changes.WrittenCount;
        while (ExpandedLength < MaxChunkBytes)
        {
            if (iterator.NextChange())
            {
                VisitChange(iterator, ref progress);
            }
            else if (progress.NeedsSecondPass && AcceptsLostVersionUpdates)
            {
                iterator.Rewind();
                progress.IsSecondPass = true;
            }
            else
            {
                // Commit marks the transaction's end. One that had nothing for the site is left out completely.
                if (progress.IsResumed || _changes.WrittenCount > lengthBefore)
                {
                    SiteChange.Commit.WriteTo(_changes);
                    _changeCount++;
                }

                return null;
            }
        }

        return progress with
        {
            Position = iterator.Position,
        };
    }

    private void VisitChange(IChangeIterator iterator, ref Progress progress)
    {
        if (progress.IsSecondPass)
        {
            AddIfDropsLostVersion(iterator);
            return;
        }

        _hasOtherThanPositions |= !iterator.Table.SequenceEqual("$sites"u8);
        SawDefinitionChange |= iterator.Table.SequenceEqual("$tables"u8);
        progress.WritesRecords |= iterator.Table.SequenceEqual("$versions"u8);
        progress.DropsLostVersion |= DropsLostVersion(iterator);
        AddIfSharedWrite(iterator);
    }

    /// <summary>
    /// Adds the current change if it writes a record or a lost version of a table that the site shares.
    /// </summary>
    private void AddIfSharedWrite(IChangeIterator iterator)
    {
        var isRecord = iterator.Table.SequenceEqual("$versions"u8);
        var isConflict = iterator.Table.SequenceEqual("$conflicts"u8);
        // Removals from these tables are skipped. A client's delete is still sent, because it writes a record with a
        // tombstone.
        if (!(isRecord || isConflict) || iterator.Kind is ChangeOperation.Delete or ChangeOperation.Clear)
        {
            return;
        }

        // The key without a row's key holds the table's vector of forgotten tombstones, which only a copy sends.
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
        // Don't send a record back to the site from which it came. The sender is 0 if it came from none.
        var sender = SharedRecord.SenderOf(stored.Span);
        if (sender != 0 && sender == _requesterId)
        {
            return;
        }

        // The stored record lacks the row's value, which is in the table itself. It may also lack the row's expiry,
        // which is then taken from the row's lease. The site needs both.
        var record = SharedRecord.Read(stored);
        var revision = iterator.Revision;
        var row = _rows.Get(table.Name, record.Key.Span, revision);
        // The site usually has the previous record: it has either received it over this link, or sent it.
        var mayBeDelta =
            SendsDeltas && record.Versions.Merged is { IsBranched: true } && stored.Length >= RecordDelta.MinBaseLength;
        var previous = mayBeDelta ? iterator.ReadBefore() : null;
        Add(SiteChangeKind.Row, table, WithExpiryFromLease(record.WithValue(row?.Value), row, revision), previous);
        if (AcceptsLostVersionUpdates)
        {
            // Agreed lists the versions that were dropped because a concurrent, later one has the same value, which is
            // no conflict. The site may have got the writes in another order, and stored such a version as lost. So
            // tell it to drop each of them.
            foreach (var agreed in record.Agreed)
            {
                AddDropOfLostVersion(table, record.Key, agreed);
            }
        }
    }

    private void AddLostVersion(Table table, ReadOnlyMemory<byte> stored)
    {
        // The kind decides whether the requesting site stores this lost version:
        // - Lost is skipped if the row there has already replaced the version, so that a dropped one does not return.
        // - CopiedLost is stored without that check.
        // CopiedLost is for a version that this site got in a table copy from a third site. A copy has the rows before
        // the lost versions, and this page forwards them in that order. So the row would arrive first, and the check
        // would skip a version that the requesting site has never had.
        // Sender is the site from which the copy came, or 0 if the version came in no copy. It is not forwarded.
        var lost = ConflictRecord.Read(stored);
        var isCopiedFromThirdSite = lost.Sender != 0 && lost.Sender != _requesterId;
        var kind = isCopiedFromThirdSite && AcceptsLostVersionUpdates ? SiteChangeKind.CopiedLost : SiteChangeKind.Lost;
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

    /// <summary>Whether a change drops a lost version. <c>$conflicts</c> also lists open conflicts.</summary>
    private static bool DropsLostVersion(IChangeIterator iterator) =>
        iterator.Kind == ChangeOperation.Delete
        && iterator.Table.SequenceEqual("$conflicts"u8)
        && SharedRows.IsLostVersionKey(iterator.Key);

    /// <summary>How far <see cref="AddTransaction"/> has got with a transaction.</summary>
    /// <param name="Position">Where the previous chunk ended; the default in the first chunk.</param>
    /// <param name="WritesRecords">Whether the first pass has met a change of a row's record.</param>
    /// <param name="DropsLostVersion">Whether the first pass has met a change that drops a lost version.</param>
    /// <param name="IsSecondPass">Whether it is being read again, to send those drops.</param>
    private record struct Progress(
        ChangePosition Position,
        bool WritesRecords,
        bool DropsLostVersion,
        bool IsSecondPass
    )
    {
        /// <summary>Whether an earlier chunk has sent a part of the transaction.</summary>
        public readonly bool IsResumed => Position.Revision != 0;

        /// <summary>Whether a write has dropped lost versions, and those drops are still to be sent.</summary>
        public readonly bool NeedsSecondPass => WritesRecords && DropsLostVersion && !IsSecondPass;
    }
}
