using System.Net;
using System.Net.Sockets;
using System.Threading.Channels;
using RaftCluster.Client;
using RaftCluster.Tests.Integrations;

namespace RaftCluster.Tests.Client;

/// <summary>
/// Timeouts measure silence. The first endpoint takes connections and says nothing, as a frozen node does, and the
/// client's patience is so long that only leaving that node ends a call.
/// </summary>
public sealed class SilenceTests : NodeTests
{
    [Theory, Long]
    [InlineData("read")]
    [InlineData("write")]
    [InlineData("long write")]
    [InlineData("blocking write")]
    [InlineData("lock")]
    [InlineData("lock without wait")]
    [InlineData("election")]
    [InlineData("feed")]
    public async Task Every_kind_of_call_leaves_a_silent_node(string kind)
    {
        using var frozen = new TcpListener(IPAddress.Loopback, 0);
        frozen.Start();
        using var client = new RaftClusterClient(
            ClientOptions with
            {
                Endpoints = [new Uri($"http://{frozen.LocalEndpoint}"), Url],
                Patience = Hour,
                FollowLeader = false,
            }
        );
        await PutAsync("a", "1");

        var isDone = kind switch
        {
            "read" => (await client.GetAsync("a", cancellation: Cancellation)).Row is not null,
            "write" => await client.PutAsync("b", new byte[1], null, Cancellation) is PutResult.Written,
            "long write" => await client.PutAsync("b", new byte[200_000], null, Cancellation) is PutResult.Written,
            "blocking write" => await Task.Run(
                () => BlockingCalls.Run(() => client.PutAsync("b", new byte[1], null, Cancellation)),
                Cancellation
            ) is PutResult.Written,
            "lock" => await ReleasedAsync(await client.Locks.AcquireAsync("l", Long, Cancellation)),
            "lock without wait" => await client.Locks.TryAcquireAsync("l", Long, Cancellation)
                is LockResult.Acquired got
                && await ReleasedAsync(got.Handle),
            "election" => await ElectedAsync(client),
            _ => (await client.Follow(new() { From = 1 }).FirstAsync(Cancellation)).Changes[0].Key == "a",
        };

        Assert.True(isDone);
    }

    /// <summary>As behind a balancer of connections, when the node of all pooled ones has frozen.</summary>
    [Fact]
    public async Task Copy_of_a_read_takes_a_new_connection()
    {
        const int Pooled = 3;
        using var listener = new System.Net.Sockets.TcpListener(System.Net.IPAddress.Loopback, 0);
        listener.Start();
        var connections = new List<System.Net.Sockets.TcpClient>();
        using var client = new RaftClusterClient(
            new RaftClusterOptions
            {
                Endpoints = [new Uri($"http://{listener.LocalEndpoint}")],
                FollowLeader = false,
                Patience = Eventually.Limit,
            }
        );

        await ReadOnNewConnectionsAsync(Pooled);
        await ReadOnNewConnectionsAsync(1);

        Assert.Equal(Pooled + 1, connections.Count);
        connections.ForEach(connection => connection.Dispose());

        async Task ReadOnNewConnectionsAsync(int count)
        {
            var reads = Task.WhenAll(
                Enumerable.Range(0, count).Select(async _ => await client.GetAsync("a", cancellation: Cancellation))
            );
            for (var i = 0; i < count; i++)
            {
                var accepted = listener.AcceptTcpClientAsync(Cancellation).AsTask();
                await await Task.WhenAny(accepted, reads);
                connections.Add(await accepted);
                await connections[^1].GetStream().ReadAtLeastAsync(new byte[4096], 1, cancellationToken: Cancellation);
            }

            var response = "HTTP/1.1 404 Not Found\r\nRaft-Node: n1\r\nContent-Length: 0\r\n\r\n"u8.ToArray();
            foreach (var connection in connections[^count..])
            {
                await connection.GetStream().WriteAsync(response, Cancellation);
            }

            Assert.All(await reads, read => Assert.Null(read.Row));
        }
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(2)]
    public async Task Read_at_a_single_endpoint_takes_the_first_response_of_its_copies(int responding)
    {
        var time = new VirtualTime(jumps: false);
        var script = new Script();
        var copies = new System.Collections.Concurrent.ConcurrentQueue<TaskCompletionSource<HttpResponseMessage>>();
        script.Afterwards(_ =>
        {
            var copy = new TaskCompletionSource<HttpResponseMessage>();
            copies.Enqueue(copy);
            return copy.Task;
        });
        using var client = script.Client(time, Script.N1);

        var reading = client.GetAsync("a", new ReadOptions { Patience = Hour }, Cancellation);
        await Eventually.HoldsAsync(
            "three copies are open",
            () =>
            {
                time.Advance(TimeSpan.FromSeconds(1));
                return copies.Count == 3;
            }
        );
        copies.ElementAt(responding).SetResult(Script.Response(404, "", "text/plain", [("Raft-Node", "n1")]));

        Assert.Null((await reading).Row);
        Assert.Equal(3, copies.Count);
    }

