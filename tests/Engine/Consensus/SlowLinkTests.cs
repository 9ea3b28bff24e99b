using System.IO.Pipelines;
using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Time.Testing;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Hosting;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.StateMachine;

namespace RaftCluster.Tests.Consensus;

/// <summary>Real connections that carry bytes slowly, or hold the responses back.</summary>
public sealed class SlowLinkTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact, Long]
    public async Task Connections_that_take_several_timeouts_to_open_elect_a_leader()
    {
        await using var cluster = TestCluster.Make(2);
        await using var relay = new Relay(cluster.Members[1], (_, _, _) => Task.CompletedTask)
        {
            OpensAfter = TimeSpan.FromSeconds(3),
        };

        var leader = await StartAsync(
            cluster,
            relay,
            one => one with { ElectionTimeout = TimeSpan.FromMilliseconds(500) }
        );

        Assert.IsType<Proposal.Done>(await leader.ProposeAsync(RandomPut(0, 1), Durability.Quorum, Cancellation));
    }

    [Fact, Long]
    public async Task Entry_that_takes_several_timeouts_to_arrive_is_committed()
    {
        await using var cluster = TestCluster.Make(2);
        var sentBytes = 0;
        await using var relay = new Relay(
            cluster.Members[1],
            (_, isRequest, bytes) =>
            {
                // The entry below takes 3 s, and a call may be silent for 1 s.
                Interlocked.Add(ref sentBytes, isRequest ? bytes : 0);
                return Task.Delay(TimeSpan.FromSeconds(3) * bytes / (1 << 20), TestClock.Current, Cancellation);
            }
        );
        var leader = await StartAsync(
            cluster,
            relay,
            one => one with { ElectionTimeout = TimeSpan.FromMilliseconds(500) }
        );
        var term = cluster.Votes("n1").Term;

        var write = await leader.ProposeAsync(RandomPut(0, 1 << 20), Durability.Quorum, Cancellation);

        Assert.Equal(term, Assert.IsType<Proposal.Done>(write).Term);
        Assert.Equal(term, cluster.Votes("n2").Term);
        Assert.InRange(sentBytes, 1 << 20, 3 << 19);
    }

    [Fact, Long]
    public async Task Retries_of_an_overdue_write_add_no_bytes_and_small_writes_pass()
    {
        await using var cluster = TestCluster.Make(2);
        var (sentBytes, isSlow) = (0, true);
        await using var relay = new Relay(
            cluster.Members[1],
            (_, isRequest, bytes) =>
            {
                // Until the link gets fast, the entry below would take 16 s.
                Interlocked.Add(ref sentBytes, isRequest ? bytes : 0);
                var seconds = Volatile.Read(ref isSlow) ? 16.0 * bytes / (1 << 20) : 0;
                return Task.Delay(TimeSpan.FromSeconds(seconds), TestClock.Current, Cancellation);
            }
        );
        var leader = await StartAsync(cluster, relay, one => one);
        Assert.IsType<Proposal.Done>(await leader.ProposeAsync(RandomPut(0, 8), Durability.Quorum, Cancellation));
        var key = new IdempotencyOptions("once", default, 600_000, 100);
        var keyed = EntryCodec.EncodeInEnvelope(key, [], RandomPut(1, 1 << 20));
        using var wait = new CancellationTokenSource(TestCluster.ElectionTimeout * 1.25, TestClock.Current);
        Assert.IsType<Proposal.Unknown>(await leader.ProposeAsync(keyed, Durability.Quorum, wait.Token));

        var retry = leader.ProposeAsync(keyed, Durability.Quorum, Cancellation);
        var small = leader.ProposeAsync(RandomPut(2, 8), Durability.Quorum, Cancellation);
        var withoutKey = await leader.ProposeAsync(RandomPut(1, 1 << 20), Durability.Quorum, Cancellation);
        Volatile.Write(ref isSlow, false);

        Assert.IsType<Proposal.Overloaded>(withoutKey);
        var replayed = Assert.IsType<Outcome.Replayed>(Assert.IsType<Proposal.Done>(await retry).Outcome);
        Assert.IsType<Outcome.Written>(replayed.First);
        Assert.IsType<Proposal.Done>(await small);
        Assert.InRange(sentBytes, 1 << 20, 3 << 19);
        Assert.IsType<Proposal.Done>(await leader.ProposeAsync(RandomPut(3, 1 << 20), Durability.Quorum, Cancellation));
    }

    [Fact, Long]
    public async Task Snapshot_flows_while_the_replies_to_its_chunks_are_held_back()
    {
        await using var cluster = TestCluster.Make(3);
        var sentBytes = 0;
        var hasFlowed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var relay = new Relay(
            cluster.Members[2],
            (channel, isRequest, bytes) =>
            {
                var sent = Interlocked.Add(ref sentBytes, channel == PeerChannel.Snapshots && isRequest ? bytes : 0);
                if (sent > 2 << 20)
                {
                    hasFlowed.TrySetResult();
                }

                var answersChunk = channel == PeerChannel.Snapshots && !isRequest && sent > 64 << 10;
                return answersChunk ? hasFlowed.Task.WaitAsync(Cancellation) : Task.CompletedTask;
            }
        );
        var measures = new ConsensusMeasures();
        var leader = await StartAsync(
            cluster,
            relay,
            one => one with { SnapshotBytes = 1 << 20, RetainedLogBytes = 0, Measures = measures }
        );
        await cluster.StopAsync("n3");
        for (var at = 0; at < 24; at++)
        {
            Assert.IsType<Proposal.Done>(
                await leader.ProposeAsync(RandomPut(at, 256 << 10), Durability.Quorum, Cancellation)
            );
        }

        await Eventually.HoldsAsync("the log is cut", () => leader.Status.FirstIndex > 16);

        await cluster.StartAsync("n3");

        await cluster["n3"].WaitForAppliedAsync(leader.Status.LastIndex, Cancellation);
        Assert.True(hasFlowed.Task.IsCompleted);
        Assert.Equal(0, measures.SnapshotsInterrupted.Count);
    }

    [Fact, Long]
    public async Task Follower_that_is_behind_a_flush_of_the_rows_needs_no_snapshot()
    {
        await using var cluster = TestCluster.Make(3);
        var measures = new ConsensusMeasures();
        var isSlow = true;
        await using var relay = new Relay(
            cluster.Members[2],
            (_, isRequest, bytes) => Task.Delay(isRequest && isSlow ? bytes / 200 : 0, Cancellation)
        );
        var leader = await StartAsync(
            cluster,
            relay,
            one => one with { SnapshotBytes = 1 << 20, RetainedLogBytes = 0, Measures = measures }
        );
        for (var at = 0; at < 160; at++)
        {
            Assert.IsType<Proposal.Done>(
                await leader.ProposeAsync(RandomPut(at, 256 << 10), Durability.Quorum, Cancellation)
            );
        }

        await Eventually.HoldsAsync("the rows are flushed", () => cluster.Rows("n1").Persisted.Index > 150);
        isSlow = false;

        await cluster["n3"].WaitForAppliedAsync(leader.Status.LastIndex, Cancellation);
        await Eventually.HoldsAsync("the log is cut without a further write", () => leader.Status.FirstIndex > 140);
        Assert.Equal(0, measures.SnapshotBytesSent.Count);
    }

    [Fact]
    public async Task Silence_times_out_all_calls_in_flight()
    {
        using var silent = new TcpListener(IPAddress.Loopback, 0);
        silent.Start();
        var time = new FakeTimeProvider();
        var host = new PeerHost((IPEndPoint)silent.LocalEndpoint, Dns.GetHostAddressesAsync, time);
        using var pipeline = new CallPipeline(await PeerSocket.ConnectAsync(host, Cancellation), time);
        var silence = TimeSpan.FromSeconds(1);
        Task<int> CallAsync() =>
            pipeline
                .CallAsync(Frame.Numbers(FrameKind.Confirm), FrameKind.ConfirmReply, _ => 0, silence, Cancellation)
                .AsTask();
        var (first, second) = (CallAsync(), CallAsync());

        time.Advance(silence * 2);

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => first);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => second);
    }

    [Fact]
    public void Advice_ignores_one_pause_and_follows_the_quickest_slow_call()
    {
        var (time, log, self) = (new FakeTimeProvider(), new LogLines(), TestCluster.NewMember("n1"));
        var options = new ConsensusOptions
        {
            Self = self,
            Members = [self],
            ClusterId = 1,
        };
        var watch = new RoundTripWatch("n2", options, time, log);
        for (var call = 0; call < 10; call++)
        {
            watch.Add(TimeSpan.FromSeconds(2), isUsual: true);
        }

        Assert.Empty(log.Lines);
        foreach (var took in (int[])[400, 300, 900, 1900])
        {
            time.Advance(TimeSpan.FromSeconds(2));
            watch.Add(TimeSpan.FromMilliseconds(took), isUsual: true);
        }

        Assert.EndsWith("--election-timeout 1200ms", Assert.Single(log.Lines), StringComparison.Ordinal);

        // The slow samples stay for a while, and are then forgotten.
        var quick = TimeSpan.FromMilliseconds(1);
        watch.Add(quick, isUsual: true);
        Assert.Equal(TimeSpan.FromSeconds(2), watch.Recent.Read()!.High);
        time.Advance(TimeSpan.FromSeconds(20));
        watch.Add(quick, isUsual: true);
        Assert.Equal(quick, watch.Recent.Read()!.MaxDuration);
    }

    [Fact]
    public async Task Appends_that_have_arrived_are_joined_up_to_a_gap()
    {
        var (requests, served) = Serve(new Pipe());
        await using var _ = served;
        foreach (var previous in (long[])[0, 1, 2, 7])
        {
            LogEntry[] entries = [new(previous + 1, 3, LogEntryKind.Empty, default)];
            var request = new AppendRequest(3, previous, previous == 0 ? 0 : 3, Committed: previous, default, entries);
            var frame = new byte[Frame.AppendLength(request)];
            Frame.WriteAppend(frame, request);
            await requests.WriteAsync(frame, Cancellation);
        }

        var joined = served.JoinAppends((await served.ReadAsync())!.Value.Body);
        var rest = served.JoinAppends((await served.ReadAsync())!.Value.Body);

        Assert.Equal([1, 2, 3], joined.Entries.Select(entry => entry.Index));
        Assert.Equal((3, 0L, 2L), (joined.Frames, joined.Request.PreviousIndex, joined.Request.Committed));
        Assert.Equal((1, 7L), (rest.Frames, rest.Request.PreviousIndex));
    }

    [Fact]
    public async Task Responses_keep_the_order_of_their_requests()
    {
        var responses = new Pipe();
        var (_, served) = Serve(responses);
        var first = new TaskCompletionSource<byte[]>();

        await served.RespondAsync(new(first.Task));
        await served.RespondAsync(ValueTask.FromResult<byte[]>([2]));
        first.SetResult([1]);
        await served.DisposeAsync();

        var written = await responses.Reader.ReadAsync(Cancellation);
        Assert.Equal([1, 2], written.Buffer.First.ToArray());
    }

    private static (PipeWriter Requests, ServedConnection Served) Serve(Pipe responses)
    {
        var requests = new Pipe();
        var connection = new DefaultConnectionContext { Transport = new Duplex(requests.Reader, responses.Writer) };
        return (requests.Writer, new ServedConnection(connection));
    }

    private static async Task<ConsensusNode> StartAsync(
        TestCluster cluster,
        Relay relay,
        Func<ConsensusOptions, ConsensusOptions> tune
    )
    {
        cluster.Tune = options => tune(options) with { Failover = FailoverMode.Manual, Route = relay.Route };
        foreach (var member in cluster.Members)
        {
            await cluster.StartAsync(member.Id);
        }

        await cluster.ElectFirstAsync("n1", Cancellation);
        return cluster["n1"];
    }

    private static byte[] RandomPut(int key, int length)
    {
        var value = new byte[length];
        new Random(key).NextBytes(value);
        return EntryCodec.EncodeTransaction(
            new Command.Put("kv", BitConverter.GetBytes(key), value, null, Precondition.None)
        );
    }

    private sealed record Duplex(PipeReader Input, PipeWriter Output) : IDuplexPipe;

    /// <summary>The way to one node. Each piece waits for <c>pass</c>, with its channel, way and length.</summary>
    private sealed class Relay : IAsyncDisposable
    {
        // The channel's place in a hello, after the magic, the protocol and the cluster id.
        private const int ChannelAt = Frame.HeadLength + 14;

        private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
        private readonly CancellationTokenSource _end = new();
        private readonly Func<PeerChannel, bool, int, Task> _pass;
        private readonly Member _to;
        private readonly Task _accepting;

        public Relay(Member to, Func<PeerChannel, bool, int, Task> pass)
        {
            (_to, _pass) = (to, pass);
            _listener.Start();
            _accepting = AcceptAsync();
        }

        /// <summary>How long a new connection carries nothing.</summary>
        public TimeSpan OpensAfter { get; init; }

        public PeerAddress Route(Member member) =>
            member.Id == _to.Id ? (IPEndPoint)_listener.LocalEndpoint : member.Peer;

        public async ValueTask DisposeAsync()
        {
            await _end.CancelAsync();
            await _accepting.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            _listener.Dispose();
            _end.Dispose();
        }

        private async Task AcceptAsync()
        {
            var serving = new List<Task>();
            try
            {
                while (true)
                {
                    serving.Add(ServeAsync(await _listener.AcceptTcpClientAsync(_end.Token)));
                }
            }
            finally
            {
                await Task.WhenAll(serving);
            }
        }

        private async Task ServeAsync(TcpClient caller)
        {
            using var near = caller;
            using var far = new TcpClient { NoDelay = true };
            near.NoDelay = true;
            await Task.Delay(OpensAfter, TestClock.Current, _end.Token);
            await far.Client.ConnectAsync(_to.Peer.ToEndPoint(), _end.Token);
            var hello = new byte[ChannelAt + 1];
            await near.GetStream().ReadExactlyAsync(hello, _end.Token);
            await far.GetStream().WriteAsync(hello, _end.Token);
            Task[] ways =
            [
                PassAsync(near.GetStream(), far.GetStream(), true),
                PassAsync(far.GetStream(), near.GetStream(), false),
            ];
            await Task.WhenAny(ways);
            near.Close();
            far.Close();
            await Task.WhenAll(ways);

            async Task PassAsync(Stream from, Stream to, bool isRequest)
            {
                var buffer = new byte[16 << 10];
                while (await from.ReadAsync(buffer, _end.Token) is > 0 and var count)
                {
                    await _pass((PeerChannel)hello[ChannelAt], isRequest, count).WaitAsync(_end.Token);
                    await to.WriteAsync(buffer.AsMemory(0, count), _end.Token);
                }
            }
        }
    }
}
