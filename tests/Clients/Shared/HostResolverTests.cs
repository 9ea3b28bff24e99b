extern alias client;

using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using HostResolver = client::RaftCluster.Shared.HostResolver;

namespace RaftCluster.Tests.Shared;

public sealed class HostResolverTests
{
    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Silent_lookups_are_shared_bounded_and_off_the_pool()
    {
        using var respond = new ManualResetEventSlim();
        var begun = new ConcurrentQueue<(string Host, bool IsOnPool)>();
        var resolver = new HostResolver(
            maxThreads: 2,
            host =>
            {
                begun.Enqueue((host, Thread.CurrentThread.IsThreadPoolThread));
                respond.Wait(CancellationToken.None);
                return [IPAddress.Loopback];
            }
        );
        using var impatient = new CancellationTokenSource();

        var lookups = "a a b a c".Split(' ').Select(host => resolver.ResolveAsync(host, Stop)).ToList();
        var abandoned = resolver.ResolveAsync("d", impatient.Token);
        await impatient.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => abandoned);
        await Eventually.HoldsAsync("two lookups run", () => begun.Count == 2);
        Assert.Equal([IPAddress.IPv6Loopback], await resolver.ResolveAsync("::1", Stop));
        respond.Set();

        Assert.All(await Task.WhenAll(lookups), found => Assert.Equal([IPAddress.Loopback], found));
        Assert.Equal(
            [("a", false), ("b", false), ("c", false)],
            begun.OrderBy(one => one.Host, StringComparer.Ordinal)
        );
    }

    [Fact]
    public async Task Failed_lookup_is_not_remembered_and_frees_its_thread()
    {
        var calls = 0;
        var resolver = new HostResolver(
            maxThreads: 1,
            _ => ++calls == 1 ? throw new SocketException((int)SocketError.HostNotFound) : [IPAddress.Loopback]
        );

        await Assert.ThrowsAsync<SocketException>(() => resolver.ResolveAsync("a", Stop));

        Assert.Equal([IPAddress.Loopback], await resolver.ResolveAsync("a", Stop));
    }
}
