using System.Collections.Concurrent;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace RaftCluster.Tests.Node.Features.Backups.Archive;

/// <summary>What the proxy does with a request.</summary>
internal enum ProxyFault
{
    None,

    /// <summary>It never responds.</summary>
    Stall,

    /// <summary>It responds with 503.</summary>
    Unavailable,

    /// <summary>It responds with 403.</summary>
    Deny,

    /// <summary>It forwards the request, and then closes the connection.</summary>
    LoseResponse,

    /// <summary>It responds with 200 and a page of its own.</summary>
    LoginPage,
}

/// <summary>A request that the proxy has received.</summary>
internal sealed record ProxiedRequest(string Method, string Target, string Headers)
{
    /// <summary>Whether it has this method, and this text in its path or query.</summary>
    public bool Is(string method, string text = "") =>
        Method == method && Target.Contains(text, StringComparison.Ordinal);
}

/// <summary>An HTTP proxy on loopback that records requests to a server of S3, and injects faults.</summary>
internal sealed class S3Proxy : IAsyncDisposable
{
    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });
    private readonly WebApplication _app;
    private readonly Uri _server;

    private S3Proxy(Uri server)
    {
        _server = server;
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.Listen(System.Net.IPAddress.Loopback, 0));
        _app = builder.Build();
        _app.Run(HandleAsync);
    }

    public Uri Endpoint => new(_app.Urls.Single());

    public ConcurrentQueue<ProxiedRequest> Requests { get; } = new();

    public Func<ProxiedRequest, ProxyFault> Fault { get; set; } = static _ => ProxyFault.None;

    public static async Task<S3Proxy> StartAsync(Uri server)
    {
        var proxy = new S3Proxy(server);
        await proxy._app.StartAsync();
        return proxy;
    }

    public async ValueTask DisposeAsync()
    {
        await _app.StopAsync(new CancellationToken(canceled: true));
        await _app.DisposeAsync();
        _http.Dispose();
    }

    private async Task HandleAsync(HttpContext context)
    {
        using var body = new MemoryStream();
        await context.Request.Body.CopyToAsync(body, context.RequestAborted);
        var seen = new ProxiedRequest(
            context.Request.Method,
            context.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget,
            string.Join('\n', context.Request.Headers.Select(header => $"{header.Key}: {header.Value}"))
        );
        var fault = Fault(seen);
        Requests.Enqueue(seen);
        if (fault == ProxyFault.Stall)
        {
            await Task.Delay(Timeout.Infinite, context.RequestAborted);
        }

        if (fault == ProxyFault.LoginPage)
        {
            await context.Response.WriteAsync("<html>Please sign in</html>");
            return;
        }

        if (fault is ProxyFault.Unavailable or ProxyFault.Deny)
        {
            context.Response.StatusCode = fault == ProxyFault.Deny ? 403 : 503;
            var code = fault == ProxyFault.Deny ? "AccessDenied" : "SlowDown";
            await context.Response.WriteAsync($"<Error><Code>{code}</Code><Message>injected</Message></Error>");
            return;
        }

        // The signature covers the header Host, so that is forwarded too.
        using var request = new HttpRequestMessage(new HttpMethod(seen.Method), new Uri(_server, seen.Target))
        {
            Content = new ByteArrayContent(body.ToArray()),
        };
        foreach (var (name, values) in context.Request.Headers)
        {
            _ =
                request.Headers.TryAddWithoutValidation(name, $"{values}")
                || request.Content.Headers.TryAddWithoutValidation(name, $"{values}");
        }

        using var response = await _http.SendAsync(request);
        if (fault == ProxyFault.LoseResponse)
        {
            context.Abort();
            return;
        }

        context.Response.StatusCode = (int)response.StatusCode;
        foreach (var (name, values) in response.Headers.NonValidated.Concat(response.Content.Headers.NonValidated))
        {
            context.Response.Headers[name] = name == "Transfer-Encoding" ? null : $"{values}";
        }

        if (await response.Content.ReadAsByteArrayAsync() is [_, ..] bytes)
        {
            await context.Response.Body.WriteAsync(bytes);
        }
    }
}
