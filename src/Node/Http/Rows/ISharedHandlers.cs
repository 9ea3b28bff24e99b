using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Operations.Supervision;

namespace RaftCluster.Node.Http;

/// <summary>
/// Serves the requests that reach the core's routes, but involve other sites. A shared row may have a home: the one
/// site that may write it. Each <c>Try</c> method returns null if this cluster serves the request as usual.
/// </summary>
internal interface ISharedHandlers
{
    /// <param name="serveLocally">Serves the request in this cluster, if that turns out to be the home.</param>
    Task? TryServeAtHome(Call call, Handler serveLocally);

    Task? TryTransactAtHome(Call call, TransactionInput input, byte[] body);

    Task? TryBatchAtHome(Call call, BatchItem[] items, byte[] body);

    /// <summary>Reads or resolves the concurrent versions of a row.</summary>
    ValueTask ServeVersionsAsync(Call call, Table table);

    /// <summary>The rights of another site's token for the table in the path; null for none.</summary>
    Caller? CallerForRows(Call call, Caller site);

    /// <summary>The rights of another site's token in a transaction or a batch; null for none.</summary>
    Caller? CallerForTransactions(Call call, Caller site);

    /// <summary>The check of <c>/readyz?sites=true</c>.</summary>
    /// <param name="asksLeader">Whether a follower may ask the leader, which alone runs the links.</param>
    ValueTask<Check> CheckLinksAsync(Call call, bool asksLeader);
}
