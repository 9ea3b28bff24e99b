using System.Text.Json;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.StateMachine;

public abstract partial record Operation
{
    /// <summary>
    /// Merges versions into a row of a shared table: those of another site, or a client's resolution of a conflict.
    /// </summary>
    /// <param name="Record">The versions, encoded as a <see cref="Sites.SharedRecord"/>.</param>
    public sealed record MergeRow(string Table, ReadOnlyMemory<byte> Record) : Operation(Table)
    {
        internal override OperationKind Kind => OperationKind.MergeRow;

        internal override string Label => "merge-row";

        internal override bool Grows => true;

        public override TouchedKeys[] Touches() =>
            [TouchedKeys.Row(Table, SharedRecord.Read(Record).Key, writes: true)];

        internal static MergeRow Read(scoped ref SpanReader reader) =>
            new(reader.ReadTable(), reader.LongBytes("record"));

        internal override void Write(ByteWriter writer)
        {
            writer.WriteTable(Table);
            writer.LongBytes(Record.Span);
        }

        internal override OperationResult? Evaluate(in OperationContext context) =>
            new OperationResult.Merged(RowMerge.Run(context.Rows, Table, SharedRecord.Read(Record), context.Shared));

        // A guard can't reject what another site has written already. It applies only when a client resolves a
        // conflict.
        internal override string? FindGuard(in OperationContext context) =>
            SharedRecord.Read(Record) is { IsResolution: true } write ? context.FindGuard(Table, write.Key.Span) : null;

        // Log dumps show only the table, because the key is inside the encoded record.
        private protected override string Details() => FormatRow(key: default);

        private protected override void WriteDetails(Utf8JsonWriter json) => WriteRow(json, key: default);
    }
}

public abstract partial record OperationResult
{
    /// <summary>What <see cref="Operation.MergeRow"/> did.</summary>
    public sealed record Merged(bool Changed) : OperationResult
    {
        internal static Merged Read(scoped ref SpanReader reader) => new(reader.Flag("changed"));

        internal override void Write(ByteWriter writer)
        {
            writer.U8((byte)ResultKind.Merged);
            writer.Flag(Changed);
        }
    }
}
