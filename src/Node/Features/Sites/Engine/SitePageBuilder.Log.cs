using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Features.Sites;

/// <content>
/// The part of the page builder that reads a page (the response to a site that pulls changes) from the change log,
/// transaction by transaction. The requesting site ("the site") gets every transaction on the tables that both share,
/// in this cluster's order, including those that came from third sites. So each transaction arrives after everything
/// that its writer had seen, whichever link delivers it first.
/// <para>
/// <c>_rows</c> is the read view, <c>Head</c> the page's head as of that view, and <c>_changes</c> the buffer of the
/// page's changes. <c>ExpandedLength</c> is that buffer's length with whole rows in place of deltas. The methods
/// <c>AddIfSharedWrite</c> and <c>AddIfDropsLostVersion</c> append the iterator's current change to the buffer, if the
/// site needs it.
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

    /// <summary>Whether a shared row, a definition or this site's identity changed, even if unsent.</summary>
    private bool _hasSharedChange;

    /// <summary>
    /// Whether <see cref="ReadLog"/> met a change of a definition, a failover or a revocation, which the head reports.
    /// </summary>
    public bool SawDefinitionChange { get; private set; }

    /// <summary>
    /// Whether the page's last transaction was too long for one chunk, and continues in <see cref="ReadRest"/>.
    /// </summary>
    public bool HasMoreChunks => _resumeAt is not null;

    /// <summary>Records that are read but left out count too, so that the site gets its page in time.</summary>
    private bool IsLogPageFull =>
        _changeCount >= MaxChanges || ExpandedLength >= MaxBytes || _bytesRead >= MaxReadBytes;

    /// <summary>Reads transactions from a revision on. The last one may continue in <see cref="ReadRest"/>.</summary>
    public SitePage ReadLog(long from)
    {
        // Before and Last give the positions of the transaction before the page, and of its last one. If Before
        // differs from the previous page's Last, the requesting site knows that this site was rolled back.
        // A revision that a restore has skipped is in the restore's timeline, so it differs from the lost one.
        var gap = _rows.Gaps.FindStart(from);
        var before = gap is { } lost
            ? new LinkPosition(from - 1, lost.Time, _rows.Timelines.At(from - 1).Timeline)
            : LinkPosition.Of(_rows, from - 1);
        var isCompacted = from < _rows.OldestRevision || gap is not null;
        var isNothingNew = from > Head.Revision;
        if (isCompacted || isNothingNew)
        {
            // Compacted tells the site to copy the tables again.
            var nextToRequest = isNothingNew ? from : PageHead.Compacted;
            return new SitePage(Head with { Next = nextToRequest, Before = before, Last = before }, Changes: default);
        }

        var next = from;
        var last = before;
        var firstTime = (long?)null;
        using var iterator = _rows.Changes(new ChangePosition(from));
        // Removals of rows are not sent, so a range that was removed at once need not be expanded into its rows.
        iterator.ShowsRanges = true;
        while (!IsLogPageFull && next - from < MaxScanned && iterator.NextTransaction())
        {
            Expect.That(iterator.Revision >= next, "a page has its transactions once, and in the order of the log");
            // An interrupted transaction has filled the page, so it is always the last one.
            _resumeAt = AddTransaction(iterator, progress: default);
            next = iterator.Revision + 1;
            last = LinkPosition.Of(_rows, iterator);
            firstTime ??= _changeCount > 0 ? iterator.Time : null;
        }

        var head = Head with { Next = next, Moved = _hasOtherThanPositions, Before = before, Last = last };

        // A session at the site may wait for this page if it has a shared change, or may have one in a later chunk.
        var isAwaited = _hasSharedChange || HasMoreChunks;
        return PageOf(head with { IsAwaited = isAwaited, FirstTime = firstTime });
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
            // Each chunk starts with an empty buffer, in which deltas have saved nothing yet.
            _changes.ResetWrittenCount();
            _savedBytes = 0;
            using (_rows = store.Read())
            {
                if (from.Position.Revision < _rows.OldestRevision)
                {
                    throw new IOException($"the history of revision {from.Position.Revision} was compacted");
                }

                using var iterator = _rows.Changes(from.Position);
                iterator.ShowsRanges = true;
                Expect.That(iterator.NextTransaction(), "a revision that was read stays");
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
            else if (progress.NeedsSecondPass)
            {
                iterator.Rewind();
                progress.IsSecondPass = true;
            }
            else
            {
                // Commit marks the transaction's end. One that had nothing for the site is left out completely.
                if (progress.IsResumed || _changes.WrittenCount > lengthBefore)
                {
                    AddReceipt(iterator, withResults: !progress.WritesOtherTables);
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

    /// <summary>Sends the current change if this pass is for it. The first pass also notes what it has met.</summary>
    private void VisitChange(IChangeIterator iterator, ref Progress progress)
    {
        if (progress.IsSecondPass)
        {
            AddIfDropsLostVersion(iterator);
            return;
        }

        // $sites has the links' positions, $tables the definitions, and $versions the records of shared rows.
        _hasOtherThanPositions |= !iterator.Table.SequenceEqual("$sites"u8);
        SawDefinitionChange |=
            iterator.Table.SequenceEqual("$tables"u8)
            || iterator.Table.SequenceEqual("$revoked"u8)
            || (iterator.Table.SequenceEqual("$sites"u8) && iterator.Key.SequenceEqual(SharedRows.FailoversKey));
        _hasSharedChange |= SiteRevisions.IsShared(iterator.Table, iterator.Key);
        progress.WritesRecords |= iterator.Table.SequenceEqual("$versions"u8);
        progress.WritesOtherTables |= IsOtherTable(iterator.Table);
        progress.DropsLostVersion |= DropsLostVersion(iterator);
        AddIfSharedWrite(iterator);
    }

    /// <summary>How far <see cref="AddTransaction"/> has got with a transaction.</summary>
    /// <param name="Position">Where the previous chunk ended; the default in the first chunk.</param>
    /// <param name="WritesRecords">Whether the first pass has met a change of a row's record.</param>
    /// <param name="WritesOtherTables">Whether it has met a row that is not shared with the site.</param>
    /// <param name="DropsLostVersion">Whether the first pass has met a change that drops a lost version.</param>
    /// <param name="IsSecondPass">Whether it is being read again, to send those drops.</param>
    private record struct Progress(
        ChangePosition Position,
        bool WritesRecords,
        bool WritesOtherTables,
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
