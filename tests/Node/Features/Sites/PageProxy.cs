using System.Net;
using System.Net.Sockets;
using System.Text;
using RaftCluster.Node.Features.Sites;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>Stands between a link and a site, and changes that site's pages.</summary>
internal sealed class PageProxy : IAsyncDisposable
{
    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _serving;
    private readonly bool _sendsChanges;

    private PageProxy(TestNode site, byte format, bool sendsChanges)
    {
        (Format, _sendsChanges) = (format, sendsChanges);
        _listener.Start();
        _serving = ServeAsync(site);
    }

    public string Urls => $$"""{"urls":["http://{{_listener.LocalEndpoint}}"]}""";

    /// <summary>The format that the pages state.</summary>
    public byte Format { get; set; }

    /// <summary>Passes on only the heads, as if the changes never got through.</summary>
    public static PageProxy OfHeads(TestNode site) => new(site, SiteFormat.Current, sendsChanges: false);

    /// <summary>Passes on whole pages, as those of a site with another format.</summary>
    public static PageProxy InFormat(TestNode site, byte format) => new(site, format, sendsChanges: true);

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
        var response = await site.GetAsync(lines[0].Split(' ')[1], accept);
        var (read, format) = (SitePage.Read(response.Bytes), Format);
        var page = (read with { Head = read.Head with { Site = read.Head.Site with { Format = format } } }).ToArray();
        page[0] = format;
        var headers = $"Content-Type: {SitePage.ContentType}\r\nContent-Length: {page.Length}\r\nConnection: close";
        await link.GetStream()
            .WriteAsync(Encoding.ASCII.GetBytes($"HTTP/1.1 200 OK\r\n{headers}\r\n\r\n"), _stop.Token);
        await link.GetStream()
            .WriteAsync(
                page.AsMemory(0, _sendsChanges ? page.Length : (int)SitePage.StartOfChanges(page)),
                _stop.Token
            );
    }
}
