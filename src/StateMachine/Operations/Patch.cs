using System.Text.Json;
using RaftCluster.StateMachine.Json;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.StateMachine;

public abstract partial record Operation
{
    /// <summary>
    /// Merges a patch into a row's JSON object (RFC 7396). Members that the patch does not name keep their exact bytes,
    /// and the row keeps its lease. Does nothing if there is no row.
    /// </summary>
    /// <param name="Key">1 to 1,572,864 bytes.</param>
    /// <param name="Value">A JSON object.</param>
    /// <param name="MustExist">Whether the caller gets an error response if there is no row.</param>
    /// <param name="KeepNulls">
    /// Whether a top-level null in the patch is stored instead of removing the member. Nested nulls always remove.
    /// </param>
    public sealed record Patch(
        string Table,
        ReadOnlyMemory<byte> Key,
        ReadOnlyMemory<byte> Value,
        bool MustExist,
        bool KeepNulls = false
    ) : Operation(Table)
    {
        // The flags of the encoded form, in the order in which Write passes them.
        private const int MustExistFlag = 1;
        private const int KeepNullsFlag = 2;
        private const int HasMissingFlag = 4;
        private const int HasMaxItemsFlag = 8;
        private const int HasHidesFlag = 16;
        private const int HasPathsFlag = 32;
        private const int FlagCount = 6;

        /// <summary>Whether the value is a <see cref="PathPatch"/> instead of a merge patch.</summary>
        public bool HasPaths { get; init; }

        /// <summary>
        /// A JSON object with the values that readers see in columns which were added after the row was written; may be
        /// empty.
        /// </summary>
        public ReadOnlyMemory<byte> Missing { get; init; }

        /// <summary>
        /// For each member of <see cref="Missing"/>, the <see cref="ValueKinds"/> that reads hide; may be empty.
        /// </summary>
        public ReadOnlyMemory<byte> Hides { get; init; }

        /// <summary>
        /// The limit on the items (<see cref="MergedItems"/>) of a merged row of a shared table, each of which needs
        /// memory in a merge; 0 for no limit. It is checked when the entry is applied, because the leader can't see the
        /// patches in flight, and every replica must decide alike.
        /// </summary>
        public long MaxItems { get; init; }

        internal override OperationKind Kind => OperationKind.Patch;

        internal override string Label => "patch";

        /// <summary>It needs disk space, so it is rejected when the disk is full.</summary>
        internal override bool Grows => true;

        public override TouchedKeys[] Touches() => [TouchedKeys.Row(Table, Key, writes: true)];

        internal static Patch Read(scoped ref SpanReader reader)
        {
            var flags = reader.ReadFlags(FlagCount);
            return new Patch(
                reader.ReadTable(),
                reader.ReadKey(),
                reader.LongBytes("patch"),
                MustExist: (flags & MustExistFlag) != 0,
                KeepNulls: (flags & KeepNullsFlag) != 0
            )
            {
                HasPaths = (flags & HasPathsFlag) != 0,
                Missing = (flags & HasMissingFlag) == 0 ? default : reader.LongBytes("missing members"),
                Hides = (flags & HasHidesFlag) == 0 ? default : reader.LongBytes("hidden values"),
                MaxItems = (flags & HasMaxItemsFlag) == 0 ? 0 : reader.I64("maximum of items"),
            };
        }

        internal override void Write(ByteWriter writer)
        {
            writer.WriteFlags(MustExist, KeepNulls, !Missing.IsEmpty, MaxItems > 0, !Hides.IsEmpty, HasPaths);
            writer.WriteTable(Table);
            writer.WriteKey(Key.Span);
            writer.LongBytes(Value.Span);
            if (!Missing.IsEmpty)
            {
                writer.LongBytes(Missing.Span);
            }

            if (!Hides.IsEmpty)
            {
                writer.LongBytes(Hides.Span);
            }

            if (MaxItems > 0)
            {
                writer.I64(MaxItems);
            }
        }

        internal override OperationResult? Evaluate(in OperationContext context)
        {
            if (context.Rows.Find(Table, Key.Span) is not { } row)
            {
                return new OperationResult.Patched(Found: false, Version: 0);
            }

            if (Merge(context.Rows, Table, row, Value, KeepNulls, Missing, Hides.Span, HasPaths) is not { } version)
            {
                // Merge has failed the transaction.
                return null;
            }

            return HasGrownTooLarge(context, row)
                ? context.Fail(FailureKind.ResultTooLarge, $"the patch {MergedItems.TooManyMessage(MaxItems)}")
                : new OperationResult.Patched(Found: true, version);
        }

        /// <summary>Writes a row with a patch merged in.</summary>
        /// <returns>The row's version; null when the transaction fails.</returns>
        internal static long? Merge(
            Overlay rows,
            string table,
            Row row,
            ReadOnlyMemory<byte> patchJson,
            bool keepNulls,
            ReadOnlyMemory<byte> missing = default,
            ReadOnlySpan<byte> hides = default,
            bool hasPaths = false
        )
        {
            using var target = UserJson.TryParse(row.Value);
            using var patch = UserJson.TryParse(patchJson);
            if (patch is null || (!hasPaths && patch.RootElement.ValueKind != JsonValueKind.Object))
            {
                rows.Fail(FailureKind.NotAnObject, "the patch is no JSON object");
                return null;
            }

            if (target?.RootElement.ValueKind != JsonValueKind.Object)
            {
                rows.Fail(FailureKind.NotAnObject, "the row's value is no JSON object");
                return null;
            }

            PathMismatch? mismatch = null;
            var merged = hasPaths
                ? PathPatch.Apply(target.RootElement, patch.RootElement, missing, hides, out mismatch)
                : MergePatch.Apply(target.RootElement, patch.RootElement, keepNulls, missing, hides);
            if (merged is null)
            {
                rows.Fail(new OperationFailure.Mismatched(mismatch));
                return null;
            }

            if (merged.Length > Transaction.MaximumComputedValueLength)
            {
                rows.Fail(FailureKind.OutOfRange, "the row's value would be longer than 4 MiB");
                return null;
            }

            if (hasPaths)
            {
                var sets = PathPatch.Read(patch.RootElement)!.Where(static step => !step.Removes);
                rows.AddNamed(table, row.Key.Span, sets.Select(static step => step.Target));
            }

            return rows.Put(table, row.Key.Span, row.ContentType, merged, row.Lease);
        }

        private protected override string Details() => FormatRow(Key);

        private protected override void WriteDetails(Utf8JsonWriter json)
        {
            WriteRow(json, Key);
            json.WriteNumber("patchLength", Value.Length);
            json.WriteBoolean("keepNulls", KeepNulls);
        }

        private bool HasGrownTooLarge(in OperationContext context, Row before)
        {
            if (MaxItems <= 0 || context.Shared.Find(Table) is not { MergesByColumns: true } table)
            {
                return false;
            }

            // Each item takes a byte at least, so a short row needs no count.
            var after = context.Rows.Find(Table, Key.Span)!.Value;
            var count = after.Length > MaxItems ? MergedItems.Count(table.Forms, after) : 0;
            // A row that is over the limit already may still be patched, as long as it does not grow.
            return count > MaxItems && count > MergedItems.Count(table.Forms, before.Value);
        }
    }
}

public abstract partial record OperationResult
{
    /// <summary>A patch was merged into a row.</summary>
    /// <param name="Found">Whether there was a row; if not, nothing happened.</param>
    /// <param name="Version">The row's version afterwards; 0 without a row.</param>
    public sealed record Patched(bool Found, long Version) : OperationResult
    {
        internal static Patched Read(scoped ref SpanReader reader) => new(reader.Flag("found"), reader.I64("version"));

        internal override void Write(ByteWriter writer)
        {
            writer.U8((byte)ResultKind.Patched);
            writer.Flag(Found);
            writer.I64(Version);
        }
    }
}
