using System.Net;
using System.Net.Sockets;
using RaftCluster.Shared;

namespace RaftCluster.Node.Consensus.Transport;

/// <summary>
/// Opens sockets to another node's current address. A DNS name is resolved again for each new connection, because it
/// may have changed. If the lookup fails or is slow, the last result is used, so nodes that know each other need no
/// name server.
/// </summary>
/// <remarks>
/// There are two levels of fallback. Within one address, the IP addresses of its name are tried in turn. And a node may
/// have an <see cref="Alternative"/> address, which is tried in turn with the configured one until that has worked.
/// </remarks>
internal sealed class PeerHost(PeerAddress address, Func<string, Task<IPAddress[]>> resolve, TimeProvider time)
{
    /// <summary>
    /// How long a lookup's result is cached. A node that is down is tried ten times a second, on each of its channels.
    /// </summary>
    internal static readonly TimeSpan CacheTime = TimeSpan.FromSeconds(1);

    /// <summary>How long to wait for a lookup when there is an older result.</summary>
    internal static readonly TimeSpan LookupTimeout = TimeSpan.FromMilliseconds(50);

    private readonly Lock _lookupLock = new();
    private Task<LookupResult>? _lookup;
    private long _lookupStartedAt;

    // The result of the last successful lookup; null before the first.
    private volatile IPAddress[]? _lastAddresses;

    // The IP address to try first: the one that worked last, or the one after an address with the wrong node.
    private volatile IPAddress? _firstToTry;

    private volatile bool _prefersAlternative;

    // Whether a handshake has ever succeeded at the configured address.
    private volatile bool _isConfiguredAddressConfirmed;

    // The remote endpoint of the last connection to the configured address. The alternative records its own.
    private volatile EndPoint? _lastConnected;

    /// <summary>
    /// An alternative address of the node, given at startup. When all nodes have moved at once, the configured
    /// addresses no longer work.
    /// </summary>
    public PeerHost? Alternative { private get; init; }

    public Func<bool> MayUseAlternative { private get; init; } = static () => true;

    /// <summary>Connects in place of a socket; null except in a simulation.</summary>
    public Func<CancellationToken, Task<IPeerSocket>>? Simulated { get; init; }

    /// <summary>
    /// The process that responded last; null for none. Connections to any other one are dropped, so that the channels
    /// of a link never count two processes as one member.
    /// </summary>
    public ProcessStamp? Process { get; set; }

    /// <summary>
    /// Records a successful handshake. After one at the configured address, the alternative is never tried again.
    /// </summary>
    /// <param name="remote">
    /// The remote end of that connection. Channels connect in parallel, so the order of attempts does not show which
    /// address worked.
    /// </param>
    public void RecordSuccess(EndPoint remote)
    {
        var isConfiguredAddress = remote.Equals(_lastConnected);
        _prefersAlternative = !isConfiguredAddress;
        _isConfiguredAddressConfirmed |= isConfiguredAddress;
    }

    /// <summary>
    /// Records that no node, or the wrong one, responded. The next attempt starts with the other address.
    /// </summary>
    /// <param name="remote">The remote end, if the handshake failed. It may belong to another cluster.</param>
    public void RecordFailure(EndPoint? remote = null)
    {
        _prefersAlternative = Alternative is not null && !_isConfiguredAddressConfirmed && !_prefersAlternative;
        if (remote is IPEndPoint wrong && _lastAddresses is { } addresses)
        {
            _firstToTry = addresses[(Array.IndexOf(addresses, wrong.Address) + 1) % addresses.Length];
        }
    }

    /// <summary>Connects.</summary>
    /// <param name="token">Cancels the attempt.</param>
    /// <exception cref="SocketException">
    /// No process listens there, or the host is unreachable. The error is "connection refused" only if every address
    /// refused.
    /// </exception>
    public async ValueTask<Socket> ConnectAsync(CancellationToken token)
    {
        if (Alternative is not { } alternative || _isConfiguredAddressConfirmed || !MayUseAlternative())
        {
            return await ConnectToOwnAddressAsync(token);
        }

        var prefersAlternative = _prefersAlternative;
        var first = prefersAlternative ? alternative : this;
        var second = prefersAlternative ? this : alternative;
        try
        {
            return await first.ConnectToOwnAddressAsync(token);
        }
        catch (SocketException)
        {
            // Start with the second address next time.
            _prefersAlternative = second == alternative;
            return await second.ConnectToOwnAddressAsync(token);
        }
    }

    /// <summary>Connects to this address, never to the alternative.</summary>
    public async ValueTask<Socket> ConnectToOwnAddressAsync(CancellationToken token)
    {
        var addresses = address.Ip is { } ip ? [ip] : await GetIpAddressesAsync(token);
        var first = Math.Max(0, Array.IndexOf(addresses, _firstToTry));
        var socket = (
            await HappyEyeballs.ConnectAsync([.. addresses[first..], .. addresses[..first]], address.Port, time, token)
        ).Socket;
        try
        {
            // Most channels idle until an election needs them. Probes keep a firewall or NAT from forgetting them, and
            // close those that it has forgotten.
            socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive, optionValue: true);
            socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime, 10);
            socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveInterval, 2);
            socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveRetryCount, 5);
            var remote = (IPEndPoint)socket.RemoteEndPoint!;
            (_lastConnected, _firstToTry) = (remote, remote.Address);
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    /// <summary>
    /// Returns the IP addresses of the name. Concurrent callers share one lookup. They wait for its end only if there
    /// is no earlier result to fall back on.
    /// </summary>
    private async ValueTask<IPAddress[]> GetIpAddressesAsync(CancellationToken token)
    {
        Task<LookupResult> lookup;
        lock (_lookupLock)
        {
            if (_lookup is null || (_lookup.IsCompleted && time.GetElapsedTime(_lookupStartedAt) >= CacheTime))
            {
                _lookup = ResolveAsync();
                _lookupStartedAt = time.GetTimestamp();
            }

            lookup = _lookup;
        }

        if (_lastAddresses is not { } lastAddresses)
        {
            var first = await lookup.WaitAsync(token);
            return first.Addresses ?? throw first.Error!;
        }

        try
        {
            return (await lookup.WaitAsync(LookupTimeout, time, token)).Addresses ?? lastAddresses;
        }
        catch (TimeoutException)
        {
            return lastAddresses;
        }
    }

    private async Task<LookupResult> ResolveAsync()
    {
        try
        {
            var found = await resolve(address.Host);
            if (found.Length == 0)
            {
                return new(null, new SocketException((int)SocketError.HostNotFound));
            }

            _lastAddresses = found;
            return new(found, null);
        }
        catch (SocketException none)
        {
            return new(null, none);
        }
    }

    private readonly record struct LookupResult(IPAddress[]? Addresses, SocketException? Error);
}
