using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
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
        handler.SslOptions.RemoteCertificateValidationCallback = Accept;
        return new(handler) { Timeout = clientConfig.Timeout ?? Timeout.InfiniteTimeSpan };
    }

    /// <summary>Accepts what the machine's trust store does. .NET's own rejection names no missing CA.</summary>
    private static bool Accept(object sender, X509Certificate? presented, X509Chain? chain, SslPolicyErrors errors)
    {
        if (errors == SslPolicyErrors.None)
        {
            return presented is not null;
        }

        var statuses = (chain?.ChainStatus ?? []).Select(static one => $", {one.Status}");
        throw new AuthenticationException(
            $"the server's certificate is rejected ({errors}{string.Concat(statuses)})"
                + (
                    chain is not null && LocalTls.MissingIssuer(chain) is { } issuer
                        ? $": the certificate of {issuer} is missing or not trusted, and nodes download none. The "
                            + "server must send its intermediate CAs, and this machine must trust its root CA"
                        : ""
                )
        );
    }
}
