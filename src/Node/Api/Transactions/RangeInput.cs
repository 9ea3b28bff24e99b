using System.Text.Json;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>The operation that reads a range: <c>{"op":"range","prefix":"a/","limit":10}</c>.</summary>
internal sealed class RangeInput(OperationHead head, Operation.Range parsed) : OperationInput(head)
{
    public override Operation Parsed => parsed;

    public static RangeInput Read(ObjectReader reader, OperationHead head)
    {
        var range = reader.Range(head.Table);
        var limit = (int)(reader.Integer("limit", 1, Operation.Range.MaximumLimit) ?? Operation.Range.MaximumLimit);
        var keys = reader.Flag("keys");
        var count = reader.Flag("count");
        var order = reader.Text("order");
        if (order is not (null or "asc" or "desc"))
        {
            reader.Fail("order", "must be asc or desc");
        }

        return new(head, new Operation.Range(head.Table, range.Start, range.End, limit, keys, count, order == "desc"));
    }

    public override void WriteResult(Utf8JsonWriter json, OperationResult result, long revision, RowOutput rows)
    {
        var ranged = (OperationResult.Ranged)result;
        if (!parsed.CountOnly)
        {
            json.WriteStartArray("items");
            rows(json, parsed.Table, ranged.Rows.AsSpan(), parsed.KeysOnly);
            json.WriteEndArray();
        }

        json.WriteNumber("count", ranged.Count);
        json.WriteBoolean("more", ranged.More);
    }
}
