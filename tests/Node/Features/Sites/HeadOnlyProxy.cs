using System.Net;
using System.Net.Sockets;
using System.Text;
using RaftCluster.Node.Features.Sites;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>Passes on only the heads of a site's pages, as if their changes never got through.</summary>
internal sealed class HeadOnlyProxy : IAsyncDisposable
{
    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _serving;

    public HeadOnlyProxy(TestNode site)
    {
        _listener.Start();
        _serving = ServeAsync(site);
    }

    public string Urls => $$"""{"urls":["http://{{_listener.LocalEndpoint}}"]}""";

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _serving;
        _listener.Dispose();
        _stop.Dispose();
    }

    private async Task ServeAsync(TestNode site)
    {
        while (!_stop.IsCancellationRequested)
        {
            // A link may hang up, and then asks again.
            await RespondAsync(site).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task RespondAsync(TestNode site)
    {
        using var link = await _listener.AcceptTcpClientAsync(_stop.Token);
        using var reader = new StreamReader(link.GetStream());
        var lines = new List<string>();
        while (await reader.ReadLineAsync(_stop.Token) is { Length: > 0 } line)
        {
            lines.Add(line);
        }

        var accept = lines.Single(static line => line.StartsWith("Accept:", StringComparison.Ordinal));
        var page = (await site.GetAsync(lines[0].Split(' ')[1], accept)).Bytes;
        var headers = $"Content-Type: {SitePage.ContentType}\r\nContent-Length: {page.Length}\r\nConnection: close";
        await link.GetStream()
            .WriteAsync(Encoding.ASCII.GetBytes($"HTTP/1.1 200 OK\r\n{headers}\r\n\r\n"), _stop.Token);
        await link.GetStream().WriteAsync(page.AsMemory(0, (int)SitePage.StartOfChanges(page)), _stop.Token);
    }
}
