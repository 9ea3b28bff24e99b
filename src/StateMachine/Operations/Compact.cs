using System.Text.Json;

namespace RaftCluster.StateMachine;

public abstract partial record Operation
{
    /// <summary>
    /// Drops history. Revisions older than the given one become unreadable, and are deleted in the background. Current
    /// rows are never dropped.
    /// </summary>
    /// <param name="Revision">
    /// The oldest revision that stays readable; at least 1. It is capped at the newest revision.
    /// </param>
    /// <param name="Raises">
    /// Whether to jump ahead to a future revision, which is created without a change; those in between are skipped.
    /// Such an operation must be alone in its transaction, and needs a later entry format.
    /// </param>
    /// <remarks>
    /// Raising serves clients of etcd, which know only revisions. Example: a client has watched etcd up to 900, and
    /// moves to a cluster at 500. New changes would reuse 501 to 900, and the client would miss them. So an import
    /// from etcd raises the revision. The client gets "compacted", and reads again.
    /// </remarks>
    public sealed record Compact(long Revision, bool Raises = false) : Operation(SystemTables.Tables)
    {
        /// <summary>
        /// The highest revision to jump to. Programs that store numbers as doubles, as JavaScript does, can still
        /// distinguish it from the next.
        /// </summary>
        public const long HighestRaise = 1L << 52;

        internal override OperationKind Kind => Raises ? OperationKind.Raise : OperationKind.Compact;

        internal override string Label => "compact";

        // It frees space, so it is accepted on a full disk too.
        internal override bool Grows => false;

        /// <summary>It changes no current row, so it touches no keys.</summary>
        public override TouchedKeys[] Touches() => [];

        internal static Compact Read(scoped ref SpanReader reader, bool raises)
        {
            var oldestRevision = reader.I64("oldest revision");
            reader.Require(oldestRevision >= 1, "oldest revision is below 1");
            return new Compact(oldestRevision, raises);
        }

        internal override void Write(ByteWriter writer)
        {
            Expect.That(Revision >= 1, "the compaction revision must be at least 1");
            writer.I64(Revision);
        }

        internal override OperationResult? Evaluate(in OperationContext context) =>
            new OperationResult.Compacted(Raises ? context.Rows.Raise(Revision) : context.Rows.Compact(Revision));

        private protected override string Details() => $"below {Revision}{(Raises ? ", which happens now" : "")}";

        private protected override void WriteDetails(Utf8JsonWriter json)
        {
            json.WriteNumber("revision", Revision);
            if (Raises)
            {
                json.WriteBoolean("raise", true);
            }
        }
    }
}

public abstract partial record OperationResult
{
    /// <summary>What <see cref="Operation.Compact"/> did.</summary>
    /// <param name="Floor">The oldest revision that can be read from now on.</param>
    public sealed record Compacted(long Floor) : OperationResult
    {
        internal static Compacted Read(scoped ref SpanReader reader) => new(reader.I64("oldest revision"));

        internal override void Write(ByteWriter writer)
        {
            writer.U8((byte)ResultKind.Compacted);
            writer.I64(Floor);
        }
    }
}
