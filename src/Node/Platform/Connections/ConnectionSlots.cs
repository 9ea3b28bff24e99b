using System.Collections.Concurrent;
using Microsoft.AspNetCore.Connections;
using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Node.Platform.Connections;

/// <summary>
/// Limits the connections of one port to a number of slots. When all slots are taken, it closes idle connections for a
/// new one. Busy connections are never closed; if all are busy, the new one is rejected.
/// </summary>
/// <remarks>
/// Only connections that have been idle for a second are closed: first those that never sent a request, and among
/// equals the longest idle. Until then a new connection waits in the port's backlog.
/// A connection whose first bytes wait for the server is not closed, because that delay is the node's own.
/// </remarks>
internal sealed partial class ConnectionSlots(string port, int max, TimeProvider time, ILogger log)
{
    /// <summary>
    /// How long a connection must be idle before it may be closed. Until then its client may be about to send.
    /// </summary>
    private static readonly TimeSpan _minIdleTime = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan _retryDelay = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan _warningInterval = TimeSpan.FromMinutes(1);

    /// <summary>The open connections, as a set. The values are unused.</summary>
    private readonly ConcurrentDictionary<TrackedConnection, byte> _connections = new();

    /// <summary>Keeps <see cref="_closing"/> exact when a connection is released while it is being aborted.</summary>
    private readonly Lock _gate = new();
    private int _taken;

    /// <summary>How many connections were aborted to free a slot, and have not released it yet.</summary>
    private int _closing;
    private long _closed;
    private long _rejected;
    private long _lastWarningAt;

    /// <summary>Since when new connections have found nothing to close; null once one got a slot.</summary>
    private long? _blockedSince;

    /// <summary>Completed when a connection leaves, to wake the caller that waits for a slot.</summary>
    private TaskCompletionSource? _slotFreed;

    public string Port => port;

    public int Max => max;

    /// <summary>The budget that each connection reserves its memory from; null for none.</summary>
    public MemoryBudget? Memory { get; init; }

    /// <summary>The budget for the bytes that no request has read; null for none.</summary>
    public MemoryBudget? UnreadInput { get; init; }

    /// <inheritdoc cref="RequestSlots.MaximumWith"/>
    public int RequestsPerConnection { get; init; } = RequestSlots.Maximum;

    /// <summary>The budget for TLS handshakes; null where the number of slots bounds them.</summary>
    public MemoryBudget? Handshakes { get; init; }

    /// <summary>
    /// With more connections than this, the port is crowded, and each busy connection is charged to its caller, so that
    /// no caller can take all slots. Below it, requests skip that accounting and its lock.
    /// </summary>
    public long CrowdThreshold { get; init; } = long.MaxValue;

    public int Taken => Volatile.Read(ref _taken);

    /// <summary>How many connections were closed to free a slot.</summary>
    public long Closed => Volatile.Read(ref _closed);

    public long Rejected => Volatile.Read(ref _rejected);

    /// <summary>
    /// Gives a connection a slot. Calls must not overlap. If other connections must be closed first, it waits until
    /// they are, because a closing connection is still an open file.
    /// </summary>
    /// <returns>Null if no slot could be freed and the connection was rejected.</returns>
    public async ValueTask<TrackedConnection?> AcquireAsync(ConnectionContext connection)
    {
        var memory = Memory?.Open();
        if (!TryReserve(memory) && !await TryMakeRoomAsync(memory))
        {
            Interlocked.Increment(ref _rejected);
            connection.Abort(new ConnectionAbortedException("the node has reached its connection limit"));
            await connection.DisposeAsync();
            return null;
        }

        _blockedSince = null;
        var tracked = new TrackedConnection(connection, this, time, memory)
        {
            Input = UnreadInput?.Open(connection.ConnectionId),
        };
        connection.Features.Set(tracked);
        Interlocked.Increment(ref _taken);
        _connections[tracked] = 0;
        return tracked;
    }

