namespace RaftCluster.Tests.Integrations;

/// <summary>Lets a test act before a request goes to a real node.</summary>
internal sealed class Interceptor(Func<HttpRequestMessage, Task> before)
    : DelegatingHandler(new SocketsHttpHandler { UseProxy = false })
{
    protected override async Task<HttpResponseMessage> SendAsync(
        HttpRequestMessage request,
        CancellationToken cancellationToken
    )
    {
        await before(request);
        return await base.SendAsync(request, cancellationToken);
    }
}
