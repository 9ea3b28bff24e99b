using System.Text.Json;

namespace RaftCluster.StateMachine;

public abstract partial record Operation
{
    /// <summary>Removes a row, if there is one.</summary>
    /// <param name="Key">1 to 1,572,864 bytes.</param>
    public sealed record Delete(string Table, ReadOnlyMemory<byte> Key) : Operation(Table)
    {
        internal override OperationKind Kind => OperationKind.Delete;

        internal override string Label => "delete";

        // A delete creates no row, so it is accepted on a full disk.
        internal override bool Grows => false;

        public override TouchedKeys[] Touches() => [TouchedKeys.Row(Table, Key, writes: true)];

        internal static Delete Read(scoped ref SpanReader reader) => new(reader.ReadTable(), reader.ReadKey());

        internal override void Write(ByteWriter writer)
        {
            writer.WriteTable(Table);
            writer.WriteKey(Key.Span);
        }

        internal override OperationResult? Evaluate(in OperationContext context) =>
            new OperationResult.Deleted(context.Rows.Delete(Table, Key.Span));

        private protected override string Details() => FormatRow(Key);

        private protected override void WriteDetails(Utf8JsonWriter json) => WriteRow(json, Key);
    }
}

public abstract partial record OperationResult
{
    /// <summary>A row was removed, if there was one.</summary>
    public sealed record Deleted(bool Existed) : OperationResult
    {
        internal static Deleted Read(scoped ref SpanReader reader) => new(reader.Flag("existed"));

        internal override void Write(ByteWriter writer)
        {
            writer.U8((byte)ResultKind.Deleted);
            writer.Flag(Existed);
        }
    }
}
