using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.WebSockets;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;

namespace RaftCluster.Tests.Simulation.Sites;

/// <summary>Lets a node turn a request into a WebSocket, in the place of Kestrel. The frames are real.</summary>
internal sealed class SocketUpgrade : IHttpUpgradeFeature
{
    /// <summary>It runs before the node's own middleware, whose sockets would ping by the real clock.</summary>
    private static readonly WebSocketMiddleware _withoutPings = new(
        static _ => Task.CompletedTask,
        Options.Create(new WebSocketOptions { KeepAliveInterval = TimeSpan.Zero }),
        NullLoggerFactory.Instance
    );

    private readonly HttpContext _http;
    private readonly Action<HttpResponseMessage> _respond;
    private readonly (SocketEnd Client, SocketEnd Server) _ends;
    private bool _isUpgraded;

    /// <param name="network">Carries the bytes.</param>
    /// <param name="from">The client's machine.</param>
    /// <param name="time">The client's process.</param>
    /// <param name="to">The server, which must be up.</param>
    /// <param name="http">The request.</param>
    /// <param name="respond">Sends the response to the handshake.</param>
    public SocketUpgrade(
        Network network,
        object from,
        ProcessTime time,
        SiteNode to,
        HttpContext http,
        Action<HttpResponseMessage> respond
    )
    {
        (_http, _respond) = (http, respond);
        _ends = SocketEnd.Connect(network, (from, time), (to, to.Process!.Time));
        (from as SiteNode)?.Process?.Resets.Add(_ends.Client.Close);
        to.Process.Resets.Add(_ends.Server.Close);
        http.RequestAborted.Register(_ends.Server.Close);
        http.Features.Set<IHttpUpgradeFeature>(this);
        _ = _withoutPings.Invoke(http);
    }

    public bool IsUpgradableRequest => true;

    public Task<Stream> UpgradeAsync()
    {
        _isUpgraded = true;
        var response = new HttpResponseMessage(HttpStatusCode.SwitchingProtocols)
        {
            Content = new Duplex(_ends.Client),
        };
        foreach (var (name, values) in _http.Response.Headers)
        {
            response.Headers.TryAddWithoutValidation(name, values.ToArray());
        }

        _respond(response);
        return Task.FromResult<Stream>(_ends.Server);
    }

    /// <summary>Closes the connection once the node has finished the request.</summary>
    /// <returns>False if the node has not accepted the socket, so that an ordinary response is still due.</returns>
    public bool TryClose()
    {
        _ends.Server.Close();
        return _isUpgraded;
    }

    /// <summary>A body that the client can also write to.</summary>
    private sealed class Duplex(Stream connection) : HttpContent
    {
        protected override Stream CreateContentReadStream(CancellationToken cancellationToken) => connection;

        protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context) =>
            throw new NotSupportedException();

        protected override bool TryComputeLength(out long length)
        {
            length = 0;
            return false;
        }
    }
}
