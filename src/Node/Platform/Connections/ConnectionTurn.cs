namespace RaftCluster.Node.Platform.Connections;

/// <summary>
/// Makes the HTTP/1.1 connections take turns. Requests run inline (<see cref="BareServer"/>), and a local read never
/// waits. So a connection whose next request is always ready would keep its thread from other clients and from
/// consensus. Each connection has one of these, which its successive requests use.
/// </summary>
internal sealed class ConnectionTurn
{
    /// <summary>Another client may wait for a turn of each busy connection, so a turn is short.</summary>
    private const int MaxRequests = 2;

    [ThreadStatic]
    private static ConnectionTurn? _lastOnThread;

    private long _requests;

    /// <summary>Counts a request. False means that the turn is over, and it must yield its thread first.</summary>
    public bool TryContinue()
    {
        _requests = _lastOnThread == this ? _requests + 1 : 1;
        _lastOnThread = this;
        return _requests <= MaxRequests || ThreadPool.PendingWorkItemCount == 0;
    }

    /// <summary>Begins a new turn on this thread, with the request that has yielded.</summary>
    public void Resume() => (_lastOnThread, _requests) = (this, 1);
}
