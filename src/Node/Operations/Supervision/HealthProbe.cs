using System.Net;
using System.Security.Authentication;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Outbound;
using RaftCluster.Node.Platform.Security;
using RaftCluster.Shared;

namespace RaftCluster.Node.Operations.Supervision;

/// <summary>The result of a health probe.</summary>
/// <param name="Text">The response body, or why the request failed.</param>
internal readonly record struct HealthResponse(bool Passed, string Text);

/// <summary>Queries the health endpoints of a node on this machine, at the address on which it listens.</summary>
internal sealed class HealthProbe : IDisposable
{
    public const string Live = "/livez";

    public const string Ready = "/readyz";

    private readonly HttpClient _http;

    public HealthProbe(NodeOptions options, TimeSpan timeLimit) =>
        _http = new HttpClient(Handler(options.Security))
        {
            BaseAddress = options.Security.AddressOf(UrlOf(options.HttpEndPoint)),
            Timeout = timeLimit,
        };

    /// <summary>Sends a probe.</summary>
    /// <param name="path">One of <see cref="Live"/> and <see cref="Ready"/>.</param>
    /// <exception cref="OperationCanceledException"><paramref name="token"/> was cancelled.</exception>
    public async Task<HealthResponse> CheckAsync(string path, CancellationToken token)
    {
        try
        {
            using var response = await _http.GetAsync(path, token);
            return new HealthResponse(
                response.IsSuccessStatusCode,
                (await response.Content.ReadAsStringAsync(token)).TrimEnd()
            );
        }
        catch (Exception failure)
            when (failure is HttpRequestException or OperationCanceledException && !token.IsCancellationRequested)
        {
            // A cancellation that the caller did not request is the time limit.
            var reason = ((failure.InnerException as AuthenticationException)?.GetBaseException() ?? failure).Message;
            return new HealthResponse(
                Passed: false,
                $"{_http.BaseAddress!.GetLeftPart(UriPartial.Authority)} does not respond: {reason}"
            );
        }
    }

    public void Dispose() => _http.Dispose();

    private static SocketsHttpHandler Handler(NodeSecurity security)
    {
        var handler = OutboundHttp.CreateHandler(HostResolver.Members);
        if (security.Certificates is { } certificates)
        {
            // The node's certificate need not name the loopback address, so these settings don't check its host name.
            handler.SslOptions = certificates.ToItself();
            LocalTls.UseForEachConnection(handler, certificates.ToItself);
        }

        return handler;
    }

    /// <summary>
    /// The URL for a listening address. A node that listens on all addresses is queried over loopback.
    /// </summary>
    internal static Uri UrlOf(IPEndPoint endPoint)
    {
        var address = endPoint.Address;
        if (address.Equals(IPAddress.Any))
        {
            address = IPAddress.Loopback;
        }
        else if (address.Equals(IPAddress.IPv6Any))
        {
            address = IPAddress.IPv6Loopback;
        }

        return new Uri($"http://{new IPEndPoint(address, endPoint.Port)}");
    }
}
