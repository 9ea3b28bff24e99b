using System.Text.Json;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>The operation that merges JSON into a row: <c>{"op":"patch","key":"a","value":{…}}</c>.</summary>
internal sealed class MergePatchInput(OperationHead head, Operation.Patch parsed, JsonElement value)
    : OperationInput(head)
{
    public override Operation Parsed => parsed;

    /// <summary>Parses the operation's members. Its value is filled in later, by <see cref="Bind"/>.</summary>
    public static MergePatchInput Read(ObjectReader reader, OperationHead head) =>
        new(
            head,
            new Operation.Patch(head.Table, reader.RequiredKey(head.Table), Value: default, MustExist: false),
            reader.Required("value")
        );

    /// <summary>
    /// Validates the patch against its table's definition, and puts it into the operation to propose. Returns the
    /// error, with its path inside the member <c>value</c>, or null.
    /// </summary>
    public override ValidationError? Bind(Table table, DefaultsContext moment, out Operation bound)
    {
        var patch = parsed;
        var fault = PatchInput.Bind(table.Definition, value, ref patch);
        bound = patch;
        return fault?.In("value");
    }

    public override void WriteResult(Utf8JsonWriter json, OperationResult result, long revision, RowOutput rows)
    {
        var patched = (OperationResult.Patched)result;
        json.WriteBoolean("found", patched.Found);
        if (patched.Found)
        {
            WriteVersion(json, revision, patched.Version);
        }
    }
}
