using System.Text.Json;

namespace RaftCluster.StateMachine;

public abstract partial record Operation
{
    /// <summary>
    /// Replays a change from another store. A transaction of imports creates several revisions in sequence, and stops
    /// before the first that fails.
    /// </summary>
    /// <param name="Key">1 to 1,572,864 bytes.</param>
    /// <param name="Lease">The lease that the row is on; 0 for none.</param>
    /// <param name="Version">The row's version afterwards: 1 recreates the row, and 0 deletes it.</param>
    /// <param name="BeginsRevision">Whether it starts a new revision after the previous operation.</param>
    public sealed record Import(
        string Table,
        ReadOnlyMemory<byte> Key,
        ReadOnlyMemory<byte> Value,
        long Lease,
        long Version,
        bool BeginsRevision
    ) : Operation(Table)
    {
        /// <summary>
        /// The highest version that can be imported. It is low enough that later writes can't overflow.
        /// </summary>
        public const long HighestVersion = 1L << 52;

        internal override OperationKind Kind => OperationKind.Import;

        internal override string Label => "import";

        // A delete needs no disk space, so it is accepted on a full disk too.
        internal override bool Grows => Version > 0;

        public override TouchedKeys[] Touches() => [TouchedKeys.Row(Table, Key, writes: true)];

        internal static Import Read(scoped ref SpanReader reader)
        {
            var begins = reader.Flag("flags");
            var table = reader.ReadTable();
            var key = reader.ReadKey();
            var lease = reader.I64("lease id");
            var version = reader.I64("version");
            reader.Require(lease >= 0 && version is >= 0 and <= HighestVersion, "lease or version is out of range");
            return new Import(table, key, reader.LongBytes("value"), lease, version, begins);
        }

        internal override void Write(ByteWriter writer)
        {
            Expect.That(Lease >= 0 && Version is >= 0 and <= HighestVersion, "lease and version must be in range");
            writer.Flag(BeginsRevision);
            writer.WriteTable(Table);
            writer.WriteKey(Key.Span);
            writer.WriteNumbers(Lease, Version);
            writer.LongBytes(Value.Span);
        }

        internal override OperationResult? Evaluate(in OperationContext context)
        {
            // Version 1 deletes too, so that the put below creates the row anew, with this revision as its first.
            var existed = Version <= 1 && context.Rows.Delete(Table, Key.Span);
            if (Version == 0)
            {
                return new OperationResult.Deleted(existed);
            }

            var put = new Put(Table, Key, Value, ContentType: null, new LeaseChoice(Lease, TtlMs: 0));
            if (put.Evaluate(context) is null)
            {
                // Null means that the put has failed the transaction, as when the lease does not exist.
                return null;
            }

            context.Rows.SetVersion(Table, Key.Span, Version);
            return new OperationResult.Written(Key, Version, Lease);
        }

        private protected override string Details() =>
            Version == 0
                ? $"{FormatRow(Key)} as deleted"
                : $"{FormatRow(Key)} ({Value.Length} bytes) as version {Version}";

        private protected override void WriteDetails(Utf8JsonWriter json)
        {
            WriteRow(json, Key);
            json.WriteNumber("valueLength", Value.Length);
            json.WriteNumber("lease", Lease);
            json.WriteNumber("version", Version);
            json.WriteBoolean("beginsRevision", BeginsRevision);
        }
    }
}
