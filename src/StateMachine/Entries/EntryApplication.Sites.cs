using System.Text;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.StateMachine;

/// <content>Transactions that come from other sites, and the end of a table's sharing.</content>
internal sealed partial class EntryApplication
{
    /// <summary>
    /// Applies the transactions of another site, each in a revision of its own. The operations behind the merge come last.
    /// No quota and no guard refuses any of it: the other site has acknowledged it.
    /// </summary>
    private Outcome MergeChanges(ref AppliedPosition position, Transaction transaction, Operation.MergeChanges merge)
    {
        var overlay = new Overlay(_rows, position);
        var admission = TransactionEvaluation.Run(transaction with { Then = [], Else = [] }, overlay, _guards, [], _shared);
        if (admission is not Outcome.Transacted { Succeeded: true })
        {
            return admission;
        }

        _rows.Begin(isLast: false);
        var (before, isWhole) = (position.Revision, false);
        foreach (var change in Gather(overlay, merge).SelectMany(SiteChange.ReadAll))
        {
            if (change.Kind == SiteChangeKind.Commit)
            {
                isWhole = true;
                continue;
            }

#if CHAOS
            isWhole |= Mutant.Is(SiteMutants.SplitTransaction);
#endif
            if (isWhole)
            {
                Commit(ref position, overlay, isStamped: true);
                (overlay, isWhole) = (new Overlay(_rows, position), false);
            }

            Merge(overlay, change, merge.Sender);
        }

        if (_shared.HasHomes)
        {
            // Clients whose writes went to a home are told the position's revision. It must not pass for the tag of somebody else's write.
            Commit(ref position, overlay, isStamped: true);
            overlay = new Overlay(_rows, position);
        }

        var rest = TransactionEvaluation.Run(Transaction.Of(transaction.Then.AsSpan()[1..]), overlay, _guards, [], _shared) as Outcome.Transacted;
        Commit(ref position, overlay, isStamped: true);
        return new Outcome.Transacted(position.Revision, true, [new OperationResult.Merged(position.Revision > before), .. rest?.Results ?? []]);
    }

    private void Merge(Overlay overlay, in SiteChange change, ulong sender)
    {
        var record = SharedRecord.Read(change.Record);
        switch (change.Kind, _shared.Find(change.Table))
        {
            case (SiteChangeKind.Row, _):
                _ = RowMerge.Run(overlay, change.Table, record, _shared, sender);
                break;
            case (SiteChangeKind.Lost, { } table):
                new RowLosses(overlay, _shared, table, record.Key).Keep(
                    record.Versions.Newest!, ConflictRecord.WinnersOf(record), copiedFrom: sender);
                break;
            case (SiteChangeKind.CopiedLost, { } table):
                // It notes no source, or the sites could hand a dropped version round for ever.
                new RowLosses(overlay, _shared, table, record.Key).Keep(
                    record.Versions.Newest!, ConflictRecord.WinnersOf(record));
                break;
            case (SiteChangeKind.JustLost, { } table):
                new RowLosses(overlay, _shared, table, record.Key).Follow(record, sender);
                break;
            case (SiteChangeKind.Replaced, { } table):
                new RowLosses(overlay, _shared, table, record.Key).Drop(record.Versions.Newest!.Stamp);
                break;
            case (SiteChangeKind.Forgotten, { } table):
                table.Forget(overlay, record.Versions.Seen);
                break;
            case (SiteChangeKind.Forget, { } table):
                new RowMerge(overlay, _shared, table, record.Key).Forget(record.Versions);
                break;
        }
    }

    /// <summary>Yields the whole changes of the staged parts, which it removes, and then of the list's end.</summary>
    private IEnumerable<ReadOnlyMemory<byte>> Gather(Overlay overlay, Operation.MergeChanges merge)
    {
        if (merge.Staged.IsEmpty)
        {
            yield return merge.Changes;
            yield break;
        }

        // The first revision removes the parts, and later ones still need them.
        var keys = KeyRange.Prefix(merge.Staged);
        var parts = overlay.Walk(SystemTables.Staged, keys).Select(part => _rows.Hold(part.Value)).ToList();
        _ = Operation.DeleteRange.Remove(overlay, SystemTables.Staged, keys);
        var joiner = new ChangeJoiner();
        foreach (var part in parts)
        {
            yield return joiner.Add(part.Span, isLast: false);
        }

        yield return joiner.Add(merge.Changes.Span, isLast: true);
    }

    /// <summary>
    /// Ends the sharing of a table whose new definition names no sites. Versions that stood beside its rows stay readable as lost ones.
    /// </summary>
    /// <returns>The table's records, which would mislead a later sharing; null when none are to go.</returns>
    private Cleared? EndSharing(in AppliedPosition position, Overlay overlay)
    {
        if (overlay.Changes.FirstOrDefault(static row => row.Id.Table.AsSpan().SequenceEqual("$tables"u8)) is not { } defined
            || _shared.Find(defined.Id.Key) is not { Name: var table }
            || SharedTable.Read(table, defined.Value.Span) is not null)
        {
            return null;
        }

        var keys = KeyRange.Prefix(SharedRows.KeyOf(table, []));
        foreach (var open in overlay.Walk(SystemTables.Conflicts, keys, withValues: false).ToList())
        {
            if (overlay.Find(SystemTables.Versions, open.Key.Span) is { } stored && SharedRecord.Read(stored.Value) is var record)
            {
                overlay.Delete(SystemTables.Conflicts, open.Key.Span);
                foreach (var version in record.Versions.Versions.Skip(1))
                {
                    _ = SharedRows.KeepLost(overlay, table, record.Key, version);
                }
            }
        }

        var size = _rows.SizeOf(SystemTables.Versions, keys, default, position.Revision);
        return size.Rows > 0 ? new Cleared(Encoding.UTF8.GetBytes(SystemTables.Versions), keys, size) : null;
    }

    /// <summary>Removes the lost versions of a table that is dropped: a later table of its name must not show them.</summary>
    private void DropLostVersions(Overlay overlay, string table)
    {
        if (_shared.Conflicts.Lost.ContainsKey(table) && !overlay.Look(SystemTables.Tables, Encoding.UTF8.GetBytes(table)).Exists)
        {
            _ = Operation.DeleteRange.Remove(overlay, SystemTables.Conflicts, SharedRows.KeysOf(table));
        }
    }
}
