using System.Text;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.StateMachine;

/// <content>Transactions that come from other sites, and the end of a table's sharing.</content>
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
        var conditionsOutcome = TransactionEvaluation.Run(
            transaction with
            {
                Then = [],
                Else = [],
            },
            overlay,
            _guards,
            fences: [],
            _shared
        );
        if (conditionsOutcome is not Outcome.Transacted { Succeeded: true })
        {
            return conditionsOutcome;
        }

        // 2. Merge the changes. A Commit marker ends one of the sender's transactions. That transaction is written only
        // when the next one begins, so that the last one can share its revision with step 3. "Stamped" means that the
        // changes already have the sender's version stamps, and get no local ones.
        _rows.Begin(isLast: false);
        var before = position.Revision;
        var hasTransactionEnded = false;
        foreach (var change in JoinChunks(overlay, merge).SelectMany(SiteChange.ReadAll))
        {
            if (change.Kind == SiteChangeKind.Commit)
            {
                hasTransactionEnded = true;
                continue;
            }

#if CHAOS
            hasTransactionEnded |= Mutant.Is(SiteMutants.SplitTransaction);
#endif
            if (hasTransactionEnded)
            {
                Commit(ref position, overlay, isStamped: true);
                overlay = new Overlay(_rows, position);
                hasTransactionEnded = false;
            }

            Merge(overlay, change, merge.Sender);
        }

        if (_shared.HasHomes)
        {
            // With homes, a client whose write was forwarded to its home site receives the revision that stores the
            // link's position (step 3). If that revision also had the last merged rows, it would be their ETag, and so
            // look like that of another client's write. So those rows get a revision of their own.
            Commit(ref position, overlay, isStamped: true);
            overlay = new Overlay(_rows, position);
        }

        // 3. Run the operations after the first (which is the merge). They store the link's position.
        var remaining =
            TransactionEvaluation.Run(Transaction.Of(transaction.Then.AsSpan()[1..]), overlay, _guards, [], _shared)
            as Outcome.Transacted;
        Commit(ref position, overlay, isStamped: true);
        return new Outcome.Transacted(
            position.Revision,
            Succeeded: true,
            [new OperationResult.Merged(Changed: position.Revision > before), .. remaining?.Results ?? []]
        );
    }

    // Applies one change of another site: a row, or news about a lost version (one that lost a conflict and is kept for
    // inspection) or about tombstones. Such news is ignored for a table that is not shared here.
    private void Merge(Overlay overlay, in SiteChange change, ulong sender)
    {
        var record = SharedRecord.Read(change.Record);
        switch (change.Kind, _shared.Find(change.Table))
        {
            case (SiteChangeKind.Row, _):
                _ = RowMerge.Run(overlay, change.Table, record, _shared, sender);
                break;
            case (SiteChangeKind.Lost, { } table):
                // A lost version in the sender's copy of a table.
                new RowLosses(overlay, _shared, table, record.Key).Store(
                    record.Versions.Newest!,
                    ConflictRecord.WinnersOf(record),
                    copiedFrom: sender
                );
                break;
            case (SiteChangeKind.CopiedLost, { } table):
                // One that the sender itself got in a copy from a third site. No source is recorded. Otherwise the
                // sites could pass a dropped version around forever.
                new RowLosses(overlay, _shared, table, record.Key).Store(
                    record.Versions.Newest!,
                    ConflictRecord.WinnersOf(record)
                );
                break;
            case (SiteChangeKind.JustLost, { } table):
                // One that has just lost at the sender. It is skipped if the local row has replaced it already.
                new RowLosses(overlay, _shared, table, record.Key).StoreFromRemote(record, sender);
                break;
            case (SiteChangeKind.Replaced, { } table):
                // A version that was stored as lost, but that a later write had replaced anyway.
                new RowLosses(overlay, _shared, table, record.Key).Drop(record.Versions.Newest!.Stamp);
                break;
            case (SiteChangeKind.Forgotten, { } table):
                // The version vector that covers the tombstones which the sender has forgotten.
                table.Forget(overlay, record.Versions.Seen);
                break;
            case (SiteChangeKind.Forget, { } table):
                // This cluster's own leader removes a tombstone that all sites have.
                new RowMerge(overlay, _shared, table, record.Key).ForgetTombstone(record.Versions);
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
    /// Stops sharing a table whose new definition names no sites. Conflicting versions of its rows stay readable as
    /// lost versions.
    /// </summary>
    /// <returns>
    /// The table's version records, which must be removed because they would mislead if the table is shared again; null
    /// if there are none.
    /// </returns>
    private RangeRemoval? EndSharing(in AppliedPosition position, Overlay overlay)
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

        // Resolve each conflict: its first version stays as the row, and the others become lost versions.
        var keys = KeyRange.Prefix(SharedRows.RecordKeyOf(table, []));
        foreach (var conflict in overlay.Scan(SystemTables.Conflicts, keys, withValues: false).ToList())
        {
            if (
                overlay.Find(SystemTables.Versions, conflict.Key.Span) is { } stored
                && SharedRecord.Read(stored.Value) is var record
            )
            {
                overlay.Delete(SystemTables.Conflicts, conflict.Key.Span);
                foreach (var version in record.Versions.Versions.Skip(1))
                {
                    _ = SharedRows.TryStoreLost(overlay, table, record.Key, version);
                }
            }
        }

        var size = _rows.SizeOf(SystemTables.Versions, keys, known: default, position.Revision);
        return size.Rows > 0 ? new RangeRemoval(Encoding.UTF8.GetBytes(SystemTables.Versions), keys, size) : null;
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
