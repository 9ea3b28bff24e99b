using System.Collections.Concurrent;
using Microsoft.AspNetCore.Connections;
using RaftCluster.Node.Budgets;

namespace RaftCluster.Node.Connections;

/// <summary>
/// The places for connections at one port. When all are taken, those go first on which nobody ever asked anything, then those that have been
/// idle the longest; who works is left alone. When all work, new ones are refused. The newest unused ones go last, so
/// that new connections do not push each other out before their first request is read.
/// </summary>
/// <param name="port">What the port is called.</param>
/// <param name="most">How many places there are.</param>
/// <param name="time">The clock.</param>
/// <param name="log">Where it is told that they are all taken.</param>
internal sealed partial class ConnectionPlaces(string port, int most, TimeProvider time, ILogger log)
{
    /// <summary>A connection that was used is not idle before: its client may be about to ask again.</summary>
    private static readonly TimeSpan _idle = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan _quiet = TimeSpan.FromMinutes(1);

    private readonly ConcurrentDictionary<HeldConnection, byte> _held = new();
    private readonly Lock _leaving = new();
    private int _taken;
    private int _closing;
    private long _closed;
    private long _refused;
    private long _told;

    /// <summary>Told when a connection has left, to who waits for its place.</summary>
    private TaskCompletionSource? _left;

    /// <summary>What the port is called.</summary>
    public string Port => port;

    /// <summary>How many places there are.</summary>
    public int Most => most;

    /// <summary>The budget that each connection reserves its memory from; null for none.</summary>
    public MemoryBudget? Memory { get; init; }

    /// <summary>The budget for the bytes that no request has read; null for none.</summary>
    public MemoryBudget? UnreadInput { get; init; }

    /// <summary>The budget for TLS handshakes; null where the number of places bounds them.</summary>
    public MemoryBudget? Handshakes { get; init; }

    /// <summary>Beyond so many connections, callers must share them. Below, requests take no lock for that.</summary>
    public long Crowd { get; init; } = long.MaxValue;

    /// <summary>How many are taken.</summary>
    public int Taken => Volatile.Read(ref _taken);

    /// <summary>How many connections were closed to make room.</summary>
    public long Closed => Volatile.Read(ref _closed);

    /// <summary>How many were refused.</summary>
    public long Refused => Volatile.Read(ref _refused);

    /// <summary>
    /// Gives a connection a place; one call at a time. When others must go first it waits until they have: a connection that is being closed
    /// is an open file still.
    /// </summary>
    /// <returns>Null when there is none: it was refused.</returns>
    public async ValueTask<HeldConnection?> TakeAsync(ConnectionContext connection)
    {
        var memory = Memory?.Open();
        while (!TryReserve(memory))
        {
            Tell();
            var left = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            Volatile.Write(ref _left, left);
            if (TryReserve(memory))
            {
                break;
            }

            var hasNew = MakeRoom();
            if (Volatile.Read(ref _closing) == 0)
            {
                if (TryReserve(memory))
                {
                    break;
                }

                if (hasNew)
                {
                    // Within a second each of them is used, or can be closed.
                    await Task.Delay(_pause, time);
                    continue;
                }

                Interlocked.Increment(ref _refused);
                connection.Abort(new ConnectionAbortedException("the node has reached its connection limit"));
                await connection.DisposeAsync();
                return null;
            }

            await left.Task;
        }

        var held = new HeldConnection(connection, this, time, memory)
        {
            Input = UnreadInput?.Open(connection.ConnectionId),
        };
        connection.Features.Set(held);
        Interlocked.Increment(ref _taken);
        _held[held] = 0;
        return held;
    }

    /// <summary>A connection is closed, and its file with it.</summary>
    public void Leave(HeldConnection connection)
    {
        lock (_leaving)
        {
            if (!_held.TryRemove(connection, out _))
            {
                return;
            }

            _closing -= connection.IsClosing ? 1 : 0;
        }

        Interlocked.Decrement(ref _taken);
        Volatile.Read(ref _left)?.TrySetResult();
    }

    private bool TryReserve(Reservation? memory) =>
        Taken < most && memory?.TryResize(NodeBudgets.ConnectionBytes) != false;

    /// <summary>Closes some at a time: to look for them takes longer than to close them.</summary>
    /// <returns>Whether there are unused connections, which can be closed soon at the latest.</returns>
    private bool MakeRoom()
    {
        var idle = _held.Keys.Where(held => !held.IsClosing && !held.IsBusy).OrderBy(held => held.IdleSince).ToList();
        var unused = idle.FindAll(held => !held.WasUsed);
        var newest = most / 8;
        var longIdle = idle.Where(held => time.GetElapsedTime(held.IdleSince) >= _idle);
        var closing = unused.SkipLast(newest)
            .Union(longIdle.OrderByDescending(held => held.WasUsed))
            .Take(Math.Max(0, 1 + (most / 64) - Volatile.Read(ref _closing)))
            .ToList();
        foreach (var held in closing)
        {
            lock (_leaving)
            {
                if (!_held.ContainsKey(held))
                {
                    // It went by itself meanwhile.
                    continue;
                }

                held.IsClosing = true;
                _closing++;
            }

            Interlocked.Increment(ref _closed);
            held.Abort(new ConnectionAbortedException("closed while idle, to make room for others"));
        }

        return unused.Count > 0;
    }

    private void Tell()
    {
        var now = time.GetTimestamp();
        if (_told == 0 || time.GetElapsedTime(_told, now) >= _quiet)
        {
            _told = now;
            LogFull(log, port, Taken);
        }
    }

    [LoggerMessage(1, LogLevel.Warning, "all {Most} connection slots at the {Port} port are taken: idle connections are closed for new ones, and new ones rejected when none is idle")]
    private static partial void LogFull(ILogger log, string port, int most);
}
