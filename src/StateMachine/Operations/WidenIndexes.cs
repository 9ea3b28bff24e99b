using System.Text;
using System.Text.Json;
using RaftCluster.StateMachine.Indexes;

namespace RaftCluster.StateMachine;

public abstract partial record Operation
{
    /// <summary>
    /// Follows a definition that makes indexed columns nullable, so that their indexes do not fail. The entries stay
    /// valid, because the leader has checked that no row has a hidden null in those columns.
    /// </summary>
    public sealed record WidenIndexes(string Table) : Operation(Table)
    {
        internal override OperationKind Kind => OperationKind.WidenIndexes;

        internal override string Label => "widen-indexes";

        internal override bool Grows => false;

        /// <summary>No keys are checked, because no row changes.</summary>
        public override TouchedKeys[] Touches() => [];

        internal override void Write(ByteWriter writer) => writer.WriteTable(Table);

        internal override OperationResult? Evaluate(in OperationContext context)
        {
            var rows = context.Rows;
            if (rows.Find(SystemTables.Tables, Encoding.UTF8.GetBytes(Table)) is not { Value: var definition })
            {
                return new OperationResult.Merged(Changed: false);
            }

            TableIndex.Store(
                rows,
                Table,
                TableIndex.Of(rows, Table).Select(index => IndexRules.Widen(definition, index))
            );
            return new OperationResult.Merged(Changed: true);
        }

        private protected override string Details() => BytesText.Format(Table);

        private protected override void WriteDetails(Utf8JsonWriter json) => json.WriteString("table", Table);
    }
}
