using System.Globalization;
using System.Text.Json;

namespace RaftCluster.StateMachine;

public abstract partial record Operation
{
    /// <summary>Applies transactions of another site, each in a revision of its own. It is the first operation of its transaction.</summary>
    /// <param name="Sender">The site's id; 0 for this cluster's own housekeeping.</param>
    /// <param name="Changes">A list of <see cref="Sites.SiteChange"/>, or its end.</param>
    /// <param name="Staged">The prefix of the keys in <see cref="SystemTables.Staged"/> that have the list's beginning; empty for none.</param>
    public sealed record MergeChanges(ulong Sender, ReadOnlyMemory<byte> Changes, ReadOnlyMemory<byte> Staged = default) : Operation(SystemTables.Versions)
    {
        internal override OperationKind Kind => OperationKind.MergeChanges;

        internal override string Label => "merge-changes";

        internal override byte Format => EntryFormats.OfLeaderless;

        internal override bool Grows => Sender != 0;

        /// <summary>Names none: no client can ask for this operation, and no guard refuses it.</summary>
        public override TouchedKeys[] Touches() => [];

        internal static MergeChanges Read(scoped ref SpanReader reader) => new((ulong)reader.I64("sender"), reader.LongBytes("changes"), reader.LongBytes("staged"));

        internal override void Write(ByteWriter writer)
        {
            writer.I64((long)Sender);
            writer.LongBytes(Changes.Span);
            writer.LongBytes(Staged.Span);
        }

        // It makes several revisions, so EntryApplication does it.
        internal override OperationResult? Evaluate(in OperationContext context) => throw new InvariantException("changes of a site stand first in their transaction");

        private protected override string Details() => string.Create(NumberFormatInfo.InvariantInfo, $"of {Sender:x16} ({Changes.Length} bytes)");

        private protected override void WriteDetails(Utf8JsonWriter json)
        {
            json.WriteString("sender", Sender.ToString("x16", NumberFormatInfo.InvariantInfo));
            json.WriteNumber("length", Changes.Length);
        }
    }
}
