using Amazon.Runtime;
using RaftCluster.Shared;

namespace RaftCluster.Node.Features.Backups.S3;

/// <summary>The SDK's HTTP client, with our way to connect to a name that has several addresses.</summary>
internal sealed class S3HttpClients : HttpClientFactory
{
    public override HttpClient CreateHttpClient(IClientConfig clientConfig) =>
        new(new SocketsHttpHandler { AllowAutoRedirect = false, ConnectCallback = HappyEyeballs.OpenAsync })
        {
            Timeout = clientConfig.Timeout ?? Timeout.InfiniteTimeSpan,
        };
}
