using Amazon.Runtime;
using RaftCluster.Node.Platform.Outbound;
using RaftCluster.Shared;

namespace RaftCluster.Node.Features.Backups.S3;

/// <summary>The SDK's HTTP client, with our way to connect to a name that has several addresses.</summary>
internal sealed class S3HttpClients : HttpClientFactory
{
    public override HttpClient CreateHttpClient(IClientConfig clientConfig)
    {
        var handler = OutboundHttp.CreateHandler(HostResolver.Services);
        handler.UseProxy = true;
        // A load balancer may keep the parts of an upload at one server by a cookie.
        handler.UseCookies = true;
        return new(handler) { Timeout = clientConfig.Timeout ?? Timeout.InfiniteTimeSpan };
    }
}
