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
/// </content>
internal sealed partial class SitePageBuilder
{
    /// <summary>
    /// A page ends with the transaction that brings it to this many changes, because the site applies it in one entry.
    /// </summary>
    private const int MaxChanges = 4000;

    /// <summary>At this length a transaction is interrupted, and continues in the next chunk of the page.</summary>
    private const int MaxChunkBytes = 2 * MaxBytes;

    private Progress? _resumeAt;

    /// <summary>Whether the page's revisions did more than store links' positions in <c>$sites</c>.</summary>
    private bool _hasOtherThanPositions;

    /// <summary>
    /// Whether <see cref="ReadLog"/> met a change of a table definition, which the site may need to know.
    /// </summary>
    public bool SawDefinitionChange { get; private set; }

    /// <summary>
    /// Whether the page's last transaction was too long for one chunk, and continues in <see cref="ReadRest"/>.
    /// </summary>
    public bool HasMoreChunks => _resumeAt is not null;

    private bool IsLogPageFull =>
        _changeCount >= MaxChanges || _changes.WrittenCount >= MaxBytes || _bytesRead >= MaxReadBytes;

    /// <summary>
    /// Whether the site knows the kinds of changes <c>Replaced</c>, which drops a lost version, and <c>CopiedLost</c>.
    /// </summary>
    private bool AcceptsLostVersionUpdates => Format >= PageFormats.Second;

    /// <summary>Reads transactions from a revision on. The last one may continue in <see cref="ReadRest"/>.</summary>
    public SitePage ReadLog(long from)
    {
        // The requesting site compares this mark with the one that it has stored, to notice a rollback of this site.
        var before = HistoryMark.Of(_rows, from - 1);
        var isCompacted = from < _rows.OldestRevision;
        var isNothingNew = from > _head.Revision;
        if (isCompacted || isNothingNew)
        {
            var nextToRequest = isNothingNew ? from : PageHead.Compacted;
            return new SitePage(_head with { Next = nextToRequest, Before = before, Last = before }, default);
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
    /// <returns>Where to continue; null when the transaction is complete.</returns>
    private Progress? AddTransaction(IChangeIterator iterator, Progress progress)
    {
        var lengthBefore = _changes.WrittenCount;
        while (_changes.WrittenCount < MaxChunkBytes)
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
                // A transaction that had nothing for the site is left out completely.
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

        var isBeforeSharing = iterator.Revision <= table.Definition.Sharing.Since;
        if (isBeforeSharing || iterator.ReadAfter() is not { } written)
        {
            return;
        }

        _bytesRead += written.Value.Length;
        if (isRecord)
        {
            AddRecord(table, written.Value, iterator.Revision);
        }
        else
        {
            AddLostVersion(table, written.Value);
        }
    }

    private void AddRecord(Table table, ReadOnlyMemory<byte> stored, long revision)
    {
        // Don't send a record back to the site from which it came. The sender is 0 if it came from none.
        var sender = SharedRecord.SenderOf(stored.Span);
        if (sender != 0 && sender == _requesterId)
        {
            return;
        }

        // The row's value is stored in the table itself, and is not repeated in its record.
        var record = SharedRecord.Read(stored);
        var row = _rows.Get(table.Name, record.Key.Span, revision);
        Add(SiteChangeKind.Row, table, WithExpiryFromLease(record.WithValue(row?.Value), row, revision));
        // An agreed version was dropped because a concurrent, later one has the same value, which is no conflict. The
        // site may have got the writes in another order, and stored that version as lost.
        foreach (var agreed in AcceptsLostVersionUpdates ? record.Agreed : [])
        {
            AddReplaced(table, record.Key, agreed);
        }
    }

    private void AddLostVersion(Table table, ReadOnlyMemory<byte> stored)
    {
        // The Sender of a lost version is the site from whose table copy it came. If that is a third site, it is sent
        // as CopiedLost, which the requesting site stores even if its row has replaced that version.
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
            AddReplaced(table, lost.Key, lost.Versions.Newest!.Stamp);
        }
    }

    // Adds a change that tells the site to drop the lost version with this stamp.
    private void AddReplaced(Table table, ReadOnlyMemory<byte> key, Stamp stamp)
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

    /// <summary>How far a transaction was sent. The first pass over it sends its writes.</summary>
    /// <param name="Position">Where the previous chunk ended; the default in the first chunk.</param>
    /// <param name="WritesRecords">Whether the first pass has met a change of a row's record.</param>
    /// <param name="DropsLostVersion">Whether the first pass has met the removal of a lost version.</param>
    /// <param name="IsSecondPass">Whether it is being read again, to send those removals.</param>
    private record struct Progress(
        ChangePosition Position,
        bool WritesRecords,
        bool DropsLostVersion,
        bool IsSecondPass
    )
    {
        /// <summary>Whether an earlier chunk has sent a part of the transaction.</summary>
        public readonly bool IsResumed => Position.Revision != 0;

        /// <summary>
        /// Removals of lost versions are sent only if a write caused them, which is known only after the first pass.
        /// Those for age or number come without a write, and each site makes them itself.
        /// </summary>
        public readonly bool NeedsSecondPass => WritesRecords && DropsLostVersion && !IsSecondPass;
    }
}
