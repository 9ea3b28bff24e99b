using System.Text;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.StateMachine;

// EntryApplication applies log entries to the rows. This part applies the transactions of other sites, and ends the
// sharing of a table. An Overlay buffers changes to the store (_rows), and Commit writes them as one revision. _shared
// knows the shared tables. Each shared row has a record with its versions in $versions. Its open conflict, and its
// versions that have lost a conflict, are in $conflicts.
internal sealed partial class EntryApplication
{
    /// <summary>
    /// Applies the transactions of another site, each in its own revision, and then the operations that follow the
    /// merge. Quotas and guards are not checked, because the other site has already acknowledged these writes.
    /// </summary>
    private Outcome MergeChanges(ref AppliedPosition position, Transaction transaction, Operation.MergeChanges merge)
    {
        // 1. Check the transaction's conditions alone.
        var overlay = new Overlay(_rows, position);
        var onlyConditions = transaction with { Then = [], Else = [] };
        var conditionsOutcome = TransactionEvaluation.Run(onlyConditions, overlay, _guards, fences: [], _shared);
        if (conditionsOutcome is not Outcome.Transacted { Succeeded: true })
        {
            return conditionsOutcome;
        }

        // 2. Merge the changes. With isLast false, each revision is visible to the lookups of those that follow.
        _rows.Begin(isLast: false);
        var revisionBefore = position.Revision;
        overlay = MergeTransactions(ref position, overlay, merge);
        if (_shared.HasHomes)
        {
            // Commit the merged rows (say as revision 7) apart from step 3 (revision 8). The reason: a write may be
            // forwarded to the row's home, the one site that may write it, and its client is then told revision 8. If
            // the rows had 8 too, that client could send If-Match: 8, and overwrite another client's later write that
            // arrived in the same merge.
            overlay = CommitMerged(ref position, overlay);
        }

        // 3. Run the operations after Then[0], the merge. They store how far the link has got in the other site's log.
        // Step 2 may have committed revisions, so the result is a success whatever these operations return.
        var afterMerge = Transaction.Of(transaction.Then.AsSpan()[1..]);
        var outcome =
            TransactionEvaluation.Run(afterMerge, overlay, _guards, fences: [], _shared) as Outcome.Transacted;
        Commit(ref position, overlay, isStamped: true);
        return new Outcome.Transacted(
            position.Revision,
            Succeeded: true,
            [new OperationResult.Merged(Changed: position.Revision > revisionBefore), .. outcome?.Results ?? []]
        );
    }

    /// <summary>Merges the sender's transactions, and commits each of them when the next one begins.</summary>
    /// <returns>The overlay with the last one, which is not committed yet, so that the caller can add to it.</returns>
    private Overlay MergeTransactions(ref AppliedPosition position, Overlay overlay, Operation.MergeChanges merge)
    {
        var hasTransactionEnded = false;
        foreach (var change in JoinChunks(overlay, merge).SelectMany(SiteChange.ReadAll))
        {
            if (change.Kind == SiteChangeKind.Commit)
            {
                hasTransactionEnded = true;
                continue;
            }

            if (change.Kind == SiteChangeKind.Receipt)
            {
                StoreReceipt(position, overlay, change.Record.Span);
                continue;
            }

#if CHAOS
            hasTransactionEnded |= Mutant.Is(SiteMutants.SplitTransaction);
#endif
            if (hasTransactionEnded)
            {
                overlay = CommitMerged(ref position, overlay);
                hasTransactionEnded = false;
            }

            Merge(overlay, change, merge.Sender);
        }

        return overlay;
    }

    /// <summary>Commits changes that keep their sender's stamps, and returns an empty overlay for the next.</summary>
    private Overlay CommitMerged(ref AppliedPosition position, Overlay overlay)
    {
        Commit(ref position, overlay, isStamped: true);
        return new Overlay(_rows, position);
    }

