using System.Collections.Immutable;
using System.Text.Json;
using RaftCluster.StateMachine.Leases;

namespace RaftCluster.StateMachine;

public abstract partial record Operation
{
    /// <summary>
    /// Ends leases. This deletes their rows, releases their locks, and removes them from lock queues.
    /// </summary>
    /// <param name="Ids">The leases. Those that no longer exist are skipped.</param>
    /// <param name="Term">
    /// The Raft term in which the leader found them expired; 0 if they are revoked. In an entry of another term the
    /// operation does nothing, because the leader may have missed keep-alives while it was not leading.
    /// </param>
    public sealed record EndLeases(ImmutableArray<long> Ids, long Term) : Operation(SystemTables.Leases)
    {
        /// <summary>
        /// The creation revision of each expired lease, so that a newer lease with the same id is not ended. In
        /// older entries it is empty if each id is that revision.
        /// </summary>
        public ImmutableArray<long> Created { get; init; } = [];

        internal override OperationKind Kind =>
            Created.Length > 0 ? OperationKind.EndLeasesByCreation : OperationKind.EndLeases;

        internal override string Label => "end-leases";

        internal override bool Grows => false;

        /// <summary>
        /// Names no keys for the checks of token scopes and guards, because requests for leases have their own access
        /// rules.
        /// </summary>
        public override TouchedKeys[] Touches() => [];

        internal static EndLeases Read(scoped ref SpanReader reader, bool hasCreatedRevisions)
        {
            var term = reader.I64("term");
            reader.Require(term >= 0, "term is negative");
            // Each id has 8 bytes. A damaged count is capped, so that it fails as too long, and does not overflow.
            var length = checked(8u * Math.Min(reader.U32("lease count"), int.MaxValue / 8));
            return new EndLeases(ReadNumbers(reader.Slice(length, "lease ids")), term)
            {
                Created = hasCreatedRevisions ? ReadNumbers(reader.Slice(length, "revisions")) : [],
            };
        }

        internal override void Write(ByteWriter writer)
        {
            Expect.That(Term >= 0, "a term must not be negative");
            writer.I64(Term);
            writer.U32((uint)Ids.Length);
            Expect.That(
                Created.IsEmpty || Created.Length == Ids.Length,
                "each lease to end must have a creation revision"
            );
            foreach (var number in Ids.AddRange(Created))
            {
                writer.I64(number);
            }
        }

        internal override OperationResult? Evaluate(in OperationContext context)
        {
            var rows = context.Rows;
            var isExpiry = Term != 0;
            if (isExpiry && Term != rows.Term)
            {
                return new OperationResult.LeasesEnded(Leases: 0, Rows: 0);
            }

            rows.IsExpiring = isExpiry;

            // For a revocation, a left-over lease has ended. An expiry skips each id that now belongs to a newer lease.
            var (leases, deletedRows) = isExpiry
                ? LeaseRules.End(rows, [.. Ids.Where(IsSameLease)])
                : LeaseRules.End(rows, [.. Ids.Where(id => !LeftOverLeases.Has(rows, id))]);
            rows.IsExpiring = false;
            return new OperationResult.LeasesEnded(leases, deletedRows);

            bool IsSameLease(long id, int index) => CreatedOf(rows, id) == (Created.IsEmpty ? id : Created[index]);
        }

        private protected override string Details() => string.Join(' ', Ids) + (Term > 0 ? $" in term {Term}" : "");

        private protected override void WriteDetails(Utf8JsonWriter json)
        {
            json.WriteStartArray("leases");
            foreach (var id in Ids)
            {
                json.WriteNumberValue(id);
            }

            json.WriteEndArray();
            json.WriteNumber("term", Term);
        }

        /// <summary>The revision that created a lease; null when there is none.</summary>
        private static long? CreatedOf(Overlay rows, long id) =>
            rows.Find(SystemTables.Leases, LeaseRecord.KeyOf(id))?.Created;

        private static ImmutableArray<long> ReadNumbers(ReadOnlySpan<byte> bytes)
        {
            var builder = ImmutableArray.CreateBuilder<long>(bytes.Length / 8);
            for (; !bytes.IsEmpty; bytes = bytes[8..])
            {
                builder.Add(System.Buffers.Binary.BinaryPrimitives.ReadInt64LittleEndian(bytes));
            }

            return builder.MoveToImmutable();
        }
    }
}

public abstract partial record OperationResult
{
    /// <summary>Leases were ended.</summary>
    /// <param name="Leases">How many of the named leases existed.</param>
    /// <param name="Rows">How many rows were deleted with them.</param>
    public sealed record LeasesEnded(long Leases, long Rows) : OperationResult
    {
        internal static LeasesEnded Read(scoped ref SpanReader reader) => new(reader.I64("leases"), reader.I64("rows"));

        internal override void Write(ByteWriter writer)
        {
            writer.U8((byte)ResultKind.LeasesEnded);
            writer.WriteNumbers(Leases, Rows);
        }
    }
}