    /// <summary>Frees the slot of a connection whose socket has been closed.</summary>
    public void Release(TrackedConnection connection)
    {
        lock (_gate)
        {
            if (!_connections.TryRemove(connection, out _))
            {
                return;
            }

            _closing -= connection.IsClosing ? 1 : 0;
        }

        Interlocked.Decrement(ref _taken);
        Volatile.Read(ref _slotFreed)?.TrySetResult();
    }

    /// <summary>Whether a slot is free, and the connection's memory could be reserved, if there is a budget.</summary>
    private bool TryReserve(Reservation? memory) =>
        Taken < max && memory?.TryResize(NodeBudgets.ConnectionBytes) != false;

    /// <summary>Closes idle connections until <see cref="TryReserve"/> succeeds.</summary>
    /// <returns>False if every connection is busy, or keeps getting requests.</returns>
    private async ValueTask<bool> TryMakeRoomAsync(Reservation? memory)
    {
        do
        {
            WarnFull();
            var slotFreed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            // With a full fence, either Release sees the signal or the check below sees the free slot.
            Interlocked.Exchange(ref _slotFreed, slotFreed);
            if (TryReserve(memory))
            {
                // A connection has left just before the signal was published, and so has not set it.
                return true;
            }

            var idle = FindIdleLongestFirst();
            CloseFirstFew(idle.Where(one => !one.IsQueued && IsLongIdle(one)).OrderBy(static one => one.WasUsed));
            if (Volatile.Read(ref _closing) != 0)
            {
                await slotFreed.Task;
            }
            else if (TryReserve(memory))
            {
                // The closed connections have released their slots already.
                return true;
            }
            else if (idle.Exists(static one => !one.WasUsed) || (idle.Count > 0 && MayWaitForUsed()))
            {
                // These are still too new to close. Within a second, each is either used or can be closed.
                await Task.Delay(_retryDelay, time);
            }
            else
            {
                return false;
            }
        } while (!TryReserve(memory));

        return true;
    }

    /// <summary>
    /// New connections share one wait, and after a futile one they are rejected at once for as long. If each had its
    /// own, those behind it in the port's backlog would hang while clients keep all slots in use.
    /// </summary>
    private bool MayWaitForUsed()
    {
        if (_blockedSince is not { } since || time.GetElapsedTime(since) > 2 * _minIdleTime)
        {
            _blockedSince = time.GetTimestamp();
            return true;
        }

        return time.GetElapsedTime(since) <= _minIdleTime;
    }

    private List<TrackedConnection> FindIdleLongestFirst() =>
        [
            .. _connections
                .Keys.Where(tracked => !tracked.IsClosing && !tracked.IsBusy)
                .OrderBy(tracked => tracked.IdleSince),
        ];

    private bool IsLongIdle(TrackedConnection idle) => time.GetElapsedTime(idle.IdleSince) >= _minIdleTime;

    /// <summary>
    /// Closes the first candidates, until 1/64 of the slots, plus one, are closing. Several are closed at a time,
    /// because finding them takes longer than closing them.
    /// </summary>
    private void CloseFirstFew(IEnumerable<TrackedConnection> candidates)
    {
        var maxClosing = 1 + (max / 64);
        foreach (var tracked in candidates.Take(Math.Max(0, maxClosing - Volatile.Read(ref _closing))).ToList())
        {
            Close(tracked);
        }
    }

    private void Close(TrackedConnection idle)
    {
        lock (_gate)
        {
            if (!_connections.ContainsKey(idle))
            {
                // It has closed by itself meanwhile.
                return;
            }

            idle.IsClosing = true;
            _closing++;
        }

        Interlocked.Increment(ref _closed);
        idle.Abort(new ConnectionAbortedException("closed while idle, to free its slot"));
    }

    private void WarnFull()
    {
        var now = time.GetTimestamp();
        if (_lastWarningAt == 0 || time.GetElapsedTime(_lastWarningAt, now) >= _warningInterval)
        {
            _lastWarningAt = now;
            LogFull(log, port, Taken);
        }
    }

    [LoggerMessage(
        1,
        LogLevel.Warning,
        "all {Most} connection slots at the {Port} port are taken: "
            + "idle connections are closed for new ones, and new ones rejected when none is idle"
    )]
    private static partial void LogFull(ILogger log, string port, int most);
}
