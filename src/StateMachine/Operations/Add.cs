using System.Buffers;
using System.Runtime.InteropServices;
using System.Text.Json;
using RaftCluster.StateMachine.Json;

namespace RaftCluster.StateMachine;

/// <summary>
/// The stored values of a column that reads hide, because they were left by a dropped column of the same name. For
/// example, a text column is dropped and added again as a number. Its old texts stay in the rows, but count as missing.
/// </summary>
public enum HiddenValues
{
    None = 0,

    /// <summary>All but numbers and null. This is for a nullable column.</summary>
    OtherTypes = 1,

    /// <summary>All but numbers. This is for a column that shows a fixed value in older rows instead of null.</summary>
    OtherTypesAndNull = 2,

    /// <summary>Only null. This is for such a column of any type.</summary>
    Null = 3,
}

public abstract partial record Operation
{
    /// <summary>
    /// Adds to a decimal number, exactly: a row's whole value, or a member of its JSON object. A row or member that is
    /// missing, or null, counts as 0. The row keeps its lease.
    /// </summary>
    /// <param name="Key">1 to 1,572,864 bytes.</param>
    /// <param name="Column">The member's name; null for the whole value.</param>
    /// <param name="Amount">A number as JSON writes it.</param>
    /// <param name="MustExist">
    /// Whether a missing row is a failure. Otherwise a row with only this member is created.
    /// </param>
    /// <param name="Missing">
    /// The JSON number to assume if an existing row lacks the member: what reads show in rows from before the column
    /// was added. Empty for 0.
    /// </param>
    public sealed record Add(
        string Table,
        ReadOnlyMemory<byte> Key,
        string? Column,
        ReadOnlyMemory<byte> Amount,
        bool MustExist = false,
        ReadOnlyMemory<byte> Missing = default
    ) : Operation(Table)
    {
        /// <summary>The maximum length of <see cref="Amount"/> and of <see cref="Missing"/>, in bytes.</summary>
        public const int MaxOperandLength = ushort.MaxValue;

        // The flags of the encoded form. The bits with the values 8 and 16 hold Hides.
        private const int HasColumnFlag = 1;
        private const int MustExistFlag = 2;
        private const int HasMissingFlag = 4;
        private const int HidesShift = 3;
        private const int HasTtlFlag = 32;
        private const int HasNewRowFlag = 64;
        private const int FlagCount = 7;

        private static readonly byte[] EmptyObject = "{}"u8.ToArray();

        /// <summary>The stored values of the member that count as missing, because reads hide them too.</summary>
        public HiddenValues Hides { get; init; }

        /// <summary>The TTL of a row that it creates, as in <see cref="LeaseChoice"/>; 0 for none.</summary>
        public long TtlMs { get; init; }

        /// <summary>The JSON object from which a row that it creates starts; empty for one without members.</summary>
        public ReadOnlyMemory<byte> NewRow { get; init; }

        internal override OperationKind Kind => OperationKind.Add;

        internal override string Label => "add";

        /// <summary>It needs disk space, so it is rejected when the disk is full.</summary>
        internal override bool Grows => true;

        public override TouchedKeys[] Touches() => [TouchedKeys.Row(Table, Key, writes: true)];

        internal static Add Read(scoped ref SpanReader reader)
        {
            var flags = reader.ReadFlags(FlagCount);
            var hides = (HiddenValues)((flags & ~(HasTtlFlag | HasNewRowFlag)) >> HidesShift);
            return new Add(
                reader.ReadTable(),
                reader.ReadKey(),
                (flags & HasColumnFlag) == 0 ? null : reader.ReadColumn(),
                reader.Slice(reader.U16("amount length"), "amount").ToArray(),
                MustExist: (flags & MustExistFlag) != 0,
                (flags & HasMissingFlag) == 0
                    ? default
                    : reader.Slice(reader.U16("missing length"), "what is missing").ToArray()
            )
            {
                Hides = hides,
                TtlMs = (flags & HasTtlFlag) == 0 ? 0 : reader.I64("lease time"),
                NewRow = (flags & HasNewRowFlag) == 0 ? default : reader.LongBytes("new row"),
            };
        }

        internal override void Write(ByteWriter writer)
        {
            var flags =
                (Column is null ? 0 : HasColumnFlag)
                | (MustExist ? MustExistFlag : 0)
                | (Missing.IsEmpty ? 0 : HasMissingFlag)
                | (TtlMs > 0 ? HasTtlFlag : 0)
                | (NewRow.IsEmpty ? 0 : HasNewRowFlag);
            writer.U8((byte)(flags | ((int)Hides << HidesShift)));
            writer.WriteTable(Table);
            writer.WriteKey(Key.Span);
            if (Column is not null)
            {
                writer.WriteColumn(Column);
            }

            writer.ShortBytes(Amount.Span, MaxOperandLength, "an amount must be within its limit");
            if (!Missing.IsEmpty)
            {
                writer.ShortBytes(
                    Missing.Span,
                    MaxOperandLength,
                    "the default for a missing value must be within its size limit"
                );
            }

            if (TtlMs > 0)
            {
                writer.I64(TtlMs);
            }

            if (!NewRow.IsEmpty)
            {
                writer.LongBytes(NewRow.Span);
            }
        }

        /// <summary>
        /// Performs the addition. Null, here and in the methods below, means that the transaction fails.
        /// </summary>
        internal override OperationResult? Evaluate(in OperationContext context)
        {
            var row = context.Rows.Find(Table, Key.Span);
            if (row is null && MustExist)
            {
                return context.Fail(FailureKind.RowAbsent, "there is no row of this key");
            }

            if (Column is { } column)
            {
                return AddToColumn(context.Rows, row, column);
            }

            return AddToValue(context.Rows, row);
        }

        private protected override string Details() =>
            $"{FormatRow(Key)}{(Column is null ? "" : " " + BytesText.Format(Column))} {BytesText.Format(Amount.Span)}";

        private protected override void WriteDetails(Utf8JsonWriter json)
        {
            WriteRow(json, Key);
            if (Column is { } column)
            {
                json.WriteString("column", column);
            }

            BytesText.Write(json, "amount", Amount.Span);
            if (TtlMs > 0)
            {
                json.WriteNumber("ttlMs", TtlMs);
            }
        }

        private OperationResult.Added? AddToValue(Overlay rows, Row? row)
        {
            if (Sum(rows, row is null ? "0"u8 : row.Value.Span, "the row's value is no number") is not { } sum)
            {
                return null;
            }

            var contentType = row is null ? "text/plain" : row.ContentType;
            return new OperationResult.Added(
                sum,
                rows.Put(Table, Key.Span, contentType, sum, row?.Lease ?? NewLease(rows))
            );
        }

        private long NewLease(Overlay rows) => TtlMs > 0 ? Put.GetOrCreateImplicitLease(rows, TtlMs) : 0;

        private OperationResult.Added? AddToColumn(Overlay rows, Row? row, string column)
        {
            using var json = UserJson.TryParse(row?.Value ?? EmptyObject);
            if (json?.RootElement.ValueKind != JsonValueKind.Object)
            {
                rows.Fail(FailureKind.NotAnObject, "the row's value is no JSON object");
                return null;
            }

            var number = StartingNumber(json.RootElement, column, isNewRow: row is null);
            if (Sum(rows, number, $"column {column} is no number") is not { } sum)
            {
                return null;
            }

            // Store the sum by the patch {"column":sum}, which leaves the bytes of all other members as they are.
            var patch = new ArrayBufferWriter<byte>();
            patch.Write("{"u8);
            UserJson.WriteString(patch, column);
            patch.Write(":"u8);
            patch.Write(sum);
            patch.Write("}"u8);
            row ??= new Row(
                Key,
                NewRow.IsEmpty ? EmptyObject : NewRow,
                SystemTables.ContentType,
                Revision: 0,
                Created: 0,
                Version: 0,
                NewLease(rows)
            );
            return Patch.Merge(rows, Table, row, patch.WrittenMemory, keepNulls: false) is { } version
                ? new OperationResult.Added(sum, version)
                : null;
        }

        /// <summary>The number to add to, as JSON: what a reader sees in the column, or 0 for null.</summary>
        private ReadOnlySpan<byte> StartingNumber(JsonElement row, string column, bool isNewRow)
        {
            if (row.TryGetProperty(column, out var member) && !IsHidden(member.ValueKind))
            {
                return member.ValueKind == JsonValueKind.Null ? "0"u8 : JsonMarshal.GetRawUtf8Value(member);
            }

            // An existing row without the member is older than the column, and readers see Missing in it.
            return isNewRow || Missing.IsEmpty ? "0"u8 : Missing.Span;
        }

        private bool IsHidden(JsonValueKind kind) =>
            kind switch
            {
                JsonValueKind.Number => false,
                JsonValueKind.Null => Hides is HiddenValues.OtherTypesAndNull or HiddenValues.Null,
                _ => Hides is HiddenValues.OtherTypes or HiddenValues.OtherTypesAndNull,
            };

        /// <summary>
        /// Returns the number plus the amount. On a failure it records the reason in the overlay, and returns null.
        /// </summary>
        private byte[]? Sum(Overlay rows, ReadOnlySpan<byte> number, string notANumberDetail)
        {
            if (!DecimalText.TryParse(Amount.Span, out var added))
            {
                rows.Fail(FailureKind.NotANumber, "the amount is no number");
            }
            else if (!DecimalText.TryParse(number, out var before))
            {
                rows.Fail(FailureKind.NotANumber, notANumberDetail);
            }
            else if (before.TryAdd(added, out var sum))
            {
                return sum;
            }
            else
            {
                rows.Fail(FailureKind.OutOfRange, "a number has more than 1,000 digits before or after the point");
            }

            return null;
        }
    }
}

public abstract partial record OperationResult
{
    /// <summary>Something was added to a number.</summary>
    /// <param name="Value">The number it is now, in decimal digits without an exponent.</param>
    public sealed record Added(ReadOnlyMemory<byte> Value, long Version) : OperationResult
    {
        internal static Added Read(scoped ref SpanReader reader) =>
            new(reader.Slice(reader.U16("value length"), "value").ToArray(), reader.I64("version"));

        internal override void Write(ByteWriter writer)
        {
            writer.U8((byte)ResultKind.Added);
            writer.ShortBytes(Value.Span, ushort.MaxValue, "a sum must be within its limit");
            writer.I64(Version);
        }
    }
}
