using System.Text.Json;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>The operation that deletes a range: <c>{"op":"deleteRange","prefix":"a/"}</c>.</summary>
internal sealed class DeleteRangeInput(OperationHead head, Operation.DeleteRange parsed) : OperationInput(head)
{
    public override Operation Parsed => parsed;

    public static DeleteRangeInput Read(ObjectReader reader, OperationHead head)
    {
        var range = reader.Range(head.Table);
        var all = reader.Flag("all");
        if (!all && range.Start.IsEmpty && range.End.IsEmpty)
        {
            reader.Fail("", "covers every row: to remove them all, specify \"all\":true");
        }

        return new(head, new Operation.DeleteRange(head.Table, range.Start, range.End));
    }

    public override void WriteResult(Utf8JsonWriter json, OperationResult result, long revision, RowOutput rows) =>
        json.WriteNumber("deleted", ((OperationResult.RangeDeleted)result).Count);
}
