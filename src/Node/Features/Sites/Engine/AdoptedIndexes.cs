using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Indexes;
using RaftCluster.StateMachine.Json;

namespace RaftCluster.Node.Features.Sites;

/// <summary>Adapts this site's indexes when another site drops their columns, or makes them nullable.</summary>
internal static class AdoptedIndexes
{
    /// <summary>The operations that follow the new definition.</summary>
    public static Operation[] Adapt(LocalSite local, Table? known, TableDefinition after, CancellationToken stop)
    {
        if (known is null || !Writable.At(local.Consensus.StateVersion).EnsuredTables)
        {
            return [];
        }

        using var rows = local.Store.Read();
        var drops =
            from index in TableIndex.Of(rows, known.Name, rows.Position.Revision)
            where index.Columns.Any(column => after.Find(column.Name) is null)
            select new Operation.DefineIndex(known.Name, index.Name, Columns: [], IsUnique: false);
        return [.. drops, .. Widen(rows, known, after, stop)];
    }

    /// <summary>
    /// A hidden null would make an entry wrong, so if the rows have one, or a former column may still send one, the
    /// indexes are left to fail.
    /// </summary>
    private static Operation[] Widen(IRowReader rows, Table known, TableDefinition after, CancellationToken stop)
    {
        List<Column> widened =
        [
            .. from index in TableIndex.Of(rows, known.Name, rows.Position.Revision)
            from indexed in index.Columns
            let column = after.Find(indexed.Name)
            where index.State != IndexState.Failed && !indexed.ShowsNull && column is { Nullable: true }
            select column,
        ];
        var canWiden =
            widened.Count > 0
            && !widened.Exists(column =>
                known.Definition.FindFormer(column.Name)?.Values.HasFlag(ValueKinds.Nulls) == true
            )
            && !rows.Range(known.Name, KeyRange.All, rows.Position.Revision).Any(HasNull);
        return canWiden ? [new Operation.WidenIndexes(known.Name)] : [];

        bool HasNull(Row row)
        {
            stop.ThrowIfCancellationRequested();
            return widened.Exists(column =>
                row.Value.Span[RowFilter.Find(row.Value.Span, column.Utf8Name)] is [(byte)'n', ..]
            );
        }
    }
}
