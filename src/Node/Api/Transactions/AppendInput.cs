using System.Text.Json;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>The operation that appends to a value: <c>{"op":"append","key":"a","value":"…"}</c>.</summary>
internal sealed class AppendInput(OperationHead head, Operation.Append parsed) : OperationInput(head)
{
    public override Operation Parsed => parsed;

    public static AppendInput Read(ObjectReader reader, OperationHead head)
    {
        if (TableNames.HasObjects(head.Table))
        {
            reader.Fail("table", "stores JSON objects, and append works only on kv: use patch instead");
        }

        var key = reader.RequiredKey(head.Table);
        var value = OpaqueValue.Read(reader, head.MaxValueLength);
        var contentType = reader.Text("contentType");
        if (contentType is not null && MediaTypes.Check(contentType) is { } error)
        {
            reader.Fail("contentType", error);
        }

        // The limit for the row's value after the append, which is known only when the entry is applied.
        var maxLength = Math.Min(head.MaxValueLength, Transaction.MaximumComputedValueLength);
        return new(head, new Operation.Append(head.Table, key, value, contentType, maxLength));
    }

    public override void WriteResult(Utf8JsonWriter json, OperationResult result, long revision, RowOutput rows) =>
        WriteVersion(json, revision, ((OperationResult.Written)result).Version);
}
