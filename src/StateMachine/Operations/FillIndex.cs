using System.Collections.Immutable;
using System.Text.Json;
using RaftCluster.StateMachine.Indexes;

namespace RaftCluster.StateMachine;

public abstract partial record Operation
{
    /// <summary>
    /// One step of a build for which the leader has sorted the entries. It adds those that their rows still have. The
    /// store gets them in its own order, so an entry costs the same in an index of any size.
    /// </summary>
    /// <param name="ReadAt">A revision at which each of the rows had its entry.</param>
    public sealed record FillIndex(
        string Table,
        long Index,
        long ReadAt,
        ImmutableArray<IndexEntry> Entries,
        bool IsLast
    ) : Operation(Table)
    {
        internal override OperationKind Kind => OperationKind.FillIndex;

        internal override string Label => "fill-index";

        internal override bool Grows => true;

        /// <summary>No keys are checked, because no row changes.</summary>
        public override TouchedKeys[] Touches() => [];

        internal static FillIndex Read(scoped ref SpanReader reader)
        {
            var table = reader.ReadTable();
            var index = reader.I64("index");
            var readAt = reader.I64("read at");
            var entries = ImmutableArray.CreateBuilder<IndexEntry>(reader.U16("entry count"));
            while (entries.Count < entries.Capacity)
            {
                entries.Add(new IndexEntry(reader.ReadKeyInPlace(), reader.ReadKeyInPlace()));
            }

            return new FillIndex(table, index, readAt, entries.MoveToImmutable(), reader.Flag("last"));
        }

        internal override void Write(ByteWriter writer)
        {
            writer.WriteTable(Table);
            writer.WriteNumbers(Index, ReadAt);
            writer.U16(Entries.Length, "the entries of a step must be within their limit");
            foreach (var (key, row) in Entries)
            {
                writer.WriteKey(key.Span);
                writer.WriteKey(row.Span);
            }

            writer.Flag(IsLast);
        }

        internal override OperationResult? Evaluate(in OperationContext context)
        {
            var rows = context.Rows;
            if (FindBuilding(rows) is not { } index)
            {
                return new OperationResult.Merged(Changed: false);
            }

            var current = CurrentEntries(rows, index, context.Indexed);
            if (index.Add(rows, Table, current.AsSpan(), IsLast) is { State: not IndexState.Building } ended)
            {
                ended.Store(rows, Table);
            }

            return new OperationResult.Merged(Changed: true);
        }

        /// <summary>Its index; null unless that is being built.</summary>
        internal TableIndex? FindBuilding(Overlay rows) =>
            TableIndex.Of(rows, Table).FirstOrDefault(each => each.Id == Index && each.State == IndexState.Building);

        /// <summary>The entries that their rows still have.</summary>
        internal ImmutableArray<IndexEntry> CurrentEntries(Overlay rows, TableIndex index, IndexedTables? indexed)
        {
            var outdated = indexed?.OutdatedEntriesOf(Index);
            return Entries.RemoveAll(entry =>
                outdated?.IsUnchanged(entry.Key.Span, ReadAt) != true
                && !index.IsEntryOf(entry.Key.Span, rows.Find(Table, entry.Row.Span))
            );
        }

        private protected override string Details() => $"{BytesText.Format(Table)} {Index} by {Entries.Length} entries";

        private protected override void WriteDetails(Utf8JsonWriter json)
        {
            json.WriteString("table", Table);
            json.WriteNumber("index", Index);
            json.WriteNumber("entries", Entries.Length);
        }
    }
}
