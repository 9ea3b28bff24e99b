using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Http;

/// <summary>Serves the requests that reach the core's routes, but are about tables without a leader.</summary>
internal interface ILeaderlessHandlers
{
    /// <summary>Serves any method for one row of the table, or for its rows.</summary>
    ValueTask ServeRowsAsync(Call call, Table table);

    /// <summary>Serves a transaction; null if it is not of a kind that such a table accepts.</summary>
    Task? TryTransact(Call call, TransactionInput input, byte[] body);

    /// <summary>Sets a member's zone or weight.</summary>
    ValueTask PlaceMemberAsync(Call call, string member, Dictionary<string, string> fields, byte[] body);
}
