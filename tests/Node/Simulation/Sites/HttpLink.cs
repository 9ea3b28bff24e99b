using System.Net;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using RaftCluster.Node.Features.Sites;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Tests.Simulation.Sites;

/// <summary>Carries the HTTP requests of one process to the dispatcher of another, in the place of Kestrel.</summary>
/// <param name="sites">Finds the nodes.</param>
/// <param name="from">The sender's machine in the network.</param>
/// <param name="time">The sender's process.</param>
internal sealed class HttpLink(LinkedSites sites, object from, ProcessTime time) : HttpMessageHandler
{
    private static readonly TimeSpan _connectTimeout = TimeSpan.FromSeconds(2);

    private Network Network => sites.Network;

    protected override async Task<HttpResponseMessage> SendAsync(
        HttpRequestMessage request,
        CancellationToken cancellationToken
    )
    {
        var to = sites.Nodes.Find(node => node.Member.Url.Host == request.RequestUri!.Host)!;
        sites.World.Record($"{request.Method} {request.RequestUri}");
        var isCut = time.HasEnded || Network.IsCut(from, to);

        // Across a cut, a new connection fails, and an open one takes the request and stays silent.
        if (to.Process is not { } target || (isCut && sites.World.Chance(0.5)))
        {
            await Task.Delay(isCut ? _connectTimeout : TimeSpan.FromMilliseconds(1), time, cancellationToken);
            throw new HttpRequestException(HttpRequestError.ConnectionError, "no connection");
        }

        using var exchange = new Exchange();
        var http = await exchange.BeginAsync(request);
        var response = new TaskCompletionSource<HttpResponseMessage?>();
        if (!isCut)
        {
            var socket =
                request.Headers.Upgrade.Count > 0 ? new SocketUpgrade(Network, from, time, to, http, Respond) : null;
            target.Resets.Add(Reset);
            target.Time.After(
                Network.Latency(from, to),
                () =>
                    sites.World.Start(async () =>
                    {
                        await target.Dispatcher.InvokeAsync(http, lacksSlot: false);
                        var message = await exchange.EndAsync(http);

                        // A rejection has a random trace id.
                        sites.World.Record(exchange.StatusCode < 400 ? exchange.Sent : []);
                        CountDeltas(http, message is null ? [] : exchange.Sent);
                        target.Resets.Remove(Reset);
                        if (socket?.TryClose() != true)
                        {
                            Respond(target.Time.HasEnded ? null : message);
                        }
                    })
            );
        }

        await using var giveUp = cancellationToken.Register(() =>
            target.Time.After(Network.Latency(from, to), exchange.Abort)
        );
        return await response.Task.WaitAsync(cancellationToken)
            ?? throw new HttpRequestException(HttpRequestError.ResponseEnded, "the connection was reset");

        void Reset() => Respond(null);

        void Respond(HttpResponseMessage? message)
        {
            if (!Network.IsCut(to, from))
            {
                time.After(Network.Latency(to, from), () => response.TrySetResult(message));
            }
        }
    }

    private void CountDeltas(HttpContext http, byte[] response)
    {
        var target = http.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget;
        var isPage = http.Response.ContentType == SitePage.ContentType && response.Length > 0;
        if (isPage && target.Contains("&from=", StringComparison.Ordinal))
        {
            var changes = SiteChange.ReadAll(SitePage.Read(response).Changes);
            var accept = http.Request.Headers.Accept.ToString();
            sites.Deltas += changes.Count(static change => change.Kind == SiteChangeKind.Delta);
            sites.PagesWithoutDeltas += !accept.Contains("deltas=1", StringComparison.Ordinal) ? 1 : 0;
        }
    }

    /// <summary>The server's side of one request. A response leaves only when it is complete.</summary>
    private sealed class Exchange : HttpResponseFeature, IHttpRequestLifetimeFeature, IDisposable
    {
        private readonly CancellationTokenSource _aborted = new();
        private readonly MemoryStream _body = new();
        private readonly Stack<(Func<object, Task> Callback, object State)> _completed = [];

        public CancellationToken RequestAborted { get; set; }

        public byte[] Sent => _body.ToArray();

        public void Abort() => _aborted.Cancel();

        public override void OnCompleted(Func<object, Task> callback, object state) =>
            _completed.Push((callback, state));

        public async Task<DefaultHttpContext> BeginAsync(HttpRequestMessage request)
        {
            RequestAborted = _aborted.Token;
            var http = new DefaultHttpContext();
            http.Features.Set<IHttpResponseFeature>(this);
            http.Features.Set<IHttpRequestLifetimeFeature>(this);
            http.Features.Set<IHttpResponseBodyFeature>(new StreamResponseBodyFeature(_body));
            http.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget = request.RequestUri!.PathAndQuery;
            http.Connection.Id = "connection";
            http.Request.Protocol = HttpProtocol.GetHttpProtocol(request.Version);
            http.Request.Method = request.Method.Method;
            http.Request.Headers.Host = request.RequestUri.Host;
            var body = request.Content is null ? [] : await request.Content.ReadAsByteArrayAsync(RequestAborted);
            http.Request.Body = new MemoryStream(body);
            foreach (var (name, values) in request.Headers.Concat(request.Content?.Headers.AsEnumerable() ?? []))
            {
                http.Request.Headers[name] = values.ToArray();
            }

            http.Request.ContentLength = body.Length;
            return http;
        }

        /// <returns>Null when the connection was closed.</returns>
        public async Task<HttpResponseMessage?> EndAsync(HttpContext http)
        {
            await http.Response.CompleteAsync();
            var response = new HttpResponseMessage((HttpStatusCode)StatusCode) { Content = new ByteArrayContent(Sent) };
            foreach (var (name, values) in Headers)
            {
                _ =
                    response.Headers.TryAddWithoutValidation(name, values.ToArray())
                    || response.Content.Headers.TryAddWithoutValidation(name, values.ToArray());
            }

            foreach (var (callback, state) in _completed)
            {
                await callback(state);
            }

            return RequestAborted.IsCancellationRequested ? null : response;
        }

        /// <summary>The server may go on after its client has left, and neither field holds a resource.</summary>
        public void Dispose() { }
    }
}
