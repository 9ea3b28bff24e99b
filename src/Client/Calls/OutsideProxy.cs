using System.Net;

namespace RaftCluster.Client;

/// <summary>The environment's proxy, bypassed for loopback addresses, which a remote proxy can't reach.</summary>
internal sealed class OutsideProxy : IWebProxy
{
    /// <inheritdoc/>
    public ICredentials? Credentials
    {
        get => HttpClient.DefaultProxy.Credentials;
        set => HttpClient.DefaultProxy.Credentials = value;
    }

    /// <summary>Returns a note about the proxy for error messages; empty if the node is reached directly.</summary>
    internal static string ErrorHint(Uri endpoint) =>
        !endpoint.IsLoopback
        && !HttpClient.DefaultProxy.IsBypassed(endpoint)
        && HttpClient.DefaultProxy.GetProxy(endpoint) is { } proxy
            ? $" (by way of the proxy {proxy.Authority}, set by http_proxy or a related variable; "
                + $"no_proxy exempts nodes)"
            : "";

    /// <inheritdoc/>
    public Uri? GetProxy(Uri destination) => HttpClient.DefaultProxy.GetProxy(destination);

    /// <inheritdoc/>
    public bool IsBypassed(Uri host)
    {
        ArgumentNullException.ThrowIfNull(host);
        return host.IsLoopback || HttpClient.DefaultProxy.IsBypassed(host);
    }
}
