using System.Text.Json;

namespace RaftCluster.StateMachine;

public abstract partial record Operation
{
    /// <summary>Reads a row, including the changes of the transaction's earlier operations.</summary>
    /// <param name="Key">1 to 1,572,864 bytes.</param>
    public sealed record Get(string Table, ReadOnlyMemory<byte> Key) : Operation(Table)
    {
        internal override OperationKind Kind => OperationKind.Get;

        internal override string Label => "get";

        /// <summary>It writes nothing, so it is allowed on a full disk.</summary>
        internal override bool Grows => false;

        public override TouchedKeys[] Touches() => [TouchedKeys.Row(Table, Key, writes: false)];

        internal static Get Read(scoped ref SpanReader reader) => new(reader.ReadTable(), reader.ReadKey());

        internal override void Write(ByteWriter writer)
        {
            writer.WriteTable(Table);
            writer.WriteKey(Key.Span);
        }

        internal override OperationResult? Evaluate(in OperationContext context)
        {
            var row = context.Rows.Find(Table, Key.Span);

            // A transaction may return only so many bytes in total, and fails if this row exceeds that.
            context.Allowance.Spend(row);
            return context.FailIfOverspent(new OperationResult.Got(row));
        }

        private protected override string Details() => FormatRow(Key);

        private protected override void WriteDetails(Utf8JsonWriter json) => WriteRow(json, Key);
    }
}

public abstract partial record OperationResult
{
    /// <summary>A row was read.</summary>
    /// <param name="Row">The row; null when there is none.</param>
    public sealed record Got(Row? Row) : OperationResult
    {
        internal static Got Read(scoped ref SpanReader reader) => new(reader.Flag("found") ? reader.ReadRow() : null);

        internal override void Write(ByteWriter writer)
        {
            writer.U8((byte)ResultKind.Got);
            writer.Flag(Row is not null);
            if (Row is not null)
            {
                writer.WriteRow(Row);
            }
        }
    }
}
