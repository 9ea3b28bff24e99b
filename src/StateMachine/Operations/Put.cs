using System.Globalization;
using System.Text;
using System.Text.Json;
using RaftCluster.StateMachine.Leases;

namespace RaftCluster.StateMachine;

public abstract partial record Operation
{
    /// <summary>Inserts or replaces a row. A replaced row leaves its previous lease.</summary>
    /// <param name="Key">1 to 1,572,864 bytes; empty when the key is the revision.</param>
    /// <param name="Value">The value, stored unchanged.</param>
    /// <param name="ContentType">The value's media type, at most 255 bytes; null when none was given.</param>
    /// <param name="Lease">The lease whose end removes the row; default for none.</param>
    /// <param name="KeyIsRevision">
    /// Whether the key is generated: this transaction's revision as 19 digits, so that keys sort in creation order. Two
    /// such puts into one table in one transaction write the same row. A restored cluster adds an offset to the number.
    /// </param>
    public sealed record Put(
        string Table,
        ReadOnlyMemory<byte> Key,
        ReadOnlyMemory<byte> Value,
        string? ContentType,
        LeaseChoice Lease = default,
        bool KeyIsRevision = false
    ) : Operation(Table)
    {
        internal override OperationKind Kind => OperationKind.Put;

        internal override string Label => "put";

        /// <summary>It needs disk space, so it is rejected when the disk is full.</summary>
        internal override bool Grows => true;

        public override TouchedKeys[] Touches() =>
            [
                // A generated key is not known yet, so it may be any key of the table.
                Key.IsEmpty
                    ? TouchedKeys.Rows(Table, KeyRange.All, writes: true)
                    : TouchedKeys.Row(Table, Key, writes: true),
            ];

        internal static Put Read(scoped ref SpanReader reader)
        {
            var keyIsRevision = reader.Flag("flags");
            var table = reader.ReadTable();
            var key = reader.ReadKey(minLength: 0);
            reader.Require(
                (key.Length == 0) == keyIsRevision,
                "a put must either have a key or use its revision as the key"
            );
            var contentType = reader.Utf8Slice(reader.U8("content type length"), "content type");
            var lease = new LeaseChoice(reader.I64("lease id"), reader.I64("lease time"));
            // A put names an existing lease (Id), a new one (TtlMs), or none, but never both.
            reader.Require(
                lease is { Id: >= 0, TtlMs: >= 0 } and not { Id: > 0, TtlMs: > 0 },
                "lease id or TTL is negative, or both are set"
            );
            return new Put(table, key, reader.LongMemory("value"), Names.OrNull(contentType), lease, keyIsRevision);
        }

        internal override void Write(ByteWriter writer)
        {
            Expect.That(
                Lease is { Id: >= 0, TtlMs: >= 0 } and not { Id: > 0, TtlMs: > 0 },
                "a put may have a lease id or a TTL, but not both, and neither may be negative"
            );
            Expect.That(!KeyIsRevision || Key.IsEmpty, "a put that uses its revision as the key must not have a key");
            writer.Flag(KeyIsRevision);
            writer.WriteTable(Table);
            writer.WriteKey(Key.Span, minLength: KeyIsRevision ? 0 : 1);
            writer.TinyText(
                ContentType,
                FieldLimits.MaximumContentTypeLength,
                "a content type must be within its limit"
            );
            writer.I64(Lease.Id);
            writer.I64(Lease.TtlMs);
            writer.LongBytes(Value.Span);
        }

        internal override OperationResult? Evaluate(in OperationContext context)
        {
            var rows = context.Rows;
            var lease = Lease.Id;
            var key = ResolveKey(rows);
            if (lease > 0 && (!LeaseExists(rows, lease) || LeftOverLeases.Has(rows, lease)))
            {
                return context.Fail(
                    FailureKind.LeaseAbsent,
                    $"there is no lease {lease.ToString(NumberFormatInfo.InvariantInfo)}"
                );
            }

            // A row that is on the lease already adds nothing to it.
            if (lease > 0 && IsFull(rows, lease, out var maxRows) && rows.GetMetadata(Table, key).Lease != lease)
            {
                return context.Fail(
                    FailureKind.LeaseFull,
                    string.Create(
                        NumberFormatInfo.InvariantInfo,
                        $"the lease {lease} has {maxRows} rows, as many as may go at once: put further rows on another"
                    )
                );
            }

            if (Lease.TtlMs > 0)
            {
                lease = GetOrCreateImplicitLease(rows, Lease.TtlMs);
            }

            var version = rows.Put(Table, key, ContentType, Value, lease);
            return new OperationResult.Written(KeyIsRevision ? key.ToArray() : Key, version, lease);
        }

        // Finds a lock that guards the key, and whose fence the writer lacks. A generated key is known only when the
        // operation runs, so this can't use Touches.
        internal override string? FindGuard(in OperationContext context) =>
            context.FindGuard(Table, ResolveKey(context.Rows));

        private protected override string Details() =>
            (KeyIsRevision ? $"{BytesText.Format(Table)} (its revision)" : FormatRow(Key))
            + $" ({Value.Length} bytes)"
            + (Lease.Id > 0 ? $" on lease {Lease.Id}" : "")
            + (Lease.TtlMs > 0 ? $" for {Lease.TtlMs} ms" : "");

        private protected override void WriteDetails(Utf8JsonWriter json)
        {
            if (KeyIsRevision)
            {
                json.WriteString("table", Table);
                json.WriteBoolean("keyIsRevision", true);
            }
            else
            {
                WriteRow(json, Key);
            }

            json.WriteNumber("valueLength", Value.Length);
            if (ContentType is { } contentType)
            {
                json.WriteString("contentType", contentType);
            }

            if (Lease.Id > 0)
            {
                json.WriteNumber("lease", Lease.Id);
            }

            if (Lease.TtlMs > 0)
            {
                json.WriteNumber("ttlMs", Lease.TtlMs);
            }
        }

        /// <summary>The lease that all puts of this transaction with a TTL share.</summary>
        internal static long GetOrCreateImplicitLease(Overlay rows, long ttlMs)
        {
            // It does not exist if no put has created it yet (the id is 0), or if it has ended with its last row.
            if (!LeaseExists(rows, rows.ImplicitLease))
            {
                rows.ImplicitLease = LeaseRules.Create(rows, ttlMs, owner: null, isImplicit: true);
            }

            return rows.ImplicitLease;
        }

        private static bool LeaseExists(Overlay rows, long lease) =>
            rows.GetMetadata(SystemTables.Leases, LeaseRecord.KeyOf(lease)).Exists;

        /// <summary>Whether a lease has as many rows as it may have, which is <paramref name="maxRows"/>.</summary>
        private static bool IsFull(Overlay rows, long lease, out int maxRows)
        {
            maxRows = LeaseRecord.MaximumRows;
            var count = rows.Lists.CountOf(lease);
            if (count < maxRows)
            {
                return false;
            }

            // The usual limit is reached, but a lease may have been granted with a higher one. Its row is read only
            // now.
            maxRows = LeaseRecord.Read(rows.Find(SystemTables.Leases, LeaseRecord.KeyOf(lease))!.Value.Span).MaxRows;
            return count >= maxRows;
        }

        private ReadOnlySpan<byte> ResolveKey(Overlay rows) =>
            KeyIsRevision
                ? Encoding.ASCII.GetBytes(rows.NewKey.ToString("d19", NumberFormatInfo.InvariantInfo))
                : Key.Span;
    }
}

public abstract partial record OperationResult
{
    /// <summary>A row was written.</summary>
    /// <param name="Key">Its key, which the transaction may have generated.</param>
    /// <param name="Version">How often the row was written since it was created: 1 for a new row.</param>
    /// <param name="Lease">The lease it is on; 0 for none.</param>
    public sealed record Written(ReadOnlyMemory<byte> Key, long Version, long Lease) : OperationResult
    {
        internal static Written Read(scoped ref SpanReader reader) =>
            new(reader.ReadKey(), reader.I64("version"), reader.I64("lease"));

        internal override void Write(ByteWriter writer)
        {
            writer.U8((byte)ResultKind.Written);
            writer.WriteKey(Key.Span);
            writer.WriteNumbers(Version, Lease);
        }
    }
}

/// <summary>The lease a row is put on: none, one that exists, or a new one.</summary>
/// <param name="Id">An existing lease, or 0.</param>
/// <param name="TtlMs">
/// The TTL of a new lease in milliseconds, or 0. All puts of one transaction that request a new lease share it, and
/// must give the same TTL. It ends with its last row.
/// </param>
public readonly record struct LeaseChoice(long Id, long TtlMs);
