using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>Checks a parsed request against its token, by the keys and leases that it says it touches.</summary>
internal static class RequestAccess
{
    /// <summary>Of a transaction, and whether its token may write, if it does.</summary>
    public static Problem? OfTransaction(RequestContext request, TransactionInput transaction) =>
        request.Caller is null or { Right: Right.Admin } or { Right: Right.Write, IsLimited: false }
            ? null
            : Of(request, request.Caller, transaction.Touches(), transaction.Leases());

    /// <summary>Of all that a batch writes.</summary>
    public static Problem? OfBatch(RequestContext request, BatchItem[] items) => request.Caller is not { IsLimited: true }
        ? null
        : Of(request, request.Caller, items.SelectMany(item => item.Input.Touches()), items.SelectMany(item => item.Input.Leases()));

    /// <summary>Of a lease that rows are put on, or that is kept alive.</summary>
    public static Problem? OfLease(RequestContext request, Caller caller, long lease)
    {
        using var rows = request.Node.Store.Read();
        return LeaseScopes.MayUse(caller, rows, lease) ? null : caller.Beyond($"all that is on lease {lease}, or for what its maker put there");
    }

    private static Problem? Of(RequestContext request, Caller caller, IEnumerable<TouchedKeys> touched, IEnumerable<long> leases) =>
        touched.Select(caller.Require).FirstOrDefault(problem => problem is not null)
        ?? (caller.IsLimited ? leases.Distinct().Select(lease => OfLease(request, caller, lease)).FirstOrDefault(problem => problem is not null) : null);
}
