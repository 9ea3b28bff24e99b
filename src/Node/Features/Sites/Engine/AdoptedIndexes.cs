using System.Collections.Immutable;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Indexes;
using RaftCluster.StateMachine.Json;

namespace RaftCluster.Node.Features.Sites;

/// <summary>Adapts this site's indexes when another site drops or changes their columns.</summary>
internal static class AdoptedIndexes
{
    /// <summary>The operations that follow the new definition.</summary>
    public static Operation[] Adapt(LocalSite local, Table? known, TableDefinition after, CancellationToken stop)
    {
        if (known is null)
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
    /// The operations that build the indexes again whose columns get another value for older rows. That happens when
    /// two sites have added a column with different defaults.
    /// </summary>
    public static List<Operation> FindOutdated(LocalSite local, Table? known, TableDefinition after)
    {
        if (known is null || after.Sharing.Changes is null)
        {
            return [];
        }

        using var rows = local.Store.Read();
        return
        [
            .. from index in TableIndex.Of(rows, known.Name, rows.Position.Revision)
            let names = index.Columns.Select(static column => column.Name).ToImmutableArray()
            where index.State != IndexState.Failed && names.Any(ShowsOtherValue)
            where IndexRules.FindColumns(DefinitionWriter.Stored(after), names, out _) is null
            select new Operation.DefineIndex(known.Name, index.Name, names, IsUnique: false),
        ];

        bool ShowsOtherValue(string name) =>
            !(known.Definition.Find(name)?.ValueInOlderRows).AsSpan().SequenceEqual(after.Find(name)?.ValueInOlderRows);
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
