using System.Net.WebSockets;
using System.Text;
using System.Threading.Channels;
using Google.Protobuf;
using RaftCluster.Node.Http;
using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Node.Features.Etcd.Wire;

/// <summary>
/// A stream of the JSON gateway over a WebSocket, as etcd serves it: each message is a request or a response. So a
/// client can send further requests on a running watch.
/// </summary>
/// <remarks>
/// A background task receives the WebSocket messages, and passes them to <see cref="ReadAsync"/> through a channel,
/// each with the reservation of its memory. <c>EditorSocket</c> only lends its helpers for WebSockets.
/// </remarks>
internal sealed class SocketStream : IEtcdStream, IAsyncDisposable
{
    private const string BearerProtocol = "Bearer";
    private const int FirstBuffer = 1 << 10;
    private static readonly TimeSpan _closeTimeout = TimeSpan.FromSeconds(5);

    private readonly Call _call;
    private readonly WebSocket _socket;
    private readonly DecodeLimiter _decodeLimiter;
    private readonly int _maximumLength;

    // Cancelled when the client is gone, which ends the call.
    private readonly CancellationTokenSource _gone;

    // Measures how long the current write has been blocked.
    private readonly WriteStallTracker _stall = new();
    private readonly Channel<Request> _requests = Channel.CreateBounded<Request>(1);
    private readonly Task _receiving;

    /// <summary>The WebSocket message that is being parsed. It may hold several JSON messages.</summary>
    private Request? _current;

    /// <summary>The bytes of <see cref="_current"/> that have not been parsed yet.</summary>
    private ReadOnlyMemory<byte> _rest;

    /// <summary>Why receiving has ended early; null if it has not, or the client has closed the socket.</summary>
    private EtcdStatus? _error;

    private SocketStream(Call call, WebSocket socket, DecodeLimiter decodeLimiter, int maximumLength)
    {
        _call = call;
        _socket = socket;
        _decodeLimiter = decodeLimiter;
        _maximumLength = maximumLength;

        // The call ends with its socket, even if the client closes it cleanly.
        _gone = CancellationTokenSource.CreateLinkedTokenSource(call.Aborted);
        call.Http.RequestAborted = _gone.Token;
        _receiving = BackgroundTasks.RunJobAsync("gateway socket", ReceiveAsync, call.Http.Abort);
    }

    /// <summary>
    /// Accepts the WebSocket handshake. A browser sends its token as the subprotocols <c>Bearer, TOKEN</c>.
    /// </summary>
    public static async Task<SocketStream> AcceptAsync(Call call, DecodeLimiter decodeLimiter, int maximumLength)
    {
        var offered = call.Http.WebSockets.WebSocketRequestedProtocols;
        if (offered is [BearerProtocol, var token] && call.Request.Headers.Authorization.Count == 0)
        {
            call.Request.Headers.Authorization = $"Bearer {token}";
        }

        return new SocketStream(call, await WebSocketConnections.AcceptAsync(call), decodeLimiter, maximumLength);
    }

    /// <summary>Reads the client's next message.</summary>
    /// <returns>The message or the error. Both are null when the client has finished sending.</returns>
    public async ValueTask<(T? Message, EtcdStatus? Fault)> ReadAsync<T>(
        MessageParser<T> parser,
        CancellationToken stop = default
    )
        where T : class, IMessage<T>
    {
        while (true)
        {
            // Parse the next message from the bytes at hand. If they have none left, both results are null, and the
            // loop waits for the next WebSocket message. Parsing is costly, so the limiter queues it fairly among
            // callers, which it tells apart by their token, or else by their connection.
            var (message, error) = await _decodeLimiter.DecodeJsonAsync(
                _call.BudgetOwner ?? _call.Http.Connection.Id,
                _rest.Length,
                () => JsonStream.ParseNext(ref _rest, parser),
                stop
            );

            // The WebSocket message is used up or unreadable, so release its memory.
            if (_rest.IsEmpty || message is null)
            {
                _rest = default;
                _current?.Memory.Dispose();
            }

            if (message is not null || error is not null)
            {
                return (message, error);
            }

            if (!await _requests.Reader.WaitToReadAsync(stop) || !_requests.Reader.TryRead(out _current))
            {
                return (null, _error);
            }

            _rest = _current.Bytes;
        }
    }

    /// <summary>
    /// Always returns null, so that the caller uses <see cref="ReadAsync"/>. This shortcut needs the end of the
    /// client's stream, and a WebSocket stays open.
    /// </summary>
    public (T? Message, EtcdStatus? Fault)? TryReadSingle<T>(MessageParser<T> parser)
        where T : class, IMessage<T> => null;

    /// <summary>Does not wait, because a response on a WebSocket never cuts off what the client is sending.</summary>
    public ValueTask EndReadingAsync(CancellationToken stop) => default;

