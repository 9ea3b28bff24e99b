using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Http.Leases;

/// <summary>
/// <c>PUT /v1/leases/{id}</c>: renews a lease for its full TTL, counted from before the request reached the leader.
/// </summary>
internal static class RenewLease
{
    public static ValueTask RespondAsync(Call call)
    {
        var problem =
            LeasePath.Read(call, out var id) ?? call.Query.RejectUnknown() ?? LeasePath.RejectOptions(call.Options);
        return problem is not null ? call.RejectAsync(problem) : LeaseRequests.KeepAliveAsync(call, id);
    }

    public static ValueTask WriteResponseAsync(Call call, Result.LeaseTime lease)
    {
        call.SetHeaders(StatusCodes.Status200OK, call.Api.Store.Applied.Revision);
        return call.EndJsonAsync(
            $"{{{ExactJson.OfId("id", lease.Id)},\"ttl\":\"{Duration.Format(lease.Ttl)}\","
                + $"\"remainingMs\":{(long)lease.Remaining.TotalMilliseconds}}}"
        );
    }
}
