using System.IO.Pipelines;
using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;

namespace RaftCluster.Node.Platform.Connections;

/// <summary>
/// Accepts the connections of other nodes, and serves each on its own thread (<see cref="SocketStream"/>). One that
/// gets no thread is served as Kestrel's own transport would.
/// </summary>
/// <param name="readAhead">How many bytes a connection of the second kind reads ahead of its request.</param>
internal sealed class PeerTransport(ILoggerFactory logging, long readAhead) : IConnectionListenerFactory
{
    public ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken = default)
    {
        Socket socket;
        try
        {
            socket = SocketTransportOptions.CreateDefaultBoundListenSocket(endpoint);
        }
        catch (SocketException taken) when (taken.SocketErrorCode == SocketError.AddressAlreadyInUse)
        {
            throw new AddressInUseException(taken.Message, taken);
        }

        socket.Listen();
        SocketConnectionFactoryOptions options = new()
        {
            UnsafePreferInlineScheduling = true,
            MaxReadBufferSize = readAhead,
        };
        return new(new Listener(socket, new(options, logging.CreateLogger<SocketTransportFactory>())));
    }

    private sealed class Listener(Socket listening, SocketConnectionContextFactory pooled) : IConnectionListener
    {
        // Enough for the other voters. More would let strangers use up a process's limit on threads. It is never
        // disposed, because the threads outlive the listener.
#pragma warning disable CA2213
        private readonly SemaphoreSlim _threads = new(initialCount: 64);
#pragma warning restore CA2213

        public EndPoint EndPoint { get; } = listening.LocalEndPoint!;

        public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default)
        {
            while (true)
            {
                Socket? accepted = null;
                try
                {
                    accepted = await listening.AcceptAsync(cancellationToken);
                    accepted.NoDelay = true;
                    return Connection.TryStart(accepted, _threads) ?? pooled.Create(accepted);
                }
                catch (Exception unbound)
                    when (unbound
                            is ObjectDisposedException
                                or SocketException { SocketErrorCode: SocketError.OperationAborted }
                    )
                {
                    return null;
                }
                catch (SocketException)
                {
                    // The caller has reset the connection while it waited.
                    accepted?.Dispose();
                }
            }
        }

        public ValueTask UnbindAsync(CancellationToken cancellationToken = default)
        {
            listening.Dispose();
            return default;
        }

        public ValueTask DisposeAsync()
        {
            listening.Dispose();
            pooled.Dispose();
            return default;
        }
    }

    private sealed class Connection(Socket socket, SocketStream stream, Action signalClosed) : DefaultConnectionContext
    {
        // A connection holds a buffer while it waits, and most of them are idle.
        private static readonly StreamPipeReaderOptions _reading = new(bufferSize: 16 << 10, leaveOpen: true);
        private static readonly StreamPipeWriterOptions _writing = new(leaveOpen: true);

        public static Connection? TryStart(Socket socket, SemaphoreSlim threads)
        {
            var (local, remote) = (socket.LocalEndPoint, socket.RemoteEndPoint);

            // It has no timer, and is never disposed, because the stream's thread may outlive the connection.
            var closed = new CancellationTokenSource();
            void SignalClosed() => _ = closed.CancelAsync();
            return SocketStream.TryStart(socket, threads, SignalClosed) is { } stream
                ? new(socket, stream, SignalClosed)
                {
                    LocalEndPoint = local,
                    RemoteEndPoint = remote,
                    ConnectionClosed = closed.Token,
                    Transport = new Pipes(PipeReader.Create(stream, _reading), PipeWriter.Create(stream, _writing)),
                }
                : null;
        }

        public override void Abort(ConnectionAbortedException abortReason)
        {
            socket.Close(timeout: 0);
            stream.Dispose();
            signalClosed();
        }

        public override ValueTask DisposeAsync()
        {
            stream.Dispose();
            signalClosed();
            return base.DisposeAsync();
        }
    }

    private sealed record Pipes(PipeReader Input, PipeWriter Output) : IDuplexPipe;
}