    public ValueTask WriteAsync(IMessage message) =>
        SendAsync(Encoding.UTF8.GetBytes($"{{\"result\":{GatewayJson.Format(message)}}}"), _gone.Token);

    /// <summary>
    /// Aborts the connection if a write has been blocked this long, because the client has stopped reading.
    /// </summary>
    public void AbortIfStalled(TimeSpan limit)
    {
        if (_stall.Exceeds(limit))
        {
            _call.Http.Abort();
        }
    }

    /// <summary>Sends the call's final status, and closes the socket.</summary>
    public async Task CloseAsync(EtcdStatus status)
    {
        using var timeout = new CancellationTokenSource(_closeTimeout, _call.Api.Time);
        _requests.Writer.TryComplete();
        try
        {
            if (status != EtcdStatus.Ok)
            {
                await SendAsync(JsonStream.Format(status, isStream: true), timeout.Token);
            }

            await _socket.CloseOutputAsync(WebSocketCloseStatus.NormalClosure, statusDescription: null, timeout.Token);
            await _receiving.WaitAsync(timeout.Token);
        }
        catch (Exception gone) when (WebSocketConnections.IsDisconnect(gone))
        {
            // The client is gone, so there is nobody to notify.
        }
    }

    public async ValueTask DisposeAsync()
    {
        _requests.Writer.TryComplete();
        if (!_receiving.IsCompleted)
        {
            _call.Http.Abort();
            _socket.Abort();
        }

        await _receiving;
        _current?.Memory.Dispose();
        while (_requests.Reader.TryRead(out var unread))
        {
            unread.Memory.Dispose();
        }

        _socket.Dispose();
        _gone.Dispose();
    }

    private async ValueTask SendAsync(ReadOnlyMemory<byte> text, CancellationToken stop)
    {
        _stall.Begin();
        try
        {
            await _socket.SendAsync(text, WebSocketMessageType.Text, endOfMessage: true, stop);
        }
        catch (WebSocketException gone)
        {
            await _gone.CancelAsync();
            throw new OperationCanceledException("the client has left", gone);
        }

        _stall.End();
    }

    /// <summary>
    /// Receives continuously, because a client's close and its responses to pings are noticed only while receiving.
    /// </summary>
    private async Task ReceiveAsync()
    {
        Reservation? memory = null;
        try
        {
            while (true)
            {
                // The reservation passes to the reader with its message. The loop ends when the client has closed the
                // socket, a message is rejected, or the call has ended and completed the channel.
                memory = _call.Api.Budgets.Bodies.Open(_call.BudgetOwner);
                if (
                    await ReceiveMessageAsync(memory) is not { } bytes
                    || !await _requests.Writer.WaitToWriteAsync()
                    || !_requests.Writer.TryWrite(new Request(bytes, memory))
                )
                {
                    break;
                }
            }

            memory.Dispose();
            _requests.Writer.TryComplete();
            // Discard what the client still sends, so that it can read the final status and the close code.
            if (_socket.State != WebSocketState.CloseReceived)
            {
                await WebSocketConnections.DrainAsync(_socket);
            }
        }
        catch (Exception gone) when (WebSocketConnections.IsDisconnect(gone))
        {
            // The finally block cancels the call.
        }
        finally
        {
            memory?.Dispose();
            await _gone.CancelAsync();
        }
    }

    /// <returns>Null when the client has closed the socket, or the message is rejected.</returns>
    private async ValueTask<ReadOnlyMemory<byte>?> ReceiveMessageAsync(Reservation memory)
    {
        var buffer = new byte[FirstBuffer];
        var length = 0;
        using var timeout = new CancellationTokenSource(Timeout.InfiniteTimeSpan, _call.Api.Time);
        while (true)
        {
            var part = await _socket.ReceiveAsync(buffer.AsMemory(length), timeout.Token);
            length += part.Count;
            if (part.MessageType == WebSocketMessageType.Close)
            {
                return null;
            }

            if (part.EndOfMessage)
            {
                return buffer.AsMemory(0, length);
            }

            // A partly received message holds memory, so the client must keep sending.
            timeout.CancelAfter(EtcdLimits.MaxStall);
            if (length == buffer.Length)
            {
                // Double the buffer. If it has its maximum length already, the message is too large.
                var larger = Math.Min(length * 2, _maximumLength);
                if (larger == length || !memory.TryResize(larger))
                {
                    _error = larger == length ? EtcdStatus.RequestTooLarge : EtcdStatus.TooManyRequests;
                    return null;
                }

                Array.Resize(ref buffer, larger);
            }
        }
    }

    private sealed record Request(ReadOnlyMemory<byte> Bytes, Reservation Memory);
}
