using System.Text;
using System.Text.Json;

namespace RaftCluster.StateMachine;

public abstract partial record Operation
{
    /// <summary>
    /// Replaces one of the records that a subscription stores outside the rows, such as its position or its webhook's
    /// secrets, or adds a delta to its position. This creates no revision.
    /// </summary>
    /// <param name="Part">Which record; none to only check the term and the definition.</param>
    /// <param name="Content">The record's content; empty to remove the record. Log dumps never show it.</param>
    /// <param name="Term">The leader's term: in an entry of another term the transaction fails. 0 for any.</param>
    /// <param name="Definition">
    /// The revision that the subscription's row must have, or the transaction fails. Unlike for the term, 0 is checked
    /// too: it requires that there is no row. <see cref="AnyDefinition"/> skips the check.
    /// </param>
    public sealed record SaveProgress(
        string Name,
        ProgressPart Part,
        ReadOnlyMemory<byte> Content,
        long Term = 0,
        long Definition = 0
    ) : Operation(SystemTables.Subscriptions)
    {
        /// <summary>The value of <see cref="Definition"/> that accepts any revision of the row.</summary>
        public const long AnyDefinition = -1;

        internal override OperationKind Kind => OperationKind.SaveProgress;

        internal override string Label => "save-progress";

        /// <summary>Its record is outside the rows, so a full disk does not reject it like a put.</summary>
        internal override bool Grows => false;

        /// <summary>It touches no rows, so there are no keys to check against token scopes or lock guards.</summary>
        public override TouchedKeys[] Touches() => [];

        internal static SaveProgress Read(scoped ref SpanReader reader)
        {
            var name = reader.Text(FieldLimits.MaximumKeyLength, "name");
            var part = (ProgressPart)reader.U8("part");
            // Delta is the highest part.
            reader.Require(name.Length > 0 && part <= ProgressPart.Delta, "name or part is unknown");
            var term = reader.I64("term");
            var definition = reader.I64("definition");
            return new SaveProgress(name, part, reader.LongBytes("content"), term, definition);
        }

        internal override void Write(ByteWriter writer)
        {
            writer.Text(Name, FieldLimits.MaximumKeyLength, "a name must be within its limits");
            writer.U8((byte)Part);
            writer.I64(Term);
            writer.I64(Definition);
            writer.LongBytes(Content.Span);
        }

        internal override OperationResult? Evaluate(in OperationContext context)
        {
            var row = context.Rows.GetMetadata(Table, Encoding.UTF8.GetBytes(Name));
            // A former leader must not overwrite its successor's progress, nor save any for a changed subscription.
            var isOfOtherTerm = Term != 0 && Term != context.Rows.Term;
            var hasDefinitionChanged = Definition != AnyDefinition && Definition != row.Revision;
            if (isOfOtherTerm || hasDefinitionChanged)
            {
                // TableChanged serves for both cases: the proposer's view of the subscription is outdated.
                return context.Fail(FailureKind.TableChanged, Table);
            }

            if (Part != ProgressPart.None)
            {
                // The record names the subscription's row as it is now. A null record removes the stored one.
                var record = Content.IsEmpty ? null : new ProgressRecord(row.Created, row.Revision, Content);
                (context.Rows.Progress ??= []).Add((Name, Part, record));
            }

            // Nothing is merged here. That result is reused because its only content is whether something has changed.
            return new OperationResult.Merged(Changed: Part != ProgressPart.None);
        }

        private protected override string Details() =>
            $"{BytesText.Format(Name)} {PartName}, {Content.Length} bytes{(Term > 0 ? $" in term {Term}" : "")}";

        private protected override void WriteDetails(Utf8JsonWriter json)
        {
            json.WriteString("name", Name);
            json.WriteString("part", PartName);
            json.WriteNumber("bytes", Content.Length);
            json.WriteNumber("term", Term);
        }

        private string PartName => JsonNamingPolicy.CamelCase.ConvertName(Part.ToString());
    }
}
