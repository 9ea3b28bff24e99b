using System.IO.Pipelines;
using System.Net;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;
using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Node.Platform.Connections;

/// <summary>
/// Wraps a connection that occupies one of a port's slots until it is disposed. It tracks the requests in progress, so
/// that <see cref="ConnectionSlots"/> can find idle connections, and owns the connection's reservations.
/// </summary>
/// <remarks>
/// A request is either a stream, which is long-lived like a change feed, or a short request. The connection has three
/// kinds of reservations:
/// <list type="bullet">
/// <item>
/// <see cref="Charges"/> is for the connection itself. A busy one can't be closed for a new one, so on a crowded port
/// it counts against the share of its caller, called its owner.
/// </item>
/// <item><see cref="TryCoverRequests"/> reserves memory for concurrent short requests, which HTTP/2 allows.</item>
/// <item><see cref="Input"/> is for bytes that were received and not read yet.</item>
/// </list>
/// </remarks>
/// <param name="memory">Its reservation in the pool of connections; null at the port for peers.</param>
internal sealed class TrackedConnection(
    ConnectionContext connection,
    ConnectionSlots portSlots,
    TimeProvider time,
    Reservation? memory
) : ConnectionContext
{
    // The memory that is reserved for concurrent short requests.
    private readonly RequestSlots _requestMemory = new();
    private int _activeRequests;
    private int _isTrimRegistered;
    private long _idleSince = time.GetTimestamp();

    /// <summary>The budgets that it is charged to.</summary>
    public ConnectionCharges Charges { get; } = new(memory);

    /// <summary>
    /// How many requests have started on it. HTTP/2 requests that start concurrently may count as one.
    /// </summary>
    public long Requests { get; private set; }

    /// <summary>Whether it has had a request yet.</summary>
    public bool WasUsed => Requests > 0;

    /// <summary>
    /// Its reservation for the bytes that it has received and no request has read; null at the port for peers.
    /// </summary>
    public Reservation? Input { get; init; }

    /// <summary>Counts the received bytes that no request has read, in HTTP/2; null in HTTP/1.1.</summary>
    public UnreadBytes? Unread { get; private set; }

    /// <summary>Whether a request is in progress on it.</summary>
    public bool IsBusy => Volatile.Read(ref _activeRequests) > 0;

    /// <summary>Whether its first bytes have arrived, and the server has not begun to read them.</summary>
    public bool IsQueued { get; set; }

    /// <summary>Whether it is being closed to free its slot.</summary>
    public bool IsClosing { get; set; }

    /// <summary>Whether it has more short requests than it has reserved memory for.</summary>
    public bool LacksRequestMemory => ShortRequests > _requestMemory.Count;

    /// <summary>
    /// Whether its short requests must be charged to a caller, and are not yet. They must be while the port is crowded,
    /// which means that it has more connections than its threshold.
    /// </summary>
    public bool LacksOwner => portSlots.Taken > portSlots.CrowdThreshold && !Charges.CoversShortRequests;

    private int ShortRequests => Volatile.Read(ref _activeRequests) - Charges.Streams;

    /// <summary>The timestamp at which its last request ended, or at which it was accepted.</summary>
    public long IdleSince => Volatile.Read(ref _idleSince);

    public override string ConnectionId
    {
        get => connection.ConnectionId;
        set => connection.ConnectionId = value;
    }

    public override IFeatureCollection Features => connection.Features;

    public override IDictionary<object, object?> Items
    {
        get => connection.Items;
        set => connection.Items = value;
    }

    public override IDuplexPipe Transport
    {
        get => connection.Transport;
        set => connection.Transport = value;
    }

    public override CancellationToken ConnectionClosed
    {
        get => connection.ConnectionClosed;
        set => connection.ConnectionClosed = value;
    }

    public override EndPoint? LocalEndPoint
    {
        get => connection.LocalEndPoint;
        set => connection.LocalEndPoint = value;
    }

    public override EndPoint? RemoteEndPoint
    {
        get => connection.RemoteEndPoint;
        set => connection.RemoteEndPoint = value;
    }

    /// <summary>Starts its idle time again, because the client has been waiting for the server.</summary>
    public void RestartIdleTime() => Volatile.Write(ref _idleSince, time.GetTimestamp());

    /// <summary>
    /// Starts counting its unread bytes per request. The server's heartbeat comes once a second.
    /// </summary>
    public UnreadBytes CountUnread()
    {
        var unread = new UnreadBytes(Input!);
        Features.Get<IConnectionHeartbeatFeature>()?.OnHeartbeat(_ => unread.OnHeartbeat(), this);
        return Unread = unread;
    }

    /// <summary>
    /// Marks the start of a request. The connection is not closed for a new one until <see cref="End"/> is called.
    /// </summary>
    public void Begin()
    {
        Interlocked.Increment(ref _activeRequests);
        Requests++;
    }

    public void End()
    {
        Volatile.Write(ref _idleSince, time.GetTimestamp());
        Interlocked.Decrement(ref _activeRequests);
        ReleaseOwnerIfIdle();
    }

    /// <summary>
    /// Reserves memory for all of its short requests; false if the pool rejects that. From the first call on, the
    /// server's heartbeat releases the memory that is no longer needed, once a second.
    /// </summary>
    public bool TryCoverRequests(MemoryBudget pool, string owner)
    {
        if (Interlocked.Exchange(ref _isTrimRegistered, 1) == 0)
        {
            Features.Get<IConnectionHeartbeatFeature>()?.OnHeartbeat(_ => _requestMemory.Trim(ShortRequests), this);
        }

        return _requestMemory.TryCover(ShortRequests, pool, owner);
    }

    /// <summary>
    /// Releases the charge for its short requests if none is left, which also happens when one becomes a stream.
    /// </summary>
    public void ReleaseOwnerIfIdle()
    {
        if (Charges.CoversShortRequests && ShortRequests <= 0)
        {
            Charges.EndShortRequests();
        }
    }

    public override void Abort(ConnectionAbortedException abortReason) => connection.Abort(abortReason);

    public override void Abort() => connection.Abort();

    public override async ValueTask DisposeAsync()
    {
        try
        {
            await connection.DisposeAsync();
        }
        finally
        {
            _requestMemory.Trim(requests: 0);
            Charges.Dispose();
            Input?.Dispose();
            portSlots.Release(this);
            await base.DisposeAsync();
        }
    }
}
