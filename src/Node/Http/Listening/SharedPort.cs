using System.Net;
using System.Threading.Channels;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using RaftCluster.Node.Platform.Connections;

namespace RaftCluster.Node.Http.Listening;

/// <summary>
/// Accepts connections on one address, and dispatches each to one of several listeners by the protocol that its first
/// bytes reveal.
/// </summary>
/// <param name="separateProtocols">
/// The protocols that have their own listener. All others go to the listener that owns the socket.
/// </param>
internal sealed class SharedPort(IReadOnlyCollection<WireProtocol> separateProtocols, TimeProvider time)
    : IAsyncDisposable
{
    /// <summary>
    /// How long a new connection may send nothing. Kestrel's own limits apply only after it is dispatched.
    /// </summary>
    private static readonly TimeSpan _firstBytesTimeout = TimeSpan.FromMinutes(2);

    private readonly Dictionary<WireProtocol, Channel<ConnectionContext>> _queues = separateProtocols
        .Append(WireProtocol.Other)
        .ToDictionary(protocol => protocol, _ => Channel.CreateUnbounded<ConnectionContext>());

    private readonly CancellationTokenSource _stop = new();
    private IConnectionListener? _sockets;
    private Task _accepting = Task.CompletedTask;

    // The connections that are being dispatched, plus one for the accept loop.
    private int _pending = 1;

    /// <summary>Starts accepting connections.</summary>
    /// <returns>The listener that owns the socket.</returns>
    public IConnectionListener Start(IConnectionListener sockets)
    {
        _sockets = sockets;
        _accepting = BackgroundTasks.WatchAsync("listener", OnFailure.EndNode, AcceptAsync(sockets));
        return new ProtocolListener(this, sockets.EndPoint, _queues[WireProtocol.Other].Reader);
    }

    /// <returns>The listener for one of the separate protocols.</returns>
    public IConnectionListener ListenerFor(ProtocolEndPoint endPoint) =>
        new ProtocolListener(this, endPoint, _queues[endPoint.Protocol].Reader);

    public async ValueTask DisposeAsync()
    {
        await StopAsync(CancellationToken.None);
        if (_sockets is not null)
        {
            await _sockets.DisposeAsync();
        }
    }

    private async ValueTask StopAsync(CancellationToken token)
    {
        await _stop.CancelAsync();
        if (_sockets is not null)
        {
            await _sockets.UnbindAsync(token);
        }

        await _accepting;
    }

    private async Task AcceptAsync(IConnectionListener sockets)
    {
        try
        {
            while (await sockets.AcceptAsync(CancellationToken.None) is { } connection)
            {
                // Kestrel needs a memory pool that returns a full block even when it rents zero bytes.
                connection.Features.Set<IMemoryPoolFeature>(BlockPool.Instance);
                Interlocked.Increment(ref _pending);
                BackgroundTasks.Forget("new connection", OnFailure.Log, DispatchAsync(connection));
            }
        }
        catch (Exception failed)
        {
            // The server learns of it as from any listener: its next accept throws.
            Complete(failed);
            return;
        }

        CountFinished();
    }

    /// <summary>Waits for the first bytes of one connection; others are accepted meanwhile.</summary>
    private async Task DispatchAsync(ConnectionContext connection)
    {
        try
        {
            using var limit = new CancellationTokenSource(_firstBytesTimeout, time);
            using var stop = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, _stop.Token);
            // Null means that the client closed without sending. TryWrite fails once the listeners have ended.
            var protocol = await ProtocolDetector.ReadAsync(connection.Transport.Input, stop.Token);
            connection.Features.Get<TrackedConnection>()?.IsQueued = true;
            if (
                protocol is not { } detected
                || !_queues.GetValueOrDefault(detected, _queues[WireProtocol.Other]).Writer.TryWrite(connection)
            )
            {
                await connection.DisposeAsync();
            }
        }
        catch (Exception ended)
        {
            connection.Abort();
            await connection.DisposeAsync();

            // A timeout, a reset by the client, or a stopping node is not a failure.
            if (ended is not (IOException or OperationCanceledException))
            {
                throw;
            }
        }
        finally
        {
            CountFinished();
        }
    }

    /// <summary>
    /// Counts the end of one dispatch, or of the accept loop. After the last of them, the listeners end.
    /// </summary>
    private void CountFinished()
    {
        if (Interlocked.Decrement(ref _pending) == 0)
        {
            Complete(failed: null);
        }
    }

    private void Complete(Exception? failed)
    {
        foreach (var queue in _queues.Values)
        {
            queue.Writer.TryComplete(failed);
        }
    }

    private sealed class ProtocolListener(
        SharedPort port,
        EndPoint endPoint,
        ChannelReader<ConnectionContext> connections
    ) : IConnectionListener
    {
        public EndPoint EndPoint => endPoint;

        public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default)
        {
            while (await connections.WaitToReadAsync(cancellationToken))
            {
                if (connections.TryRead(out var connection))
                {
                    return connection;
                }
            }

            return null;
        }

        public ValueTask UnbindAsync(CancellationToken cancellationToken = default) =>
            port.StopAsync(cancellationToken);

        public async ValueTask DisposeAsync()
        {
            await port.DisposeAsync();
            while (connections.TryRead(out var connection))
            {
                connection.Abort();
                await connection.DisposeAsync();
            }
        }
    }
}
