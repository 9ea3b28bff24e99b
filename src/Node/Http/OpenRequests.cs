using RaftCluster.Node.Api;
using RaftCluster.Node.Http.Access;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.Node.Platform.Connections;

namespace RaftCluster.Node.Http;

/// <summary>
/// Limits the memory of all open requests, of the HTTP API and of etcd's. A short request needs a slot: a fixed amount
/// of memory. Long-lived requests (streams), such as feeds, have their own pool, so that they can't block short ones.
/// Each reservation has an owner, usually the caller's name, who may use only a share of a pool.
/// </summary>
internal static class OpenRequests
{
    /// <summary>A request of any route counts as long-lived if it may wait for longer than this.</summary>
    public static readonly TimeSpan LongWait = TimeSpan.FromMinutes(1);

    /// <summary>
    /// Reserves a slot for a request that its connection's slots do not cover, before it is authenticated.
    /// </summary>
    /// <returns>The error; null if the request may continue.</returns>
    public static Problem? ReserveSlot(Call call)
    {
        var budgets = call.Api.Budgets;
        var connection = call.Http.Features.Get<TrackedConnection>()!;
        var owner = OwnerByCredentials(call);
        // A connection comes with slots for a few requests. Further concurrent ones need more from the node's budget.
        if (connection.LacksRequestMemory && !connection.TryCoverRequests(budgets.Requests, owner))
        {
            return Reject(budgets.Requests);
        }

        // When the port nears its limit of connections, each busy connection is charged to its caller, so that one
        // caller can't take them all. LacksOwner says that this is the case now, and that this connection is not
        // charged yet.
        if (
            connection.LacksOwner
            && NeedsShare(call, owner)
            && !connection.Charges.TryCoverShortRequests(budgets, owner)
        )
        {
            return Reject(budgets.BusySockets);
        }

        return null;
    }

    /// <summary>Reserves memory for a long-lived request, until it ends.</summary>
    /// <returns>The error; null if the request may continue.</returns>
    public static Problem? ReserveStream(Call call)
    {
        var budgets = call.Api.Budgets;
        var http = call.Http;
        // Without tokens there is no BudgetOwner, and each connection has its own share.
        var owner = call.BudgetOwner ?? http.Connection.Id;
        if (budgets.Streams.TryReserve(RequestSlots.Cost + BytesOfHead(call), owner) is not { } memory)
        {
            return Reject(budgets.Streams);
        }

        // The connection itself is charged too while it has a stream. BeginStream returns the pool that rejects that.
        var connection = http.Features.Get<TrackedConnection>();
        if (connection?.Charges.BeginStream(budgets, call.BudgetOwner, owner) is { } full)
        {
            memory.Dispose();
            return Reject(full);
        }

        // The request no longer counts as a short one, so release the charge for those if it was the only one.
        connection?.ReleaseOwnerIfIdle();
        http.Response.OnCompleted(() =>
        {
            connection?.Charges.EndStream();
            memory.Dispose();
            return Task.CompletedTask;
        });
        return null;
    }

    /// <summary>
    /// Whether a request counts against its caller's share. Without tokens, callers can't be told apart. A health probe
    /// ends at once, and must not fail because anonymous clients have used up their common share. Any other read may
    /// last long: as a WebSocket, or with a response that is never read.
    /// </summary>
    private static bool NeedsShare(Call call, string owner) =>
        call.Api.Authenticator is not null && (owner != MemoryBudget.Anonymous || !IsProbe(call));

    private static bool IsProbe(Call call) =>
        (HttpMethods.IsGet(call.Method) || HttpMethods.IsHead(call.Method))
        && call.Target.Path is "/livez" or "/readyz" or "/health" or "/version";

    private static Problem Reject(MemoryBudget pool) =>
        new(
            ProblemCode.Overloaded,
            $"too many open requests: the node's budget '{pool.Name}', or this caller's share of it, is used up; "
                + "nothing was done"
        )
        {
            Retryable = true,
        };

    /// <summary>
    /// The memory for a request's target and headers, which are retained as UTF-16, the target twice.
    /// </summary>
    private static long BytesOfHead(Call call)
    {
        var characters = 2L * (call.Target.Path.Length + call.Target.Query.Length);
        foreach (var (name, values) in call.Request.Headers)
        {
            foreach (var value in values)
            {
                characters += name.Length + (value?.Length ?? 0);
            }
        }

        return sizeof(char) * characters;
    }

    /// <summary>
    /// The budget owner for a request's credentials. A token that this node does not know yet counts as anonymous.
    /// </summary>
    private static string OwnerByCredentials(Call call)
    {
        if (call.Api.Authenticator is not { } authenticator)
        {
            return call.Http.Connection.Id;
        }

        var security = call.Api.Options.Security;
        var caller =
            authenticator.Find(HttpCredentials.Of(call.Request, security))
            ?? authenticator.Find(call.Api.Etcd.CredentialsOf(call.Request, security));
        return caller?.Name ?? MemoryBudget.Anonymous;
    }
}
