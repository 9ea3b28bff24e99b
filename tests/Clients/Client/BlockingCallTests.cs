using System.Net;
using System.Net.Sockets;
using System.Text;
using Microsoft.Extensions.DependencyInjection;
using RaftCluster.Client;
using RaftCluster.Tests.Integrations;

namespace RaftCluster.Tests.Client;

/// <summary>Blocking calls and renewals depend neither on the application's thread pool nor on its clock.</summary>
public sealed class BlockingCallTests : NodeTests
{
    [Theory]
    [InlineData(0)]
    [InlineData(5_000)]
    [InlineData(900_000)]
    public void Value_is_written_and_read_on_the_callers_thread(int length)
    {
        var value = new byte[length];
        new Random(1).NextBytes(value);

        Assert.IsType<PutResult.Written>(OnThisThread(() => Client.PutAsync("a/../é ?", value, null, Cancellation)));

        Assert.Equal(value, OnThisThread(() => Client.GetAsync("a/../é ?", null, Cancellation)).Row!.Value.ToArray());
        var rows = OnThisThread(() => Client.ListAsync(new(), null, Cancellation).ToListAsync(Cancellation).AsTask());
        Assert.Equal(value, Assert.Single(rows).Value.ToArray());
    }

    [Fact]
    public void Rejection_and_a_dead_endpoint_need_no_other_thread()
    {
        using var closed = new TcpListener(IPAddress.Loopback, 0);
        closed.Start();
        var dead = new Uri($"http://{closed.LocalEndpoint}");
        closed.Stop();
        using var client = new RaftClusterClient(ClientOptions with { Endpoints = [dead, Url] });

        var tooLarge = Assert.Throws<RaftClusterException>(() =>
            OnThisThread(() => client.PutAsync("a", new byte[3 << 20], null, Cancellation))
        );

        Assert.Equal("too-large", tooLarge.Code);
        Assert.Null(OnThisThread(() => client.GetAsync("a", null, Cancellation)).Row);
    }

    [Fact]
    public async Task Interim_responses_of_a_proxy_do_not_end_a_large_write()
    {
        const int Length = 900_000;
        using var proxy = new TcpListener(IPAddress.Loopback, 0);
        proxy.Start();
        using var client = new RaftClusterClient(
            ClientOptions with
            {
                Endpoints = [new($"http://{proxy.LocalEndpoint}")],
            }
        );
        var write = Task.Run(
            () => OnThisThread(() => client.PutAsync("a", new byte[Length], null, Cancellation)),
            Cancellation
        );
        using var connection = await proxy.AcceptTcpClientAsync(Cancellation);
        using var request = new StreamReader(connection.GetStream(), Encoding.Latin1);
        while (await request.ReadLineAsync(Cancellation) is { Length: > 0 }) { }

        await SendAsync("HTTP/1.1 103 Early Hints\r\n\r\nHTTP/1.1 100 Continue\r\n\r\n");

        Assert.Equal(Length, await request.ReadBlockAsync(new char[Length], Cancellation));
        await SendAsync("HTTP/1.1 102 Processing\r\n\r\nHTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n");
        var rejection = await Assert.ThrowsAnyAsync<RaftClusterException>(() => write);
        Assert.Contains("403", rejection.Message, StringComparison.Ordinal);

        ValueTask SendAsync(string text) =>
            connection.GetStream().WriteAsync(Encoding.Latin1.GetBytes(text), Cancellation);
    }

    [Fact]
    public async Task Lease_is_renewed_on_a_thread_that_is_not_the_pools()
    {
        var renewed = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        var lease = await Client.Leases.GrantAsync(Hour, cancellation: Cancellation);
        using var client = new RaftClusterClient(
            ClientOptions with
            {
                TokenProvider = _ =>
                {
                    renewed.TrySetResult(BlockingCalls.IsEnabled && !Thread.CurrentThread.IsThreadPoolThread);
                    return default;
                },
            }
        );

        // Its first renewal is due in a second.
        var granted = TimeProvider.System.GetTimestamp() - (1199 * TimeProvider.System.TimestampFrequency);
        using var keeper = new LeaseRenewer(client.Leases, lease.Id, Hour, granted, session: null);

        Assert.True(await renewed.Task.WaitAsync(Cancellation));
    }

