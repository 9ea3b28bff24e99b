using System.Text.Json;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>The operation that reads a row: <c>{"op":"get","key":"a"}</c>.</summary>
internal sealed class GetInput(OperationHead head, Operation.Get parsed) : OperationInput(head)
{
    public override Operation Parsed => parsed;

    public static GetInput Read(ObjectReader reader, OperationHead head) =>
        new(head, new Operation.Get(head.Table, reader.RequiredKey(head.Table)));

    public override void WriteResult(Utf8JsonWriter json, OperationResult result, long revision, RowOutput rows)
    {
        json.WritePropertyName("row");
        if (((OperationResult.Got)result).Row is { } row)
        {
            rows(json, Table, [row], keysOnly: false);
        }
        else
        {
            json.WriteNullValue();
        }
    }
}
