using System.Net.WebSockets;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.WebSockets;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;

namespace RaftCluster.Node.Http;

/// <summary>Opens and drains WebSockets on HTTP/1.1 and HTTP/2, for any feature.</summary>
internal static class WebSocketConnections
{
    /// <summary>The subprotocol that the node chooses.</summary>
    public const string Protocol = "raftcluster";

    /// <summary>
    /// The prefix of the subprotocol that carries the token, because a web page can't set headers on a WebSocket.
    /// </summary>
    public const string Bearer = "bearer.";

    // ASP.NET Core's middleware, which makes HttpContext.WebSockets work for a request. It is called by hand, with an
    // empty next step, so it completes at once.
    private static readonly WebSocketMiddleware _handshakes = new(
        static _ => Task.CompletedTask,
        Options.Create(
            new WebSocketOptions
            {
                KeepAliveInterval = TimeSpan.FromSeconds(20),
                KeepAliveTimeout = TimeSpan.FromSeconds(40),
            }
        ),
        NullLoggerFactory.Instance
    );

    /// <summary>
    /// Whether a request opens a WebSocket. If so, a token among its subprotocols is copied into the Authorization
    /// header.
    /// </summary>
    public static bool Recognize(HttpContext http)
    {
        _ = _handshakes.Invoke(http);
        if (!http.WebSockets.IsWebSocketRequest)
        {
            return false;
        }

        var token = http.WebSockets.WebSocketRequestedProtocols.FirstOrDefault(static offered =>
            offered.StartsWith(Bearer, StringComparison.Ordinal)
        );
        if (token is not null && http.Request.Headers.Authorization.Count == 0)
        {
            // It is percent-encoded, because the tokens of a file may have characters that a subprotocol can't.
            http.Request.Headers.Authorization = $"Bearer {Uri.UnescapeDataString(token[Bearer.Length..])}";
        }

        return true;
    }

    public static async Task<WebSocket> AcceptAsync(Call call)
    {
        // On HTTP/2, all that the client sends counts as the request's body, so that must have no limit.
        if (call.Http.Features.Get<IHttpMaxRequestBodySizeFeature>() is { IsReadOnly: false } body)
        {
            body.MaxRequestBodySize = null;
        }

        // A browser fails the connection if it offered subprotocols and none is chosen.
        var offered = call.Http.WebSockets.WebSocketRequestedProtocols;
        var chosen = offered.Contains(Protocol) ? Protocol : offered.FirstOrDefault();
        // This adds the headers that every response carries. Accepting the socket then sets the handshake's status: 101
        // on HTTP/1.1, and 200 on HTTP/2.
        call.SetHeaders(StatusCodes.Status200OK, call.Api.Store.Applied.Revision);
        return await call.Http.WebSockets.AcceptWebSocketAsync(chosen);
    }

    /// <summary>Whether an exception only means that the connection has ended.</summary>
    public static bool IsDisconnect(Exception failure) =>
        failure is WebSocketException or IOException or OperationCanceledException or ObjectDisposedException;

    /// <summary>Discards what the other side still sends, so that it can read the close code.</summary>
    public static async Task DrainAsync(WebSocket socket)
    {
        try
        {
            var dropped = new byte[4 << 10].AsMemory();
            while (socket.State is WebSocketState.Open or WebSocketState.CloseSent)
            {
                _ = await socket.ReceiveAsync(dropped, CancellationToken.None);
            }
        }
        catch (Exception exception) when (IsDisconnect(exception))
        {
            // The connection has ended, so there is nothing left to drain.
        }
    }
}
