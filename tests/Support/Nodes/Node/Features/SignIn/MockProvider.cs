using System.Net;
using System.Text;

namespace RaftCluster.Tests.Node.Features.SignIn;

/// <summary>Serves OIDC discovery and a JWKS on loopback, and misbehaves on request.</summary>
internal sealed class MockProvider : IDisposable
{
    private readonly HttpListener _listener = new();
    private int _fetches;

    public MockProvider()
    {
        _listener.Prefixes.Add($"{Url}/");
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

    /// <summary>How often the keys were requested.</summary>
    public int Fetches => Volatile.Read(ref _fetches);

    public static string SetOf(params string[] jwks) => $$"""{"keys":[{{string.Join(',', jwks)}}]}""";

    public void Dispose() => _listener.Abort();

    private async Task ServeAsync()
    {
        while (_listener.IsListening)
        {
            try
            {
                Respond(await _listener.GetContextAsync());
            }
            catch (Exception ended) when (ended is HttpListenerException or ObjectDisposedException or IOException)
            {
                // The node has closed its connection, or the test has ended.
            }
        }
    }

    private void Respond(HttpListenerContext http)
    {
        var body = $$"""{"issuer":"{{Url}}","jwks_uri":"{{JwksUrl ?? $"{Url}/jwks"}}"}""";
        if (http.Request.RawUrl == "/jwks")
        {
            Interlocked.Increment(ref _fetches);
            if (Status == 0)
            {
                return;
            }

            body = Jwks;
            http.Response.StatusCode = Status;
            http.Response.Headers["Location"] = $"{Url}/jwks";
        }

        if (IsOnlyOAuth && http.Request.RawUrl is not ("/jwks" or "/.well-known/oauth-authorization-server"))
        {
            http.Response.StatusCode = 404;
        }

        http.Response.Close(Encoding.UTF8.GetBytes(body), willBlock: false);
    }
}
