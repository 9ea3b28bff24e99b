using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;

namespace RaftCluster.Node.Http.Leases;

/// <summary>
/// <c>PUT /v1/leases/{id}</c>: renews a lease for its full TTL, counted from before the request reached the leader.
/// </summary>
internal static class RenewLease
{
    /// <summary>Handles the request.</summary>
    public static ValueTask RespondAsync(Call call)
    {
        var problem =
            LeasePath.Read(call, out var id) ?? call.Query.RejectUnknown() ?? LeasePath.RejectOptions(call.Options);
        return problem is not null ? call.RejectAsync(problem) : LeaseRequests.KeepAliveAsync(call, id);
    }

    /// <summary>
    /// The lease's stored TTL; empty if this node does not know the lease. A renewal can't change the TTL, so
    /// <see cref="UnreadBody"/> rejects a body that names any other.
    /// </summary>
    public static (string Name, string Value)[] SettingsOf(Call call)
    {
        using var rows = call.ReadRows();
        return
            LeasePath.Read(call, out var id) is null
            && rows.Get(SystemTables.Leases, LeaseRecord.KeyOf(id), rows.Position.Revision) is { } lease
            ? [("ttl", LeasePath.FormatTtl(LeaseRecord.Read(lease.Value.Span).TtlMs))]
            : [];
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
