using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Http;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// The HTTP handlers for conflicts in a table that several clusters share. Concurrent writes at two clusters leave a
/// row with several versions. A client reads them all, with a token that identifies them (the context). It resolves the
/// conflict with a write that sends this context back.
/// </summary>
internal static class SharedRow
{
    /// <summary>
    /// Serves a request that is about the versions of a row: a read with <c>?conflicts=true</c>, or a write whose
    /// header <c>Raft-Resolve</c> has the context of the versions that it replaces.
    /// </summary>
    public static ValueTask RespondAsync(Call call, Table table)
    {
        if (!call.IsWrite)
        {
            return GetAsync(call, table);
        }

        if (call.Options.Replicas?.Resolve is { } context)
        {
            return ResolveAsync(call, table, context);
        }

        return call.RejectAsync(
            Problem.Malformed(
                "conflicts",
                "conflicts applies only to reads: in a write, send the context of the versions to replace as "
                    + "Raft-Resolve"
            )
        );
    }

    private static async ValueTask ResolveAsync(Call call, Table table, string context)
    {
        var problem = Routes.ReadKey(call, out var key) ?? call.Query.RejectUnknown();
        var removes = HttpMethods.IsDelete(call.Method);
        if (problem is null && !removes && !HttpMethods.IsPut(call.Method))
        {
            problem = Problem.Malformed(HeaderNames.Resolve, "Raft-Resolve is allowed only with PUT and DELETE");
        }

        if (problem is null && removes)
        {
            // A delete has no body. Its null value makes the resolution remove the row.
            await WritePath.RunAsync(call, new SharedResolution(table.Name, key, null, context), body: default);
            return;
        }

        using var request = await JsonRequest.ReadOrRejectAsync(call, problem, call.Api.Options.MaxValue);
        if (request is not null)
        {
            await WritePath.RunAsync(call, new SharedResolution(table.Name, key, request.Json, context), request.Body);
        }
    }

    /// <summary>
    /// Serves <c>GET …/rows/{key}?conflicts=true</c>: all versions, and the context of a write that replaces them.
    /// </summary>
    public static ValueTask GetAsync(Call call, Table table)
    {
        var problem = call.Query.TakeFlag("conflicts", out var wantsVersions);
        if (problem is null && !wantsVersions)
        {
            // With conflicts=false it is an ordinary read.
            return ReadRow.RespondAsync(call);
        }

        problem = Routes.ReadKey(call, out var key) ?? problem ?? call.Query.RejectUnknown("conflicts");
        return problem is not null ? call.RejectAsync(problem) : SharedConflicts.RespondAsync(call, table, key);
    }
}