    [Fact]
    public async Task Renewals_that_find_no_free_thread_start_without_blocking()
    {
        var threads = new RenewalThreads();
        var release = new TaskCompletionSource();
        var renewals = Enumerable
            .Range(0, RenewalThreads.MaximumThreads * 2)
            .Select(_ => StartRenewal(threads, release.Task))
            .ToArray();

        var blocked = await Task.WhenAll(renewals).WaitAsync(Cancellation);
        release.SetResult();

        Assert.Equal(RenewalThreads.MaximumThreads - 1, blocked.Count(blocks => blocks));
    }

    [Fact]
    public async Task Probes_leave_the_pool_once_a_call_has_blocked()
    {
        var probed = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        var isProbing = false;
        var options = ClientOptions with
        {
            Endpoints = [Url],
            Time = new WatchedTime(() =>
            {
                if (Volatile.Read(ref isProbing))
                {
                    probed.TrySetResult(BlockingCalls.IsEnabled && !Thread.CurrentThread.IsThreadPoolThread);
                }
            }),
        };
        using var transport = new Transport(options);
        var monitor = new NodeMonitor(options, transport.Http, transport);
        using var request = new HttpRequestMessage(HttpMethod.Get, new Uri(Url, "/readyz"));
        using var timer = new AttemptTimer(monitor, Url, new(Hour, Hour, AbandonsSilentNode: false), Cancellation);
        using var response = OnThisThread(() => transport.SendAsync(request, Url, timer));
        Volatile.Write(ref isProbing, true);

        Assert.False(monitor.Check(Url));

        Assert.True(await probed.Task.WaitAsync(Cancellation));
    }

    [Fact]
    public void Client_takes_the_clock_of_its_settings_and_not_the_applications()
    {
        var own = new VirtualTime();
        var services = new ServiceCollection().AddSingleton<TimeProvider>(new VirtualTime());
        services.AddRaftCluster(settings => settings.Endpoints.Add(Url.ToString()));
        services
            .AddRaftCluster("own", settings => settings.Endpoints.Add(Url.ToString()))
            .Configure(settings => settings.Time = own);
        using var provider = services.BuildServiceProvider();

        Assert.Same(TimeProvider.System, provider.GetRequiredService<RaftClusterClient>().Options.Time);
        Assert.Same(own, provider.GetRequiredKeyedService<RaftClusterClient>("own").Options.Time);
    }

    [Fact]
    public async Task Handles_are_disposed_of_quietly_after_their_client()
    {
        var client = new RaftClusterClient(ClientOptions);
        var held = await client.Locks.AcquireAsync("a", new() { TimeToLive = Hour }, Cancellation);
        var lease = await client.Leases.HoldAsync(Hour, cancellation: Cancellation);
        client.Dispose();

        Assert.Null(await Record.ExceptionAsync(async () => await held.DisposeAsync()));
        Assert.Null(await Record.ExceptionAsync(async () => await lease.DisposeAsync()));
    }

    /// <returns>Whether the renewal blocks its thread, which it then does until the release.</returns>
    private static Task<bool> StartRenewal(RenewalThreads threads, Task release)
    {
        var started = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        _ = threads.CreateTimer(_ => Renew(), state: null, TimeSpan.Zero, Timeout.InfiniteTimeSpan);
        return started.Task;

        void Renew()
        {
            started.SetResult(BlockingCalls.IsEnabled);
            if (BlockingCalls.IsEnabled)
            {
                release.GetAwaiter().GetResult();
            }
        }
    }

    private static T OnThisThread<T>(Func<Task<T>> call) =>
        BlockingCalls.Run(() =>
        {
            var task = call();
            Assert.True(task.IsCompleted);
            return task;
        });

    private sealed class WatchedTime(Action onNewTimer) : TimeProvider
    {
        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            onNewTimer();
            return base.CreateTimer(callback, state, dueTime, period);
        }
    }
}
