using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using RaftCluster.StateMachine.Indexes;

namespace RaftCluster.StateMachine;

public abstract partial record Operation
{
    /// <summary>
    /// Creates or drops a secondary index. Repeating a definition changes nothing, unless the index's build has failed:
    /// then it starts again. The result of a drop is <c>Deleted</c>. That of a definition reuses <c>Merged</c>, which
    /// here says whether the name is new.
    /// </summary>
    /// <param name="Name">The index's name, which has the limits of a table's.</param>
    /// <param name="Columns">The names of its columns. With none, the index is dropped.</param>
    /// <param name="IsUnique">Whether no two rows may have the same values.</param>
    public sealed record DefineIndex(string Table, string Name, ImmutableArray<string> Columns, bool IsUnique)
        : Operation(Table)
    {
        internal override OperationKind Kind => OperationKind.DefineIndex;

        internal override string Label => Columns.IsEmpty ? "drop-index" : "define-index";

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
            Expect.That(Columns.Length <= TableIndex.MaxColumns, "an index's columns must be within their limit");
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
                return Drop(rows, indexes, existing);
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

            var isNewName = existing is null;
            if (isNewName && indexes.Length >= TableIndex.MaxPerTable)
            {
                return context.Fail(FailureKind.IndexConflict, $"a table may have {TableIndex.MaxPerTable} indexes");
            }

            return Create(rows) is { } error
                ? context.Fail(FailureKind.IndexConflict, error)
                : new OperationResult.Merged(Changed: isNewName);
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

        private OperationResult.Deleted Drop(Overlay rows, ImmutableArray<TableIndex> indexes, TableIndex? existing)
        {
            if (existing is not null)
            {
                TableIndex.Store(rows, Table, indexes.Remove(existing));
            }

            return new OperationResult.Deleted(Existed: existing is not null);
        }

        /// <summary>Stores the new index. Returns why the table or the columns allow none; null on success.</summary>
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

            // The leader builds an index in the background, in steps (StepIndex). For a table that is small enough for
            // a single step, run that step right now, so that the index is ready at once.
            var index = new TableIndex(Id: rows.Revision, Name, columns, IsUnique);
            if (rows.StoredSizeOf(Table) is { Rows: <= StepIndex.MaxKeys, Bytes: <= StepIndex.MaxBytes } size)
            {
                var all = rows.Scan(Table, KeyRange.All, withValues: false).Take((int)size.Rows);
                ImmutableArray<ReadOnlyMemory<byte>> keys = [.. all.Select(static row => row.Key)];
                var onlyStep = new StepIndex(Table, index.Id, StaleAt: 0, keys, IsLast: true);
                index = onlyStep.Build(rows, index);
            }

            index.Store(rows, Table);
            return null;
        }
    }
}
