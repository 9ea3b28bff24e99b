using RaftCluster.Node.Api;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http;

/// <summary><c>DELETE</c> of a table's rows: removes every row whose key has a prefix, in one revision.</summary>
internal static class DeleteRange
{
    public static ValueTask RespondAsync(Call call)
    {
        // Each check returns null if it passes. The first problem skips the remaining checks.
        var problem = TablePath.ReadForWriting(call, out var table);
        byte[]? prefix = null;
        var bounds = KeyRange.All;
        var all = false;
        problem ??= call.Query.TakeBound("prefix", out prefix, table);
        problem ??= RangeParameters.ReadRange(in call.Query, table, out bounds);
        problem ??= call.Query.TakeFlag("all", out all);
        problem ??= call.Query.RejectUnknown("prefix", "start", "end", "all");
        problem ??= (prefix, all) switch
        {
            (null or [], _) when !bounds.Start.IsEmpty || !bounds.End.IsEmpty => Problem.Malformed(
                bounds.Start.IsEmpty ? "end" : "start",
                "start and end require a prefix in a range delete; to delete an arbitrary range, use a transaction"
            ),
            (null or [], false) => Problem.Malformed(
                "prefix",
                "prefix is empty: to remove every row, specify all=true"
            ),
            ({ Length: > 0 }, true) => Problem.Malformed(
                "all",
                "all and a prefix are both specified: use only one of them"
            ),
            _ => null,
        };

        if (problem is not null)
        {
            return call.RejectAsync(problem);
        }

        return WritePath.RunAsync(call, new RangeWrite(table, KeyRange.Prefix(prefix).Within(bounds)), body: default);
    }
}
