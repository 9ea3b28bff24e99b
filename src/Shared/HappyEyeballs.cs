using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;

namespace RaftCluster.Shared;

/// <summary>
/// Connects to a host that may have several addresses, as RFC 8305 describes. While one address is unresponsive, the
/// next is tried beside it, and the first connection wins. Compiled into the node, the client and raftctl.
/// </summary>
internal static class HappyEyeballs
{
    public static readonly TimeSpan NextAddressAfter = TimeSpan.FromMilliseconds(250);

    private const int MaxRemembered = 1024;
    private const long RememberForMs = 60_000;

    // The addresses that were slow, each with the tick until which it is tried last.
    private static readonly ConcurrentDictionary<IPEndPoint, long> _slow = [];

    /// <summary>The <see cref="SocketsHttpHandler.ConnectCallback"/> of our HTTP, WebSocket and gRPC clients.</summary>
    public static Func<SocketsHttpConnectionContext, CancellationToken, ValueTask<Stream>> Through(
        HostResolver resolver
    ) =>
        async (context, token) =>
            await ConnectAsync(resolver, context.DnsEndPoint.Host, context.DnsEndPoint.Port, token)
                .ConfigureAwait(false);

    public static async Task<NetworkStream> ConnectAsync(
        HostResolver resolver,
        string host,
        int port,
        CancellationToken token
    )
    {
        var addresses = await resolver.ResolveAsync(host, token).ConfigureAwait(false);
        return await ConnectAsync(addresses, port, TimeProvider.System, token).ConfigureAwait(false);
    }

    /// <exception cref="SocketException">No address accepted. The error is "refused" only if all refused.</exception>
    public static async Task<NetworkStream> ConnectAsync(
        IPAddress[] addresses,
        int port,
        TimeProvider time,
        CancellationToken token
    )
    {
        var waiting = Order(addresses, port);
        var attempts = new List<Task<NetworkStream>>();
        Task<NetworkStream>? failed = null;
        using var race = CancellationTokenSource.CreateLinkedTokenSource(token);
        try
        {
            while (true)
            {
                token.ThrowIfCancellationRequested();
                if (waiting.TryDequeue(out var next))
                {
                    attempts.Add(AttemptAsync(next, race.Token));
                }

                var pause = Task.Delay(
                    waiting.Count > 0 ? NextAddressAfter : Timeout.InfiniteTimeSpan,
                    time,
                    race.Token
                );
                if (await Task.WhenAny(attempts.Append(pause)).ConfigureAwait(false) is not Task<NetworkStream> ended)
                {
                    token.ThrowIfCancellationRequested();
                    RecordSlow(next!);
                    continue;
                }

                attempts.Remove(ended);
                if (ended.Exception is null)
                {
                    return await ended.ConfigureAwait(false);
                }

                // Callers take a refusal as proof that the process has exited, so any other error outranks it.
                if (
                    failed
                    is null
                        or {
                            Exception.InnerException: SocketException { SocketErrorCode: SocketError.ConnectionRefused }
                        }
                )
                {
                    failed = ended;
                }

                if (attempts.Count + waiting.Count == 0)
                {
                    return await failed.ConfigureAwait(false);
                }
            }
        }
        finally
        {
            await race.CancelAsync().ConfigureAwait(false);
            foreach (var loser in attempts)
            {
                await ((Task)loser).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                if (loser.IsCompletedSuccessfully)
                {
                    await (await loser.ConfigureAwait(false)).DisposeAsync().ConfigureAwait(false);
                }
            }
        }
    }

    /// <summary>The order of the attempts: IPv6 and IPv4 take turns, and recently slow addresses come last.</summary>
    /// <exception cref="SocketException">There is no address.</exception>
    public static Queue<IPEndPoint> Order(IPAddress[] addresses, int port) =>
        addresses switch
        {
            [] => throw new SocketException((int)SocketError.HostNotFound),
            [var only] => new([new IPEndPoint(only, port)]),
            _ => new(
                addresses
                    .GroupBy(address => address.AddressFamily)
                    .SelectMany(family => family.Select((address, turn) => (To: new IPEndPoint(address, port), turn)))
                    .OrderBy(one => _slow.GetValueOrDefault(one.To) > Environment.TickCount64)
                    .ThenBy(one => one.turn)
                    .Select(one => one.To)
            ),
        };

    public static void RecordSlow(IPEndPoint address)
    {
        if (_slow.Count >= MaxRemembered)
        {
            _slow.Clear();
        }

        _slow[address] = Environment.TickCount64 + RememberForMs;
    }

    private static async Task<NetworkStream> AttemptAsync(IPEndPoint to, CancellationToken token)
    {
        to = to.Address.IsIPv4MappedToIPv6 ? new(to.Address.MapToIPv4(), to.Port) : to;
        var socket = new Socket(to.AddressFamily, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
#pragma warning disable RS0030 // The endpoint is an IP address.
            await socket.ConnectAsync(to, token).ConfigureAwait(false);
#pragma warning restore RS0030
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }
}
