using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using RaftCluster.StateMachine.Indexes;

namespace RaftCluster.StateMachine;

public abstract partial record Operation
{
    /// <summary>
    /// Creates an index, unless it exists, or builds a failed one again. Its result says whether the name is new.
    /// </summary>
    /// <param name="Table">The table of the rows.</param>
    /// <param name="Name">The index's name, which has the limits of a table's.</param>
    /// <param name="Columns">The names of its columns. With none, the index is dropped.</param>
    /// <param name="IsUnique">Whether no two rows may have the same values.</param>
    public sealed record DefineIndex(string Table, string Name, ImmutableArray<string> Columns, bool IsUnique)
        : Operation(Table)
    {
        internal override OperationKind Kind => OperationKind.DefineIndex;

        internal override string Label => Columns.IsEmpty ? "drop-index" : "define-index";

        internal override byte Format => EntryFormats.OfIndexes;

        internal override bool Grows => !Columns.IsEmpty;

        /// <summary>No keys are checked, because only administrators may request this, and no row changes.</summary>
        public override TouchedKeys[] Touches() => [];

        internal static DefineIndex Read(scoped ref SpanReader reader)
        {
            var table = reader.ReadTable();
            var name = reader.ReadTable();
            var columns = new string[reader.U8("column count")];
            for (var at = 0; at < columns.Length; at++)
            {
                columns[at] = reader.ReadColumn();
            }

            return new DefineIndex(table, name, [.. columns], reader.Flag("unique"));
        }

        internal override void Write(ByteWriter writer)
        {
            Invariant.Holds(Columns.Length <= TableIndex.MaxColumns, "an index's columns are within their limit");
            writer.WriteTable(Table);
            writer.WriteTable(Name);
            writer.U8((byte)Columns.Length);
            foreach (var column in Columns)
            {
                writer.WriteColumn(column);
            }

            writer.Flag(IsUnique);
        }

        internal override OperationResult? Evaluate(in OperationContext context)
        {
            var rows = context.Rows;
            var indexes = TableIndex.Of(rows, Table);
            var existing = indexes.FirstOrDefault(index => index.Name == Name);
            if (Columns.IsEmpty)
            {
                if (existing is not null)
                {
                    TableIndex.Store(rows, Table, indexes.Remove(existing));
                }

                return new OperationResult.Deleted(Existed: existing is not null);
            }

            if (existing is { State: not IndexState.Failed })
            {
                return existing.IsDefinedAs(Columns, IsUnique)
                    ? new OperationResult.Merged(Changed: false)
                    : context.Fail(
                        FailureKind.IndexConflict,
                        $"the index '{Name}' exists with another definition: drop it first, or choose another name"
                    );
            }

            var error =
                existing is null && indexes.Length >= TableIndex.MaxPerTable
                    ? $"a table may have {TableIndex.MaxPerTable} indexes"
                    : Create(rows);
            return error is null
                ? new OperationResult.Merged(Changed: existing is null)
                : context.Fail(FailureKind.IndexConflict, error);
        }

        private protected override string Details() =>
            $"{BytesText.Format(Table)} {BytesText.Format(Name)} of {Columns.Length} columns";

        private protected override void WriteDetails(Utf8JsonWriter json)
        {
            json.WriteString("table", Table);
            json.WriteString("index", Name);
            json.WriteNumber("columns", Columns.Length);
            json.WriteBoolean("unique", IsUnique);
        }

        private string? Create(Overlay rows)
        {
            if (rows.Find(SystemTables.Tables, Encoding.UTF8.GetBytes(Table)) is not { Value: var definition })
            {
                return "the table was dropped";
            }

            var columnError = IndexRules.FindColumns(definition, Columns, out var columns);
            if ((IndexRules.CheckTable(definition, IsUnique) ?? columnError) is { } error)
            {
                return error;
            }

            // A table that one step covers needs no wait for the leader's builder.
            var index = new TableIndex(rows.Revision, Name, columns, IsUnique);
            if (rows.StoredSizeOf(Table) is { Rows: <= StepIndex.MaxKeys, Bytes: <= StepIndex.MaxBytes } size)
            {
                var all = rows.Scan(Table, KeyRange.All, withValues: false).Take((int)size.Rows);
                index = new StepIndex(
                    Table,
                    index.Id,
                    StaleAt: 0,
                    [.. all.Select(static row => row.Key)],
                    IsLast: true
                ).Build(rows, index);
            }

            index.Store(rows, Table);
            return null;
        }
    }
}
