using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Node.Platform.Connections;

/// <summary>
/// Charges the TLS handshakes of a port to a pool. OpenSSL allocates the length that a message announces, so a client
/// that sends a few bytes can make each handshake take its maximum.
/// </summary>
/// <param name="pool">The pool. A handshake waits for it once its first bytes have arrived.</param>
internal sealed class HandshakeLimiter(MemoryBudget pool, TimeProvider time)
{
    /// <summary>The memory charged for one handshake: its longest message, and the buffers around it.</summary>
    public const int Cost = 192 << 10;

    /// <summary>
    /// While handshakes wait for memory, those older than this are closed. That includes the waiting ones, or a queue
    /// of stalled handshakes would keep honest clients out for much longer.
    /// </summary>
    private static readonly TimeSpan _maximumWhileCrowded = TimeSpan.FromSeconds(4);

    /// <summary>How long a client may send nothing. Kestrel's own timeout starts only after that.</summary>
    private static readonly TimeSpan _maximumSilence = TimeSpan.FromSeconds(10);

    /// <summary>Creates the middleware that runs after TLS and releases the reservation.</summary>
    public static ConnectionDelegate After(ConnectionDelegate next) =>
        connection =>
        {
            connection.Features.Get<Handshake>()?.Finish();
            connection.Features.Get<TrackedConnection>()?.RestartIdleTime();
            return next(connection);
        };

    /// <summary>Creates the middleware that runs before TLS and reserves the memory.</summary>
    public ConnectionDelegate Before(ConnectionDelegate next) => connection => RunAsync(connection, next);

    private async Task RunAsync(ConnectionContext connection, ConnectionDelegate next)
    {
        using var memory = pool.Open();
        var handshake = new Handshake(memory);
        var startedAt = time.GetTimestamp();
        var hasBegun = false;
        connection.Features.Set(handshake);
        // Kestrel's heartbeat runs the check once a second, also while this waits for memory.
        connection.Features.Get<IConnectionHeartbeatFeature>()?.OnHeartbeat(_ => CloseIfStalled(), connection);
        try
        {
            // A connection that sends nothing holds nothing. TLS gets the bytes, because none is consumed here.
            var first = await connection.Transport.Input.ReadAsync(connection.ConnectionClosed);
            connection.Transport.Input.AdvanceTo(first.Buffer.Start);
            Volatile.Write(ref startedAt, time.GetTimestamp());
            Volatile.Write(ref hasBegun, true);
            await memory.ResizeAsync(Cost, connection.ConnectionClosed);
            connection.Features.Get<TrackedConnection>()?.RestartIdleTime();
        }
        catch (Exception closed) when (closed is OperationCanceledException or IOException)
        {
            // The connection is closed, so there is nobody to report to.
            return;
        }

        await next(connection);

        void CloseIfStalled()
        {
            var limit =
                !Volatile.Read(ref hasBegun) ? _maximumSilence
                : !handshake.IsFinished && pool.HasWaiters ? _maximumWhileCrowded
                : TimeSpan.MaxValue;
            if (time.GetElapsedTime(Volatile.Read(ref startedAt)) >= limit)
            {
                connection.Abort(new ConnectionAbortedException("its TLS handshake is too slow"));
            }
        }
    }

    private sealed class Handshake(Reservation memory)
    {
        private volatile bool _isFinished;

        public bool IsFinished => _isFinished;

        public void Finish()
        {
            _isFinished = true;
            memory.Dispose();
        }
    }
}
