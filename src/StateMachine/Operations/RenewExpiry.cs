using System.Globalization;
using System.Text.Json;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.StateMachine;

public abstract partial record Operation
{
    /// <summary>Records, for the other sites, that the shared rows on a lease last a full TTL from now.</summary>
    /// <param name="Lease">A lease that a put with a TTL created. For any other lease, nothing happens.</param>
    public sealed record RenewExpiry(long Lease) : Operation(SystemTables.Leases)
    {
        internal override OperationKind Kind => OperationKind.RenewExpiry;

        internal override string Label => "renew-expiry";

        /// <summary>False, so that a keep-alive is accepted even when the disk is full.</summary>
        internal override bool Grows => false;

        /// <summary>
        /// None: these keys are for access checks, and requests on leases have their own access rules.
        /// </summary>
        public override TouchedKeys[] Touches() => [];

        internal static RenewExpiry Read(scoped ref SpanReader reader) => new(reader.I64("lease id"));

        internal override void Write(ByteWriter writer) => writer.I64(Lease);

        /// <summary>Extends the rows. The result says whether the lease exists and was created by a put.</summary>
        internal override OperationResult? Evaluate(in OperationContext context) =>
            new OperationResult.Merged(RowExpiry.Renew(context.Rows, context.Shared, Lease));

        private protected override string Details() => Lease.ToString(NumberFormatInfo.InvariantInfo);

        private protected override void WriteDetails(Utf8JsonWriter json) => json.WriteNumber("lease", Lease);
    }
}
