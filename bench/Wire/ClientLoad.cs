using System.Net;
using RaftCluster.Bench.Load;

namespace RaftCluster.Bench.Wire;

/// <summary>
/// The load of a number of clients on one node. The clients are distributed over connections as the protocol allows.
/// </summary>
/// <param name="Dialect">The protocol.</param>
/// <param name="Rows">The rows.</param>
/// <param name="Connections">The maximum number of shared connections, for gRPC, HTTP/2 and batched puts. Otherwise
/// each HTTP/1.1 client has its own connection, with one request at a time.</param>
internal sealed record ClientLoad(IDialect Dialect, Rows Rows, int Connections = ClientLoad.UsualConnections)
{
    /// <summary>
    /// The number that suits etcd best on a small machine. Its own benchmark also shares connections among clients.
    /// </summary>
    public const int UsualConnections = 8;

    /// <summary>Puts the load on a node for a while.</summary>
    /// <param name="node">The node.</param>
    /// <param name="work">What each request does.</param>
    /// <param name="clients">How many requests are in flight.</param>
    /// <param name="duration">How long.</param>
    /// <param name="stop">Cancels it.</param>
    public RoundResult Run(IPEndPoint node, Work work, int clients, TimeSpan duration, CancellationToken stop)
    {
        var (connections, connect) = Deal(node, work, clients);
        return Round.Run(connections, connect, Rows.Count, duration, stop);
    }

    /// <inheritdoc cref="Round.Send"/>
    public void Send(IPEndPoint node, Work work, int clients, int each, int seed)
    {
        var (connections, connect) = Deal(node, work, clients);
        Round.Send(connections, connect, Rows.Count, each, seed);
    }

    /// <summary>Writes the rows of a range once.</summary>
    /// <param name="node">The node.</param>
    /// <param name="work">How they are written.</param>
    /// <param name="clients">How many requests are in flight.</param>
    /// <param name="first">The first one; with transactions, the first of each transaction's rows.</param>
    /// <param name="last">The first that is not written.</param>
    /// <param name="step">How many rows a request writes.</param>
    public void Write(IPEndPoint node, Work work, int clients, int first, int last, int step = 1)
    {
        var (connections, connect) = Deal(node, work, clients);
        Round.Sweep(connections, connect, first, last, step);
    }

    /// <summary>Writes all rows once: by transactions, where the values are short enough for them.</summary>
    public void Fill(IPEndPoint node)
    {
        var (work, step) =
            Rows.ValueSize + Rows.KeySize <= WorkNames.LongestTransactionValue
                ? (Work.Transaction, WorkNames.TransactionKeys)
                : (Work.Put, 1);
        Write(node, work, 16, 0, Rows.Count, step);
    }

    private (int Connections, Func<int, IConnection> Connect) Deal(IPEndPoint node, Work work, int clients)
    {
        var connections =
            Dialect is EtcdGrpc or RaftHttp2 || (Dialect == Dialects.Raft && work == Work.PutGathered)
                ? Math.Min(clients, Connections)
                : clients;
        int Slots(int connection) => (clients / connections) + (connection < clients % connections ? 1 : 0);
        return (connections, number => Dialect.Open(node, work, Rows, Slots(number)));
    }
}
