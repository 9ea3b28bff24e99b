using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Node.Platform.Connections;

/// <summary>
/// Tracks which budgets one connection is charged to. An idle connection counts against the node's pool of connections,
/// and can be closed to admit a new one. A connection with a request in progress can't, so its socket and memory count
/// against that request's caller instead.
/// </summary>
/// <remarks>
/// Short requests and long-lived ones (streams) have separate pools, and an HTTP/2 connection may have both charges:
/// <code>
///                  its socket      its memory
/// short requests   BusySockets     BusyConnections
/// streams          ClientSockets   Streams
/// </code>
/// </remarks>
/// <param name="idle">Its reservation in the pool of connections; null on the peer port.</param>
internal sealed class ConnectionCharges(Reservation? idle) : IDisposable
{
    private readonly Lock _gate = new();
    private Charge? _ofShortRequests;
    private Charge? _ofStreams;
    private int _streams;
    private bool _isDisposed;

    /// <summary>How many long-lived requests (streams) are open on it.</summary>
    public int Streams => Volatile.Read(ref _streams);

    /// <summary>Whether a caller is charged for its short requests.</summary>
    public bool CoversShortRequests => Volatile.Read(ref _ofShortRequests) is not null;

    /// <summary>
    /// Charges a caller until <see cref="EndShortRequests"/>. This is needed because a client can prolong even a short
    /// request, by sending or reading slowly.
    /// </summary>
    /// <returns>False if the budget of sockets rejects the caller.</returns>
    public bool TryCoverShortRequests(NodeBudgets budgets, string owner)
    {
        lock (_gate)
        {
            if (_ofShortRequests is not null)
            {
                return true;
            }

            if (budgets.BusySockets.TryReserve(1, owner) is not { } socket)
            {
                return false;
            }

            // Move the connection's memory from the pool of idle connections to that of busy ones. Open makes an empty
            // reservation, and Resize never fails: the limit on busy sockets already bounds that pool.
            _ofShortRequests = new Charge(socket, budgets.BusyConnections.Open());
            _ofShortRequests.Memory.Resize(NodeBudgets.ConnectionBytes);
            ResizeIdle();
            return true;
        }
    }

    /// <summary>Releases the charge after the last short request has ended.</summary>
    public void EndShortRequests()
    {
        lock (_gate)
        {
            Release(ref _ofShortRequests);
        }
    }

    /// <summary>
    /// Registers a long-lived request. The caller of the first one is charged for the connection until the last one has
    /// ended.
    /// </summary>
    /// <param name="owner">Its caller; null if the node requires no tokens.</param>
    /// <param name="memoryOwner">Whose share of the memory for streams it counts against.</param>
    /// <returns>The pool that rejected it; null if it is admitted.</returns>
    public MemoryBudget? BeginStream(NodeBudgets budgets, string? owner, string memoryOwner)
    {
        lock (_gate)
        {
            if (_ofStreams is null)
            {
                if (budgets.Streams.TryReserve(NodeBudgets.ConnectionBytes, memoryOwner) is not { } memory)
                {
                    return budgets.Streams;
                }

                if (budgets.ClientSockets.TryReserve(1, owner) is not { } socket)
                {
                    memory.Dispose();
                    return budgets.ClientSockets;
                }

                _ofStreams = new Charge(socket, memory);
                ResizeIdle();
            }

            _streams++;
            return null;
        }
    }

    public void EndStream()
    {
        lock (_gate)
        {
            _streams--;
            if (_streams == 0)
            {
                Release(ref _ofStreams);
            }
        }
    }

    public void Dispose()
    {
        lock (_gate)
        {
            _isDisposed = true;
            Release(ref _ofShortRequests);
            Release(ref _ofStreams);
        }
    }

    private void Release(ref Charge? charge)
    {
        var released = charge;
        charge = null;
        ResizeIdle();
        released?.Socket.Dispose();
        released?.Memory.Dispose();
    }

    // The connection counts against the pool of connections only while no caller is charged for it.
    private void ResizeIdle()
    {
        var isIdle = !_isDisposed && _ofShortRequests is null && _ofStreams is null;
        idle?.Resize(isIdle ? NodeBudgets.ConnectionBytes : 0);
    }

    private sealed record Charge(Reservation Socket, Reservation Memory);
}