    // Applies one change of another site: a row, or news about a lost version (one that lost a conflict and is kept for
    // inspection) or about tombstones. Such news is ignored for a table that is not shared here.
    private void Merge(Overlay overlay, in SiteChange change, ulong sender)
    {
        var record = SharedRecord.Read(change.Record);
        var table = _shared.Find(change.Table);
        if (change.Kind == SiteChangeKind.Row)
        {
            _ = RowMerge.Run(overlay, change.Table, record, _shared, sender);
            return;
        }

        if (table is null)
        {
            return;
        }

        var losses = new RowLosses(overlay, _shared, table, record.Key);
        switch (change.Kind)
        {
            case SiteChangeKind.Lost:
                // A lost version from the sender's copy of a table, or, under merge rules 1, from its log.
                losses.Store(record.Versions.Newest!, ConflictRecord.WinnersOf(record), copiedFrom: sender);
                break;
            case SiteChangeKind.CopiedLost:
                // The sender itself got this lost version in a copy from a third site. It is stored without copiedFrom,
                // or this site would forward it as CopiedLost too. No site checks that kind, so a version that was
                // dropped could then circulate forever.
                losses.Store(record.Versions.Newest!, ConflictRecord.WinnersOf(record));
                break;
            case SiteChangeKind.JustLost:
                // A version that has just lost at the sender. It is skipped if the local row has replaced it already.
                losses.StoreFromRemote(record, sender);
                break;
            case SiteChangeKind.Replaced:
                // A version that was stored as lost, but that a later write had replaced anyway.
                losses.Drop(record.Versions.Newest!.Stamp);
                break;
            case SiteChangeKind.Forgotten:
                // The version vector that covers the tombstones which the sender has forgotten.
                table.Forget(overlay, _shared, record.Versions.Seen);
                break;
            case SiteChangeKind.Forget:
                // This cluster's own leader removes a tombstone that all sites have.
                new RowMerge(overlay, _shared, table, record.Key).ForgetTombstone(record.Versions);
                break;
            case SiteChangeKind.Fold:
                // This cluster's own leader shortens a row's version vector: the ids (origins) under which sites no
                // longer write move to one vector for the whole table.
                new RowMerge(overlay, _shared, table, record.Key).FoldOrigins(record.Versions.Seen);
                break;
            case SiteChangeKind.Erase:
                // This cluster's own leader erases the values of expired writes that all sites have.
                new RowMerge(overlay, _shared, table, record.Key).EraseExpiredValues(record.Versions.Seen);
                break;
        }
    }

    /// <summary>
    /// Yields the complete changes from the staged chunks and then from the final chunk in the operation. Deletes the
    /// staged chunks.
    /// </summary>
    private IEnumerable<ReadOnlyMemory<byte>> JoinChunks(Overlay overlay, Operation.MergeChanges merge)
    {
        if (merge.Staged.IsEmpty)
        {
            yield return merge.Changes;
            yield break;
        }

        // A transaction that is too long for one entry arrives in chunks, which wait ("are staged") in a system table.
        // Retain the chunks, because the first revision deletes them and later revisions still need them.
        var keys = KeyRange.Prefix(merge.Staged);
        var chunks = overlay.Scan(SystemTables.Staged, keys).Select(chunk => _rows.Retain(chunk.Value)).ToList();
        _ = Operation.DeleteRange.Remove(overlay, SystemTables.Staged, keys);
        var joiner = new ChangeJoiner();
        foreach (var chunk in chunks)
        {
            yield return joiner.Add(chunk.Span, isLast: false);
        }

        yield return joiner.Add(merge.Changes.Span, isLast: true);
    }

    /// <summary>
    /// Stops sharing a table that a local transaction has dropped, or whose new definition names no sites. Commit calls
    /// this before it writes. Conflicting versions of the rows become lost versions.
    /// </summary>
    /// <returns>
    /// The table's version records, which must be removed because they would mislead if the table is shared again; null
    /// if there are none.
    /// </returns>
    private RangeDelete? EndSharing(in AppliedPosition position, Overlay overlay)
    {
        var definition = overlay.Changes.FirstOrDefault(static row => row.Id.Table.AsSpan().SequenceEqual("$tables"u8));
        if (definition is null)
        {
            return null;
        }

        // _shared still has the definition from before this transaction.
        if (_shared.Find(definition.Id.Key) is not { Name: var table })
        {
            return null;
        }

        var isStillShared = SharedTable.Read(table, definition.Value.Span) is not null;
        if (isStillShared)
        {
            return null;
        }

        var keys = KeyRange.Prefix(SharedRows.RecordKeyOf(table, []));
        ResolveOpenConflicts(overlay, table, keys);
        var size = _rows.SizeOf(SystemTables.Versions, keys, known: default, position.Revision);
        return size.Rows > 0 ? new RangeDelete(Encoding.UTF8.GetBytes(SystemTables.Versions), keys, size) : null;
    }

    /// <summary>Keeps the newest version of each row that has several, and stores the others as lost.</summary>
    private static void ResolveOpenConflicts(Overlay overlay, string table, KeyRange recordKeys)
    {
        foreach (var conflict in overlay.Scan(SystemTables.Conflicts, recordKeys, withValues: false).ToList())
        {
            // An open conflict has the key of its row's record. A lost version has a longer key, and is skipped.
            if (overlay.Find(SystemTables.Versions, conflict.Key.Span) is not { } stored)
            {
                continue;
            }

            var record = SharedRecord.Read(stored.Value);
            overlay.Delete(SystemTables.Conflicts, conflict.Key.Span);
            foreach (var version in record.Versions.Versions.Skip(1))
            {
                _ = SharedRows.TryStoreLost(overlay, table, record.Key, version);
            }
        }
    }

    /// <summary>
    /// Removes the lost versions of a dropped table, so that a later table with the same name does not show them.
    /// </summary>
    private void DropLostVersions(Overlay overlay, string table)
    {
        if (
            _shared.Conflicts.Lost.ContainsKey(table)
            && !overlay.GetMetadata(SystemTables.Tables, Encoding.UTF8.GetBytes(table)).Exists
        )
        {
            _ = Operation.DeleteRange.Remove(overlay, SystemTables.Conflicts, SharedRows.KeysOf(table));
        }
    }
}
