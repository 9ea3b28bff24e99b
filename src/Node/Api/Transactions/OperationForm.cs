using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Api;

/// <summary>A kind of operation that a transaction may contain, with its parser.</summary>
/// <param name="Name">Its <c>op</c>.</param>
/// <param name="Read">Parses the members that are specific to it.</param>
internal sealed record OperationForm(
    string Name,
    OperationEffect Effect,
    Func<ObjectReader, OperationHead, OperationInput> Read
)
{
    /// <summary>All of them, in the order in which messages name them.</summary>
    public static readonly OperationForm[] All =
    [
        new("put", OperationEffect.WritesRow, PutInput.Read),
        new("delete", OperationEffect.WritesRow, DeleteInput.Read),
        new("deleteRange", OperationEffect.WritesRows, DeleteRangeInput.Read),
        new("get", OperationEffect.Reads, GetInput.Read),
        new("range", OperationEffect.Reads, RangeInput.Read),
        new("patch", OperationEffect.WritesRow, MergePatchInput.Read),
        new("add", OperationEffect.WritesRow, AddInput.Read),
        new("append", OperationEffect.WritesRow, AppendInput.Read),
    ];

    /// <summary>Reads the member <c>op</c>; null when it names no known operation.</summary>
    public static OperationForm? ReadOp(ObjectReader reader)
    {
        var name = reader.Text("op") ?? "";
        foreach (var form in All)
        {
            if (form.Name == name)
            {
                return form;
            }
        }

        var names = Array.ConvertAll(All, form => form.Name);
        reader.Fail(
            "op",
            name.Length == 0
                ? $"is missing: specify one of {string.Join(", ", names)}"
                : $"must be one of {string.Join(", ", names)}{NearestName.Hint(name, names)}"
        );
        return null;
    }

    /// <summary>Lists the names of the operations with a given effect, for a message.</summary>
    public static string List(OperationEffect effect)
    {
        var names = All.Where(form => form.Effect == effect).Select(form => form.Name).ToArray();
        return $"{string.Join(", ", names[..^1])} or {names[^1]}";
    }
}

internal enum OperationEffect
{
    /// <summary>It changes nothing, so it need not go through the log.</summary>
    Reads,

    /// <summary>It writes one row, so it may be an item of a batch.</summary>
    WritesRow,

    /// <summary>It writes any number of rows.</summary>
    WritesRows,
}
