using System.Text.Json;

namespace RaftCluster.StateMachine;

public abstract partial record Operation
{
    /// <summary>
    /// A put that keeps the row's value or its lease, and fails if there is no row. It serves etcd's put, which has
    /// these options, and requests that only give a row a new TTL or a new revision.
    /// </summary>
    /// <param name="Key">1 to 1,572,864 bytes.</param>
    /// <param name="Value">The new value; null to keep the one that the row has.</param>
    /// <param name="Lease">The new lease, or 0 for none; null to keep the current lease.</param>
    public sealed record Rewrite(string Table, ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte>? Value, long? Lease)
        : Operation(Table)
    {
        // The flags of the encoded form, in the order in which Write passes them.
        private const int HasValueFlag = 1;
        private const int HasLeaseFlag = 2;
        private const int HasTtlFlag = 4;
        private const int FlagCount = 3;

        /// <summary>If above 0, the row gets a new lease with this TTL. <see cref="Lease"/> must then be 0.</summary>
        public long TtlMs { get; init; }

        internal override OperationKind Kind => OperationKind.Rewrite;

        internal override string Label => "rewrite";

        internal override bool Grows => true;

        public override TouchedKeys[] Touches() => [TouchedKeys.Row(Table, Key, writes: true)];

        internal static Rewrite Read(scoped ref SpanReader reader)
        {
            var flags = reader.ReadFlags(FlagCount);
            return new Rewrite(
                reader.ReadTable(),
                reader.ReadKey(),
                // Without the cast, null would convert to an empty value instead of "keep the value".
                (flags & HasValueFlag) == 0
                    ? (ReadOnlyMemory<byte>?)null
                    : reader.LongBytes("value"),
                (flags & HasLeaseFlag) == 0 ? null : reader.I64("lease id")
            )
            {
                TtlMs = (flags & HasTtlFlag) == 0 ? 0 : reader.I64("lease time"),
            };
        }

        internal override void Write(ByteWriter writer)
        {
            writer.WriteFlags(Value is not null, Lease is not null, TtlMs > 0);
            writer.WriteTable(Table);
            writer.WriteKey(Key.Span);
            if (Value is { } value)
            {
                writer.LongBytes(value.Span);
            }

            if (Lease is { } lease)
            {
                Expect.That(lease >= 0, "a lease id must not be negative");
                writer.I64(lease);
            }

            if (TtlMs > 0)
            {
                Expect.That(Lease == 0, "a write with a TTL must have the lease id 0");
                writer.I64(TtlMs);
            }
        }

        internal override OperationResult? Evaluate(in OperationContext context)
        {
            if (context.Rows.Find(Table, Key.Span) is not { } row)
            {
                return context.Fail(FailureKind.RowAbsent, "there is no row of which a part could be kept");
            }

            var lease = new LeaseChoice(Lease ?? row.Lease, TtlMs);
            return new Put(Table, Key, Value ?? row.Value, row.ContentType, lease).Evaluate(context);
        }

        private protected override string Details() => FormatRow(Key);

        private protected override void WriteDetails(Utf8JsonWriter json)
        {
            WriteRow(json, Key);
            json.WriteBoolean("keepsValue", Value is null);
            json.WriteBoolean("keepsLease", Lease is null);
            if (TtlMs > 0)
            {
                json.WriteNumber("ttlMs", TtlMs);
            }
        }
    }
}
