using System.Collections.Immutable;
using System.Text.Json;

namespace RaftCluster.StateMachine;

public abstract partial record Operation
{
    /// <summary>
    /// Reads rows of [<paramref name="Start"/>, <paramref name="End"/>) with the changes of the transaction's earlier
    /// operations.
    /// </summary>
    /// <param name="Start">The first key; empty for the first of the table.</param>
    /// <param name="End">The exclusive end; empty for no bound.</param>
    /// <param name="Limit">
    /// The maximum number of rows to return; at least 1. More than 1,000 needs a later entry format.
    /// </param>
    /// <param name="CountOnly">Whether to count all rows, ignoring the limit, and return none.</param>
    public sealed record Range(
        string Table,
        ReadOnlyMemory<byte> Start,
        ReadOnlyMemory<byte> End,
        int Limit,
        bool KeysOnly = false,
        bool CountOnly = false,
        bool Descending = false
    ) : Operation(Table)
    {
        /// <summary>
        /// The highest <see cref="Limit"/> that clients of the HTTP API may specify. etcd's API may exceed it, and
        /// passes <see cref="int.MaxValue"/> for no limit.
        /// </summary>
        public const int MaximumLimit = 1000;

        // The flags of the encoded form, in the order in which Write passes them.
        private const int KeysOnlyFlag = 1;
        private const int CountOnlyFlag = 2;
        private const int DescendingFlag = 4;
        private const int FlagCount = 3;

        // A range with a higher limit is stored as a long range, whose limit has 32 bits instead of 16.
        internal override OperationKind Kind => Limit > MaximumLimit ? OperationKind.LongRange : OperationKind.Range;

        internal override string Label => "range";

        internal override bool Grows => false;

        public override TouchedKeys[] Touches() => [TouchedKeys.Rows(Table, new KeyRange(Start, End), writes: false)];

        internal static Range Read(scoped ref SpanReader reader, bool isLong)
        {
            var flags = reader.ReadFlags(FlagCount);
            var table = reader.ReadTable();
            var start = reader.ReadKey(minLength: 0);
            var end = reader.ReadKey(minLength: 0);
            var limit = isLong ? reader.U32("limit") : reader.U16("limit");
            reader.Require(
                isLong ? limit is > MaximumLimit and <= int.MaxValue : limit is >= 1 and <= MaximumLimit,
                "limit is out of range"
            );
            return new Range(
                table,
                start,
                end,
                (int)limit,
                KeysOnly: (flags & KeysOnlyFlag) != 0,
                CountOnly: (flags & CountOnlyFlag) != 0,
                Descending: (flags & DescendingFlag) != 0
            );
        }

        internal override void Write(ByteWriter writer)
        {
            Expect.That(Limit >= 1, "a range's limit must be at least 1");
            writer.WriteFlags(KeysOnly, CountOnly, Descending);
            writer.WriteTable(Table);
            writer.WriteKey(Start.Span, minLength: 0);
            writer.WriteKey(End.Span, minLength: 0);
            if (Kind == OperationKind.LongRange)
            {
                writer.U32((uint)Limit);
            }
            else
            {
                writer.U16(Limit, "limit");
            }
        }

        internal override OperationResult? Evaluate(in OperationContext context)
        {
            var keys = new KeyRange(Start, End);
            var result = CountOnly ? CountRows(context, keys) : ReadRows(context, keys);

            // The allowance limits how much one transaction may read. If it has run out, the result is incomplete.
            return context.FailIfOverspent(result);
        }

        private OperationResult.Ranged ReadRows(in OperationContext context, KeyRange keys)
        {
            var found = ImmutableArray.CreateBuilder<Row>();
            var more = false;
            foreach (var row in context.Rows.Scan(Table, keys, Descending, withValues: !KeysOnly))
            {
                // A row beyond the limit only shows that there are more.
                more = found.Count == Limit;
                if (more || !context.Allowance.TryScan(returned: row))
                {
                    break;
                }

                found.Add(row);
            }

            return new OperationResult.Ranged(found.ToImmutable(), found.Count, more);
        }

        private OperationResult.Ranged CountRows(in OperationContext context, KeyRange keys)
        {
            if (context.Rows.CountFromIndex(Table, keys) is { } total)
            {
                // Charge the allowance as for a scan, so that the outcome is the same with and without the index.
                _ = context.Allowance.TryScan(rows: total);
                return new OperationResult.Ranged([], total, More: false);
            }

            var count = 0L;
            foreach (var _ in context.Rows.Scan(Table, keys, Descending, withValues: false))
            {
                if (!context.Allowance.TryScan(returned: null))
                {
                    break;
                }

                count++;
            }

            return new OperationResult.Ranged([], count, More: false);
        }

        private protected override string Details() => FormatRange(Start, End);

        private protected override void WriteDetails(Utf8JsonWriter json)
        {
            json.WriteString("table", Table);
            BytesText.Write(json, "start", Start.Span);
            BytesText.Write(json, "end", End.Span);
            json.WriteNumber("limit", Limit);
            json.WriteBoolean("keysOnly", KeysOnly);
            json.WriteBoolean("countOnly", CountOnly);
            json.WriteBoolean("descending", Descending);
        }
    }
}

public abstract partial record OperationResult
{
    /// <summary>Rows were read.</summary>
    /// <param name="Rows">The rows in the requested order; without values if only keys were requested.</param>
    /// <param name="Count">The number of rows returned; for a count, the number in the range.</param>
    public sealed record Ranged(ImmutableArray<Row> Rows, long Count, bool More) : OperationResult
    {
        internal static Ranged Read(scoped ref SpanReader reader, bool isLong)
        {
            var count = isLong ? reader.U32("row count") : reader.U16("row count");
            // Grow the list as rows are read, so that a damaged count can't cause a huge allocation.
            var rows = new List<Row>((int)Math.Min(count, Operation.Range.MaximumLimit));
            for (var i = 0u; i < count; i++)
            {
                rows.Add(reader.ReadRow());
            }

            return new Ranged([.. rows], reader.I64("rows counted"), reader.Flag("more"));
        }

        internal override void Write(ByteWriter writer)
        {
            if (Rows.Length > Operation.Range.MaximumLimit)
            {
                writer.U8((byte)ResultKind.LongRanged);
                writer.U32((uint)Rows.Length);
            }
            else
            {
                writer.U8((byte)ResultKind.Ranged);
                writer.U16(Rows.Length, "a range's rows must be within its limit");
            }

            foreach (var row in Rows)
            {
                writer.WriteRow(row);
            }

            writer.I64(Count);
            writer.Flag(More);
        }
    }
}
