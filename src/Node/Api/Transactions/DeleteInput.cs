using System.Text.Json;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>The operation that deletes a row: <c>{"op":"delete","key":"a"}</c>.</summary>
internal sealed class DeleteInput(OperationHead head, Operation.Delete parsed) : OperationInput(head)
{
    public override Operation Parsed => parsed;

    public static DeleteInput Read(ObjectReader reader, OperationHead head) =>
        new(head, new Operation.Delete(head.Table, reader.RequiredKey(head.Table)));

    public override void WriteResult(Utf8JsonWriter json, OperationResult result, long revision, RowOutput rows) =>
        json.WriteBoolean("deleted", ((OperationResult.Deleted)result).Existed);
}
