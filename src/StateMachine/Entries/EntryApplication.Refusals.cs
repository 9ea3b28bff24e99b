using System.Text;
using RaftCluster.StateMachine.Indexes;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.StateMachine;

// EntryApplication applies log entries to the rows. This part has the checks that can reject a transaction once all of
// its changes are known. The Overlay has those changes, and the store (_rows) does not have them yet. _quotas has the
// size limits of tables, and _shared the tables that are shared with other sites.
internal sealed partial class EntryApplication
{
    // Returns a failure if the changes break the rules of a shared table, a unique index or a quota; otherwise null.
    // Such a failure is not that of any single operation, so it has -1 as the operation's index.
    private Outcome.Failed? FindRejection(in AppliedPosition position, Overlay overlay)
    {
        if (_shared.Any && LocalWrites.Reject(overlay, _shared) is var (kind, reason))
        {
            return new Outcome.Failed(position.Revision, kind, Operation: -1, reason);
        }

        if (_rules.ChecksProxyLeases && ExpiryLeases.RejectProxyUse(overlay, _shared) is { } why)
        {
            return new Outcome.Failed(position.Revision, FailureKind.LeaseAbsent, Operation: -1, why);
        }

        return FindViolation(position, overlay) ?? CheckQuotas(position, overlay);
    }

    // Returns a failure if two rows would have the same values in a unique index; otherwise null.
    private Outcome.Failed? FindViolation(in AppliedPosition position, Overlay overlay) =>
        _indexed.Any && UniqueCheck.Of(overlay, _indexed) is var (index, _)
            ? new Outcome.Failed(position.Revision, FailureKind.UniqueViolation, Operation: -1, index.Name)
            : null;

    // An entry that names no mismatches stores this text for all of them, and all replicas must store the same bytes.
    private Outcome InFormatOfEntry(Outcome outcome) =>
        outcome is Outcome.Failed { Kind: FailureKind.PathMismatch } failed
        && (!_rules.NamesMismatches || failed.Mismatch is null)
            ? failed with
            {
                Kind = FailureKind.NotAnObject,
                Detail =
                    "a path of the patch does not match the row: a name needs an object, and an index an existing "
                    + "array element; a name in checkCase must not be stored in another letter case; "
                    + "with requireParent, no parent may be missing or null",
                Mismatch = null,
            }
            : outcome;

    // Adds to the violation of a unique index the last operation that wrote the offending row.
    private Outcome.Failed NameViolation(Outcome.Failed failed, Overlay overlay, Transaction transaction, bool inElse)
    {
        if (failed.Kind != FailureKind.UniqueViolation || !_rules.NamesViolations)
        {
            return failed;
        }

        var row = UniqueCheck.Of(overlay, _indexed)!.Value.Row;
        var table = Names.Of(row.Table);
        List<Operation> branch = [.. inElse ? transaction.Else : transaction.Then];
        var at = branch.FindLastIndex(operation => operation.Touches().Any(WritesRow));

        // A put has no key if the cluster generates it.
        at =
            at >= 0 ? at : branch.FindIndex(each => each is Operation.Put { Key.IsEmpty: true } && each.Table == table);
        return failed with { Operation = at, InElse = inElse };

        bool WritesRow(TouchedKeys keys) =>
            keys is { Writes: true, End: null } && keys.Table == table && keys.Start.Span.SequenceEqual(row.Key);
    }

    /// <summary>
    /// Returns a failure if the transaction's changes would exceed a table's quota; otherwise null. A table without a
    /// leader has a quota too, which rejects every insert through the log.
    /// </summary>
    private Outcome.Failed? CheckQuotas(in AppliedPosition position, Overlay overlay)
    {
        if (!_quotas.Any)
        {
            return null;
        }

        var sizeChanges = new SortedDictionary<string, TableSize>(StringComparer.Ordinal);
        foreach (var row in overlay.Changes)
        {
            var table = Encoding.UTF8.GetString(row.Id.Table);
            if (_quotas.Find(table) is null)
            {
                continue;
            }

            // The table loses the row as it is stored, if any, and gains the row as it was written, unless deleted.
            var removed = _rows.Find(row.Id.Table, row.Id.Key).Exists
                ? new TableSize(-1, -row.Id.Key.Length - _rows.FoundValue.Length)
                : default;
            var added = row.Metadata.Exists ? new TableSize(1, row.Id.Key.Length + row.Value.Length) : default;
            sizeChanges[table] = sizeChanges.GetValueOrDefault(table) + removed + added;
        }

        foreach (var cleared in overlay.Cleared)
        {
            var table = Names.Of(cleared.Table);
            if (sizeChanges.TryGetValue(table, out var ofRows))
            {
                sizeChanges[table] = ofRows - cleared.Size;
            }
        }

        foreach (var (table, change) in sizeChanges)
        {
            var quota = _quotas.Find(table)!.Value;
            if (quota.FindViolation(table, _rows.SizeOf(Encoding.UTF8.GetBytes(table)), change) is { } reason)
            {
                // For the table kv, remember the change: etcd's API reports NOSPACE for as long as it would not fit.
                Notes.RecordRejection(_rows, table, change);
                return new Outcome.Failed(position.Revision, quota.Failure, Operation: -1, reason);
            }
        }

        return null;
    }
}
