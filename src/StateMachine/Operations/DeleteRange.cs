using System.Collections.Immutable;
using System.Text;
using System.Text.Json;

namespace RaftCluster.StateMachine;

public abstract partial record Operation
{
    /// <summary>Removes every row of [<paramref name="Start"/>, <paramref name="End"/>).</summary>
    /// <param name="Start">The first key that is removed; empty for the first of the table.</param>
    /// <param name="End">The first key that is kept; empty for no bound.</param>
    public sealed record DeleteRange(string Table, ReadOnlyMemory<byte> Start, ReadOnlyMemory<byte> End)
        : Operation(Table)
    {
        /// <summary>
        /// The parts of the range that are cleared, in key order. They change the cost, and not the result. No other
        /// operation that runs with this one may change a row in them.
        /// </summary>
        public ImmutableArray<LargePart> LargeParts { get; init; } = [];

        /// <summary>
        /// The rows that earlier steps of the same request have removed. The result counts them too, so that a retry
        /// replays the total. It can't be combined with <see cref="LargeParts"/>.
        /// </summary>
        public long EarlierRows { get; init; }

        /// <summary>The rest of the range, which is deleted row by row.</summary>
        internal IEnumerable<KeyRange> SmallParts =>
            new KeyRange(Start, End).Without(LargeParts.Select(static part => part.Range));

        internal override OperationKind Kind =>
            !LargeParts.IsEmpty ? OperationKind.DeleteLargeRange
            : EarlierRows > 0 ? OperationKind.FinishRange
            : OperationKind.DeleteRange;

        internal override string Label => "delete-range";

        // It only removes rows, so it is accepted on a full disk too.
        internal override bool Grows => false;

        public override TouchedKeys[] Touches() => [TouchedKeys.Rows(Table, new KeyRange(Start, End), writes: true)];

        internal static DeleteRange Read(scoped ref SpanReader reader) =>
            new(reader.ReadTable(), reader.ReadKey(minLength: 0), reader.ReadKey(minLength: 0));

        internal static DeleteRange ReadLastStep(scoped ref SpanReader reader)
        {
            var delete = Read(ref reader) with { EarlierRows = reader.I64("earlier rows") };
            reader.Require(delete.EarlierRows > 0, "the earlier steps of a range have removed no rows");
            return delete;
        }

        internal static DeleteRange ReadWithParts(scoped ref SpanReader reader)
        {
            var delete = Read(ref reader);
            reader.Require(!SystemTables.IsSystem(delete.Table), "a system table must not be cleared");
            var parts = new LargePart[reader.U8("part count")];
            for (var at = 0; at < parts.Length; at++)
            {
                parts[at] = new LargePart(
                    new KeyRange(reader.ReadKey(minLength: 0), reader.ReadKey(minLength: 0)),
                    new KnownSize(reader.I64("revision"), new TableSize(reader.I64("rows"), reader.I64("bytes")))
                );
                reader.Require(parts[at].Range.HasKeys(), "a part of a range has no keys");
            }

            return delete with
            {
                LargeParts = [.. parts],
            };
        }

        internal override void Write(ByteWriter writer)
        {
            writer.WriteTable(Table);
            writer.WriteKey(Start.Span, minLength: 0);
            writer.WriteKey(End.Span, minLength: 0);
            if (Kind == OperationKind.FinishRange)
            {
                writer.I64(EarlierRows);
            }

            if (LargeParts.IsEmpty)
            {
                return;
            }

            writer.U8(checked((byte)LargeParts.Length));
            foreach (var (range, known) in LargeParts)
            {
                writer.WriteKey(range.Start.Span, minLength: 0);
                writer.WriteKey(range.End.Span, minLength: 0);
                writer.WriteNumbers(known.Revision, known.Size.Rows, known.Size.Bytes);
            }
        }

        internal override OperationResult? Evaluate(in OperationContext context)
        {
            // Other sites must receive each delete of a shared table.
            var parts = LargeParts.IsEmpty || context.Shared.Has(Encoding.UTF8.GetBytes(Table)) ? [] : LargeParts;
            var rest = new KeyRange(Start, End);
            var count = EarlierRows;

            // The deletes become events in this order, so it must be that of the keys.
            foreach (var part in parts)
            {
                if (!part.Range.Start.IsEmpty)
                {
                    count += Remove(context.Rows, Table, rest with { End = part.Range.Start }, context.Allowance);
                }

                count += context.Rows.Clear(Table, part);
                rest = rest with { Start = part.Range.Start };
            }

            count += Remove(context.Rows, Table, rest, context.Allowance);
            return context.FailIfOverspent(new OperationResult.RangeDeleted(count));
        }

        /// <summary>
        /// Removes the rows one by one, and returns their number. Each row counts against <paramref name="allowance"/>,
        /// the transaction's limit on scanned rows; null means no limit. If that runs out, it removes none, and
        /// <see cref="Evaluate"/> fails the transaction.
        /// </summary>
        internal static int Remove(Overlay rows, string table, KeyRange range, ReadAllowance? allowance = null)
        {
            var keys = new List<ReadOnlyMemory<byte>>();
            foreach (var row in rows.Scan(table, range, withValues: false))
            {
                if (allowance?.TryScan(returned: null) == false)
                {
                    return 0;
                }

                keys.Add(row.Key);
            }

            foreach (var key in keys)
            {
                rows.Delete(table, key.Span);
            }

            return keys.Count;
        }

        private protected override string Details() => FormatRange(Start, End);

        private protected override void WriteDetails(Utf8JsonWriter json)
        {
            json.WriteString("table", Table);
            BytesText.Write(json, "start", Start.Span);
            BytesText.Write(json, "end", End.Span);
        }
    }
}

public abstract partial record OperationResult
{
    public sealed record RangeDeleted(long Count) : OperationResult
    {
        internal static RangeDeleted Read(scoped ref SpanReader reader) => new(reader.I64("count"));

        internal override void Write(ByteWriter writer)
        {
            writer.U8((byte)ResultKind.RangeDeleted);
            writer.I64(Count);
        }
    }
}
