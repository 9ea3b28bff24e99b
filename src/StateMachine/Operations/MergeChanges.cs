using System.Globalization;
using System.Text.Json;

namespace RaftCluster.StateMachine;

public abstract partial record Operation
{
    /// <summary>
    /// Applies transactions from another site, each in its own revision. It must be the first operation of its
    /// transaction. A list of changes that is too long for one log entry is staged: earlier entries store its chunks as
    /// rows, and this operation brings the last chunk, and applies the whole list.
    /// </summary>
    /// <param name="Sender">The site's id; 0 for this cluster's own housekeeping, such as removing tombstones.</param>
    /// <param name="Changes">
    /// An encoded list of <see cref="Sites.SiteChange"/>, or the last chunk of a staged list.
    /// </param>
    /// <param name="Staged">
    /// The key prefix in <see cref="SystemTables.Staged"/> of the list's earlier chunks; empty for none.
    /// </param>
    public sealed record MergeChanges(ulong Sender, ReadOnlyMemory<byte> Changes, ReadOnlyMemory<byte> Staged = default)
        : Operation(SystemTables.Versions)
    {
        internal override OperationKind Kind => OperationKind.MergeChanges;

        internal override string Label => "merge-changes";

        // Housekeeping only forgets tombstones, so it is accepted on a full disk too.
        internal override bool Grows => Sender != 0;

        /// <summary>Returns no keys: clients can't request this operation, and guards do not apply to it.</summary>
        public override TouchedKeys[] Touches() => [];

        internal static MergeChanges Read(scoped ref SpanReader reader) =>
            new((ulong)reader.I64("sender"), reader.LongBytes("changes"), reader.LongBytes("staged"));

        internal override void Write(ByteWriter writer)
        {
            writer.I64((long)Sender);
            writer.LongBytes(Changes.Span);
            writer.LongBytes(Staged.Span);
        }

        // It creates several revisions, so EntryApplication applies it instead.
        internal override OperationResult? Evaluate(in OperationContext context) =>
            throw new InvariantException("changes from another site must come first in their transaction");

        private protected override string Details() =>
            string.Create(NumberFormatInfo.InvariantInfo, $"of {Sender:x16} ({Changes.Length} bytes)");

        private protected override void WriteDetails(Utf8JsonWriter json)
        {
            json.WriteString("sender", Sender.ToString("x16", NumberFormatInfo.InvariantInfo));
            json.WriteNumber("length", Changes.Length);
        }
    }
}
