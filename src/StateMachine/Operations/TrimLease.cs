using System.Collections.Immutable;
using System.Text.Json;
using RaftCluster.StateMachine.Leases;

namespace RaftCluster.StateMachine;

public abstract partial record Operation
{
    /// <summary>
    /// Removes some rows of a lease as its end would, but keeps the lease. A lease whose keys do not fit into memory
    /// together is trimmed in steps before it is ended.
    /// </summary>
    /// <param name="Created">
    /// The revision that created the lease, so that a newer lease with the same id keeps its rows.
    /// </param>
    /// <param name="Term">
    /// The Raft term in which the leader found the lease expired; 0 if it is revoked. In an entry of another term the
    /// operation does nothing, because the leader may have missed keep-alives while it was not leading.
    /// </param>
    /// <param name="Rows">The rows to remove. Those that are no longer on the lease are skipped.</param>
    public sealed record TrimLease(long Lease, long Created, long Term, ImmutableArray<RowName> Rows)
        : Operation(SystemTables.Leases)
    {
        internal override OperationKind Kind => OperationKind.TrimLease;

        internal override string Label => "trim-lease";

        internal override bool Grows => false;

        /// <summary>
        /// No keys are checked against scopes and guards: requests for leases have their own access rules.
        /// </summary>
        public override TouchedKeys[] Touches() => [];

        internal static TrimLease Read(scoped ref SpanReader reader)
        {
            var lease = reader.I64("lease id");
            var created = reader.I64("revision");
            var term = reader.I64("term");
            reader.Require(lease > 0 && term >= 0, "lease id or term is out of range");
            var rows = new RowName[reader.U16("row count")];
            for (var at = 0; at < rows.Length; at++)
            {
                rows[at] = new RowName(reader.ReadTable(), reader.ReadKey());
            }

            return new TrimLease(lease, created, term, [.. rows]);
        }

        internal override void Write(ByteWriter writer)
        {
            writer.WriteNumbers(Lease, Created, Term);
            writer.U16(Rows.Length, "the rows of a step must be within their limit");
            foreach (var (table, key) in Rows)
            {
                writer.WriteTable(table);
                writer.WriteKey(key.Span);
            }
        }

        internal override OperationResult? Evaluate(in OperationContext context)
        {
            var rows = context.Rows;
            var isOfOtherTerm = Term != 0 && Term != rows.Term;
            if (isOfOtherTerm || rows.Find(SystemTables.Leases, LeaseRecord.KeyOf(Lease))?.Created != Created)
            {
                return new OperationResult.LeasesEnded(Leases: 0, Rows: 0);
            }

            // This tells shared tables that the rows expire, although their lease still exists.
            rows.TrimmedLease = Lease;
            rows.IsExpiring = Term != 0;
            var deletedRows = 0L;
            foreach (var (table, key) in Rows)
            {
                if (rows.GetMetadata(table, key.Span).Lease == Lease && rows.Delete(table, key.Span))
                {
                    deletedRows++;
                }
            }

            rows.IsExpiring = false;
            return new OperationResult.LeasesEnded(Leases: 0, Rows: deletedRows);
        }

        private protected override string Details() =>
            $"{Lease} by {Rows.Length} rows" + (Term > 0 ? $" in term {Term}" : "");

        private protected override void WriteDetails(Utf8JsonWriter json)
        {
            json.WriteNumber("lease", Lease);
            json.WriteNumber("rows", Rows.Length);
            json.WriteNumber("term", Term);
        }
    }
}
