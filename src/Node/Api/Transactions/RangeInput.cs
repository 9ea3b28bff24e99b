using System.Text.Json;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>The operation that reads a range: <c>{"op":"range","prefix":"a/","limit":10}</c>.</summary>
internal sealed class RangeInput(OperationHead head, Operation.Range stated) : OperationInput(head)
{
    /// <inheritdoc/>
    public override Operation Stated => stated;

    /// <summary>Parses the operation's members.</summary>
    public static RangeInput Read(ObjectReader reader, OperationHead head)
    {
        var range = reader.Range(head.Table);
        var limit = (int)(reader.Whole("limit", 1, Operation.Range.MaximumLimit) ?? Operation.Range.MaximumLimit);
        var keys = reader.Switch("keys");
var count = reader.Switch("count");
        var order = reader.Text("order");
        if (order is not (null or "asc" or "desc"))
        {
            reader.Fail("order", "is asc or desc");
        }

        return new(head, new Operation.Range(head.Table, range.Start, range.End, limit, keys, count, order == "desc"));
    }

    /// <inheritdoc/>
    public override void WriteResult(Utf8JsonWriter json, OperationResult result, long revision, RowOutput rows)
    {
        var ranged = (OperationResult.Ranged)result;
        if (!stated.CountOnly)
        {
            json.WriteStartArray("items");
            rows(json, stated.Table, ranged.Rows.AsSpan(), stated.KeysOnly);
            json.WriteEndArray();
        }

        json.WriteNumber("count", ranged.Count);
        json.WriteBoolean("more", ranged.More);
    }
}
