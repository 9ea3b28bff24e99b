using System.Text;
using System.Text.Json;

namespace RaftCluster.StateMachine;

public abstract partial record Operation
{
    /// <summary>
    /// Appends bytes to a value, creating the row if it is missing. An existing row keeps its lease and its content
    /// type.
    /// </summary>
    /// <param name="Key">1 to 1,572,864 bytes.</param>
    /// <param name="ContentType">The media type for a newly created row; null for none.</param>
    /// <param name="MaxLength">
    /// The maximum length of the resulting value. The entry carries the leader's limit, so that all replicas decide
    /// alike.
    /// </param>
    public sealed record Append(
        string Table,
        ReadOnlyMemory<byte> Key,
        ReadOnlyMemory<byte> Value,
        string? ContentType,
        int MaxLength
    ) : Operation(Table)
    {
        internal override OperationKind Kind => OperationKind.Append;

        internal override string Label => "append";

        /// <summary>It needs disk space, so it is rejected when the disk is full.</summary>
        internal override bool Grows => true;

        public override TouchedKeys[] Touches() => [TouchedKeys.Row(Table, Key, writes: true)];

        internal static Append Read(scoped ref SpanReader reader)
        {
            var table = reader.ReadTable();
            var key = reader.ReadKey();
            var contentType = reader.Utf8Slice(reader.U8("content type length"), "content type");
            var maxLength = reader.U32("longest value");
            reader.Require(maxLength <= Transaction.MaximumComputedValueLength, "maximum value length is out of range");
            return new Append(
                table,
                key,
                reader.LongBytes("value"),
                contentType.IsEmpty ? null : Encoding.UTF8.GetString(contentType),
                (int)maxLength
            );
        }

        internal override void Write(ByteWriter writer)
        {
            Expect.That(
                MaxLength is >= 0 and <= Transaction.MaximumComputedValueLength,
                "the maximum value length must be within its limit"
            );
            writer.WriteTable(Table);
            writer.WriteKey(Key.Span);
            writer.TinyText(
                ContentType,
                FieldLimits.MaximumContentTypeLength,
                "a content type must be within its limit"
            );
            writer.U32((uint)MaxLength);
            writer.LongBytes(Value.Span);
        }

        internal override OperationResult? Evaluate(in OperationContext context)
        {
            var row = context.Rows.Find(Table, Key.Span);
            var before = row?.Value ?? default;
            var length = before.Length + Value.Length;
            if (length > MaxLength)
            {
                return context.Fail(
                    FailureKind.ResultTooLarge,
                    $"the row's value would have {length} bytes, and may have {MaxLength}"
                );
            }

            byte[] value = [.. before.Span, .. Value.Span];
            var contentType = row is null ? ContentType : row.ContentType;
            var lease = row?.Lease ?? 0;
            var version = context.Rows.Put(Table, Key.Span, contentType, value, lease);
            return new OperationResult.Written(Key, version, lease);
        }

        private protected override string Details() => $"{FormatRow(Key)} ({Value.Length} bytes)";

        private protected override void WriteDetails(Utf8JsonWriter json)
        {
            WriteRow(json, Key);
            json.WriteNumber("valueLength", Value.Length);
            if (ContentType is not null)
            {
                json.WriteString("contentType", ContentType);
            }
        }
    }
}
