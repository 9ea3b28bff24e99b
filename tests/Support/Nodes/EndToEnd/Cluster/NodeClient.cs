using System.Net.Sockets;

namespace RaftCluster.Tests.EndToEnd.Cluster;

/// <summary>
/// Speaks plain HTTP with one node. Never retries, never follows, never remembers: a fault of the product must not be
/// hidden by the one who looks for it.
/// </summary>
internal sealed class NodeClient(Uri url) : IDisposable
{
    /// <summary>Above the longest <c>--wait</c>, so only a node that hangs reaches it.</summary>
    public static readonly TimeSpan Hang = TimeSpan.FromMinutes(11);

    private HttpClient _http = Connect(url);

    /// <summary>Writes a row.</summary>
    public Task<Answer> PutAsync(string key, string value, params (string Name, string Value)[] headers) =>
        SendAsync(HttpMethod.Put, Row(key), value, headers);

    /// <summary>Reads a row.</summary>
    public Task<Answer> GetAsync(string key, params (string Name, string Value)[] headers) =>
        SendAsync(HttpMethod.Get, Row(key), body: null, headers);

    /// <summary>Sends any request.</summary>
    /// <exception cref="HttpRequestException">There was no answer, or not a whole one.</exception>
    /// <exception cref="TaskCanceledException">It hung.</exception>
    public async Task<Answer> SendAsync(
        HttpMethod method,
        string target,
        string? body,
        params (string Name, string Value)[] headers
    )
    {
        using var request = new HttpRequestMessage(method, target);
        foreach (var (name, value) in headers)
        {
            request.Headers.TryAddWithoutValidation(name, value);
        }

        if (body is not null)
        {
            request.Content = new StringContent(body);
            if (
                target is "/v1/txn" or "/v1/compact" or "/v1/batch"
                || target.StartsWith("/v1/issuers/", StringComparison.Ordinal)
                || target.StartsWith("/v1/tables/", StringComparison.Ordinal)
                || target.StartsWith("/v1/sites/", StringComparison.Ordinal)
                || target.StartsWith("/v1/subscriptions/", StringComparison.Ordinal)
                || target.StartsWith("/v1/tokens/", StringComparison.Ordinal)
            )
            {
                request.Content.Headers.ContentType = new("application/json");
            }
        }

        using var response = await SendAsync(request);
        var bytes = await response.Content.ReadAsByteArrayAsync(TestContext.Current.CancellationToken);
        return new Answer(
            (int)response.StatusCode,
            response
                .Headers.Concat(response.Content.Headers)
                .ToDictionary(
                    header => header.Key,
                    header => string.Join(", ", header.Value),
                    StringComparer.OrdinalIgnoreCase
                ),
            bytes
        );
    }

    /// <summary>Closes all connections. Requests in flight fail with an unknown outcome.</summary>
    public void Disconnect() => Interlocked.Exchange(ref _http, Connect(url)).Dispose();

    public void Dispose() => _http.Dispose();

    /// <summary>The path of a row.</summary>
    public static string Row(string key) => $"/v1/kv/{Uri.EscapeDataString(key)}";

    private static HttpClient Connect(Uri url) =>
        new(
            new SocketsHttpHandler
            {
                AllowAutoRedirect = false,
                UseCookies = false,
                UseProxy = false,
                ConnectTimeout = TimeSpan.FromSeconds(60),
            }
        )
        {
            BaseAddress = url,
            Timeout = Hang,
        };

    private async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request)
    {
        var http = _http;
        try
        {
            return await http.SendAsync(request, TestContext.Current.CancellationToken);
        }
        catch (Exception ended) when (ended is OperationCanceledException or ObjectDisposedException && http != _http)
        {
            throw new HttpRequestException(HttpRequestError.ResponseEnded, "disconnected", ended);
        }
        catch (SocketException broken)
        {
            // A connection that breaks while it is made comes bare.
            throw new HttpRequestException(HttpRequestError.ConnectionError, broken.Message, broken);
        }
    }
}
