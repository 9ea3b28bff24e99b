using RaftCluster.Node.Api;

namespace RaftCluster.Node.Http.Leases;

/// <summary>
/// <c>DELETE /v1/leases/{id}</c>: ends a lease. That removes its rows, and releases the locks that it holds or waits
/// for.
/// </summary>
internal static class EndLease
{
    public static ValueTask RespondAsync(Call call)
    {
        var problem =
            LeasePath.Read(call, out var id) ?? call.Query.RejectUnknown() ?? LeasePath.RejectOptions(call.Options);
        return problem is not null
            ? call.RejectAsync(problem)
            : WritePath.RunAsync(call, new LeaseEnd(id), body: default);
    }
}
