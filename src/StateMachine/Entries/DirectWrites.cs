using RaftCluster.StateMachine.Indexes;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.StateMachine;

/// <summary>
/// The fast path for most writes: applies a command straight from the entry's bytes to the rows, without an overlay or
/// a copy of the value. It never rejects a command. If a lease, a quota, an index, another site or a system table
/// could affect the result, the command runs as an <see cref="Operation"/> instead.
/// </summary>
internal sealed class DirectWrites(
    IRowChanges rows,
    ChangeList changes,
    Quotas quotas,
    SharedTables shared,
    IndexedTables indexed
)
{
    /// <summary>
    /// Whether a command can use the fast path. The caller must just have looked up the command's row, whose metadata
    /// is <paramref name="current"/>. That lookup selects the row that <see cref="Apply"/> writes or removes.
    /// </summary>
    public bool CanApply(in TransactionView command, in RowMetadata current) =>
        current.Lease == 0
        && !SystemTables.IsSystem(command.Table)
        && !shared.Has(command.Table)
        && !indexed.Has(command.Table)
        && command.Kind switch
        {
            CommandKind.Put => !quotas.Any || quotas.Fits(rows, current, command),
            CommandKind.DeleteRange => !rows.HasLeases || !HasLeasedRows(command),
            _ => true,
        };

    /// <summary>Applies a command that <see cref="CanApply"/> has accepted.</summary>
    /// <returns>The version that it wrote, or the number of rows that it removed; 0 if nothing changed.</returns>
    public long Apply(in TransactionView command, in RowMetadata current, long revision)
    {
        switch (command.Kind)
        {
            case CommandKind.Put:
                var after = current.AfterWrite(revision);
                rows.Write(after, command.ContentType, command.Value);
                changes.AddWrite(current, command.Table, command.Key, command.ContentType, command.Value, lease: 0);
                return after.Version;
            case CommandKind.Delete when current.Exists:
                rows.Remove(revision);
                changes.AddDelete(current, command.Table, command.Key);
                return 1;
            case CommandKind.Delete:
                return 0;
            // The only other kind is DeleteRange.
            default:
                return rows.RemoveRange(command.Table, command.Start, command.End, revision, changes);
        }
    }

    private bool HasLeasedRows(in TransactionView range)
    {
        using var iterator = rows.Scan(range.Table, range.Start, range.End, descending: false);
        while (iterator.Next())
        {
            if (iterator.Metadata.Lease > 0)
            {
                return true;
            }
        }

        return false;
    }
}