    [Fact]
    public async Task Lock_wait_leaves_a_node_that_responds_but_has_no_leader()
    {
        await using var cutOff = await Node.Http.TestNode.LeaderAsync();
        cutOff.Consensus.LoseLeader();
        using var client = new RaftClusterClient(ClientOptions with { Endpoints = [cutOff.Self.Url, Url] });

        await using var held = await client.Locks.AcquireAsync("l", Long, Cancellation);

        Assert.Equal(held.Owner, (await Client.Locks.GetAsync("l", cancellation: Cancellation))!.Owner);
    }

    [Fact]
    public async Task Node_is_not_silent_while_no_other_node_answers()
    {
        var time = new VirtualTime(jumps: false);
        var probed = Channel.CreateUnbounded<string>();
        var link = new TaskCompletionSource();
        using var http = new HttpMessageInvoker(
            new Interceptor(async request =>
            {
                probed.Writer.TryWrite(request.RequestUri!.Host);
                await link.Task.WaitAsync(Cancellation);
            })
        );
        var monitor = new NodeMonitor(new() { Endpoints = [Script.N1, Script.N2], Time = time }, http);

        for (var step = 0; step < 40; step++)
        {
            Assert.False(monitor.Check(Script.N1));
            time.Advance(AttemptTimer.Period);
        }

        string[] hosts = [await probed.Reader.ReadAsync(Cancellation), await probed.Reader.ReadAsync(Cancellation)];
        Assert.Equal(["n1", "n2"], hosts.Order(StringComparer.Ordinal));
        Assert.False(monitor.Check(Script.N1));
        link.SetCanceled(Cancellation);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Slow_download_outlasts_only_the_default_timeout(bool isStated)
    {
        var time = new VirtualTime();
        using var script = new Script().Then(_ =>
        {
            var response = Script.Response(200, "", "text/plain", [("ETag", "\"1\""), ("Raft-Version", "1")]);
            response.Content = new StreamContent(new SlowLink(time, new byte[100]));
            return Task.FromResult(response);
        });
        var options = new RaftClusterOptions
        {
            Endpoints = [Script.N1, Script.N2],
            Handler = script,
            Time = time,
        };
        using var client = new RaftClusterClient(isStated ? options with { Patience = options.Patience } : options);

        var reading = client.GetAsync("a", cancellation: Cancellation);

        if (isStated)
        {
            await Assert.ThrowsAsync<ClusterUnavailableException>(() => reading);
            Assert.Equal(options.Patience, time.Now);
        }
        else
        {
            Assert.Equal(100, (await reading).Row!.Value.Length);
        }
    }

    [Fact]
    public async Task Slow_upload_goes_on_while_its_bytes_flow()
    {
        var time = new VirtualTime();
        using var script = new Script().Then(async request =>
        {
            await using var link = new SlowLink(time, []);
            await request.Content!.CopyToAsync(link, Cancellation);
            return Script.Response(201, """{"revision":1,"version":1}""", "application/json", [("ETag", "\"1\"")]);
        });
        using var client = script.Client(time);

        await client.PutAsync("a", new byte[1 << 20], cancellation: Cancellation);

        Assert.Single(script.Requests);
        Assert.True(time.Now > TimeSpan.FromMinutes(1));
    }

    [Fact]
    public void Upload_is_given_up_only_after_a_pause_far_beyond_its_own_pace()
    {
        var time = new VirtualTime(jumps: false);
        using var http = new HttpMessageInvoker(new Interceptor(_ => Task.Delay(Timeout.Infinite, Cancellation)));
        var monitor = new NodeMonitor(new() { Endpoints = [Script.N1, Script.N2], Time = time }, http);
        var limits = new AttemptLimits(TimeSpan.FromSeconds(10), Timeouts.Endless, AbandonsSilentNode: true);
        using var timer = new AttemptTimer(monitor, Script.N1, limits, Cancellation);
        timer.Sent(1 << 20);
        time.Advance(TimeSpan.FromSeconds(8));
        timer.Sent(1 << 20);

        time.Advance(TimeSpan.FromSeconds(20));
        timer.Tick();
        Assert.False(timer.Token.IsCancellationRequested);

        time.Advance(TimeSpan.FromSeconds(13));
        timer.Tick();
        Assert.True(timer.Token.IsCancellationRequested);
    }

    private static LockOptions Long => new() { TimeToLive = Hour };

    private static Task<bool> ReleasedAsync(LockHandle held) => held.ReleaseAsync(Cancellation);

    private static async Task<bool> ElectedAsync(RaftClusterClient client)
    {
        await using var lead = await client.Elections.CampaignAsync("e", "me", Long, Cancellation);
        return (await client.Elections.GetLeaderAsync("e", cancellation: Cancellation))?.Value == "me";
    }

    /// <summary>Each read gives one byte and takes a second, as each write does.</summary>
    private sealed class SlowLink(VirtualTime time, byte[] bytes) : MemoryStream(bytes)
    {
        public override bool CanSeek => false;

        public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
        {
            time.Advance(TimeSpan.FromSeconds(1));
            return base.ReadAsync(buffer[..1], cancellationToken);
        }

        public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
        {
            time.Advance(TimeSpan.FromSeconds(1));
            cancellationToken.ThrowIfCancellationRequested();
            return ValueTask.CompletedTask;
        }
    }
}
