using System.Net.WebSockets;
using System.Text.Unicode;
using RaftCluster.Node.Api;
using RaftCluster.Node.Http;

namespace RaftCluster.Node.Features.Documents;

/// <summary>
/// The WebSocket of an editor of a Yjs document, on HTTP/1.1 or HTTP/2. Sending and closing have timeouts, so that a
/// stalled client can't block the node.
/// </summary>
internal sealed class EditorSocket : IDisposable
{
    /// <summary>The longest reason that fits into a WebSocket close frame (RFC 6455).</summary>
    private const int MaxReasonBytes = 123;

    /// <summary>The slowest link for which <see cref="DrainAsync"/> waits, in bytes per second.</summary>
    private const int MinRate = 4 << 10;

    private const int MaxDrainSeconds = 300;

    private static readonly TimeSpan _minCloseTimeout = TimeSpan.FromSeconds(5);

    // For a request that got no slot in the budget of open requests, and so must not stay open for long.
    private static readonly TimeSpan _closeTimeoutOverBudget = TimeSpan.FromMilliseconds(100);

    private readonly Call _call;

    // The last send that did not complete at once. The close frame must wait for it.
    private Task _sending = Task.CompletedTask;

    private long _messageBytes;
    private long _longestMessage;

    private EditorSocket(Call call, WebSocket socket)
    {
        _call = call;
        Socket = socket;
    }

    public WebSocket Socket { get; }

    // An editor that still sends after this time gets a reset instead of the close code. So it grows with the timeout
    // of requests, which an operator raises for slow clients.
    private TimeSpan CloseTimeout =>
        _call.Api.Options.Wait > _minCloseTimeout ? _call.Api.Options.Wait : _minCloseTimeout;

    public static async Task<EditorSocket> AcceptAsync(Call call) =>
        new(call, await WebSocketConnections.AcceptAsync(call));

    /// <summary>
    /// Rejects a WebSocket. A page can't see the status of a handshake, so the node accepts it and sends a close code.
    /// </summary>
    public static async ValueTask RejectAsync(Call call, Problem problem)
    {
        using var socket = await AcceptAsync(call);
        await socket.CloseAsync(DocumentRequests.ClosingOf(problem), WebSocketConnections.DrainAsync(socket.Socket));
    }

    /// <summary>Sends a chunk of a message.</summary>
    /// <returns>
    /// False when the editor read nothing for too long. Then only <see cref="CloseAsync"/> may follow.
    /// </returns>
    public ValueTask<bool> SendAsync(ReadOnlyMemory<byte> chunk, bool isLast)
    {
        _call.ChargeResponse(chunk.Length);
        _messageBytes += chunk.Length;
        if (isLast)
        {
            (_longestMessage, _messageBytes) = (Math.Max(_longestMessage, _messageBytes), 0);
        }

        var sending = Socket.SendAsync(chunk, WebSocketMessageType.Binary, isLast, CancellationToken.None);
        if (sending.IsCompletedSuccessfully)
        {
            sending.GetAwaiter().GetResult();
            return new(true);
        }

        _sending = sending.AsTask();
        return CompletesWithinAsync(_sending, _call.Api.Feeds.Limits.Stall);
    }

    /// <summary>
    /// Sends the close code and waits for the editor to close too. If that takes too long, it aborts the connection.
    /// </summary>
    /// <param name="receiving">The task that reads until the editor has closed.</param>
    public async Task CloseAsync(CloseReason closing, Task receiving)
    {
        try
        {
            // Finish the last send, send the close frame, and wait for the editor's. Stall is how long a connection may
            // accept no data.
            var stall = _call.Api.Feeds.Limits.Stall;
            if (
                await CompletesWithinAsync(_sending, stall)
                && await CompletesWithinAsync(SendCloseAsync(Socket, closing), stall)
                && (
                    await CompletesWithinAsync(receiving, _call.IsOverBudget ? _closeTimeoutOverBudget : CloseTimeout)
                    || (closing.Code == CloseReason.Unauthenticated && await DrainAsync(receiving))
                )
            )
            {
                return;
            }
        }
        catch (Exception exception) when (WebSocketConnections.IsDisconnect(exception))
        {
            // The editor has already disconnected.
        }

        _call.Abort();
        Socket.Abort();
        await receiving;
    }

    public static Task SendCloseAsync(WebSocket socket, CloseReason closing)
    {
        // Count how many of the reason's characters fit into the frame. The encoded bytes are not used.
        _ = Utf8.FromUtf16(closing.Reason, stackalloc byte[MaxReasonBytes], out var fits, out _);
        return socket.CloseOutputAsync(
            (WebSocketCloseStatus)closing.Code,
            closing.Reason[..fits],
            CancellationToken.None
        );
    }

    public void Dispose() => Socket.Dispose();

    /// <summary>
    /// Waits longer for the editor's close frame. The document may still be in the network's buffers when a JWT
    /// expires, and an abort would discard it.
    /// </summary>
    private async ValueTask<bool> DrainAsync(Task receiving)
    {
        var limit = TimeSpan.FromSeconds(Math.Min(_longestMessage / MinRate, MaxDrainSeconds));
        await receiving
            .WaitAsync(limit, _call.Api.Time, _call.Api.Health.Ending)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return receiving.IsCompletedSuccessfully;
    }

    private async ValueTask<bool> CompletesWithinAsync(Task task, TimeSpan limit)
    {
        try
        {
            await task.WaitAsync(limit, _call.Api.Time);
            return true;
        }
        catch (TimeoutException)
        {
            return false;
        }
    }
}
