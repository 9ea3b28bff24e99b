using System.IO.Compression;
using System.Net;
using System.Net.Sockets;
using System.Text;

namespace RaftCluster.Tests.Node.Features.SignIn;

/// <summary>Serves OIDC discovery and a JWKS on loopback, and misbehaves on request.</summary>
internal sealed class MockProvider : IDisposable
{
    // On Windows, an HttpListener needs the kernel's HTTP service.
    private readonly TcpListener _listener;
    private int _fetches;

    public MockProvider()
    {
        _listener = new TcpListener(IPAddress.Loopback, new Uri(Url).Port);
        _listener.Start();
        _ = ServeAsync();
    }

    public string Url { get; } = $"http://127.0.0.1:{FreePorts.Find(1)[0]}";

    /// <summary>The address of the keys that discovery names; null for its own.</summary>
    public string? JwksUrl { get; set; }

    /// <summary>Whether only OAuth's metadata names the keys, and OIDC discovery does not.</summary>
    public bool IsOnlyOAuth { get; set; }

    /// <summary>The body at <c>/jwks</c>.</summary>
    public string Jwks { get; set; } = "";

    /// <summary>The status at <c>/jwks</c>; 0 for no response.</summary>
    public int Status { get; set; } = 200;

    /// <summary>Whether the bodies are compressed with gzip.</summary>
    public bool Compresses { get; set; }

    /// <summary>How often the keys were requested.</summary>
    public int Fetches => Volatile.Read(ref _fetches);

    public static string SetOf(params string[] jwks) => $$"""{"keys":[{{string.Join(',', jwks)}}]}""";

    public void Dispose() => _listener.Dispose();

    private async Task ServeAsync()
    {
        try
        {
            while (true)
            {
                _ = RespondAsync(await _listener.AcceptSocketAsync());
            }
        }
        catch (Exception ended) when (ended is SocketException or InvalidOperationException)
        {
            // The test has ended.
        }
    }

    private async Task RespondAsync(Socket socket)
    {
        try
        {
            using var reader = new StreamReader(new NetworkStream(socket, ownsSocket: true));
            if ((await reader.ReadLineAsync())?.Split(' ') is [_, var path, _])
            {
                await reader.BaseStream.WriteAsync(ResponseTo(path));
                await reader.ReadToEndAsync();
            }
        }
        catch (IOException)
        {
            // The node has closed its connection.
        }
    }

    private byte[] ResponseTo(string path)
    {
        var body = $$"""{"issuer":"{{Url}}","jwks_uri":"{{JwksUrl ?? $"{Url}/jwks"}}"}""";
        var status = IsOnlyOAuth && path != "/.well-known/oauth-authorization-server" ? 404 : 200;
        if (path == "/jwks")
        {
            Interlocked.Increment(ref _fetches);
            (status, body) = (Status, Jwks);
        }

        var bytes = Compresses ? Compress(body) : Encoding.UTF8.GetBytes(body);
        var head =
            $"HTTP/1.1 {status} Mock\r\nConnection: close\r\nLocation: {Url}/jwks\r\n"
            + $"{(Compresses ? "Content-Encoding: gzip\r\n" : "")}Content-Length: {bytes.Length}\r\n\r\n";
        return status == 0 ? [] : [.. Encoding.UTF8.GetBytes(head), .. bytes];
    }

    private static byte[] Compress(string body)
    {
        using var packed = new MemoryStream();
        using (var gzip = new GZipStream(packed, CompressionLevel.Fastest))
        {
            gzip.Write(Encoding.UTF8.GetBytes(body));
        }

        return packed.ToArray();
    }
}
