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
        internal override OperationKind Kind => OperationKind.DeleteRange;

        internal override string Label => "delete-range";

        internal override byte Format => Math.Max(FormatOf(Start), FormatOf(End));

        // It only removes rows, so it is accepted on a full disk too.
        internal override bool Grows => false;

        public override TouchedKeys[] Touches() => [TouchedKeys.Rows(Table, new KeyRange(Start, End), writes: true)];

        internal static DeleteRange Read(scoped ref SpanReader reader) =>
            new(reader.ReadTable(), reader.ReadKey(minLength: 0), reader.ReadKey(minLength: 0));

        internal override void Write(ByteWriter writer)
        {
            writer.WriteTable(Table);
            writer.WriteKey(Start.Span, minLength: 0);
            writer.WriteKey(End.Span, minLength: 0);
        }

        internal override OperationResult? Evaluate(in OperationContext context) =>
            context.FailIfOverspent(
                new OperationResult.RangeDeleted(
                    Remove(context.Rows, Table, new KeyRange(Start, End), context.Allowance)
                )
            );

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
