using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using RaftCluster.Node.Http.Listening;
using RaftCluster.Node.Platform.Connections;

namespace RaftCluster.Tests.Node.Platform.Connections;

/// <summary>Whoever leaves connections open takes no place from those who work.</summary>
public sealed class ConnectionSlotsTests
{
    [Theory]
    [InlineData(400, 160, null, 120, 30)]
    [InlineData(1024, 160, null, 432, 108)]
    [InlineData(65_536, 160, null, 32_688, 1024)]
    [InlineData(1_048_576, 160, null, 32_768, 1024)]
    [InlineData(1024, 160, 100, 100, 108)]
    [InlineData(1024, 160, 100_000, 540, 108)]
    [InlineData(1_048_576, 160, 100_000, 100_000, 1024)]
    [InlineData(100, 160, null, 1, 1)]
    public void Connections_leave_files_to_the_node_itself(long files, long used, int? stated, int http, int peers) =>
        Assert.Equal(new ConnectionLimits(http, peers, files), ConnectionLimits.Of(files, used, stated));

    [Fact]
    public async Task Silent_ones_make_room_for_new_ones_the_oldest_first()
    {
        var time = new FakeTimeProvider();
        var places = new ConnectionSlots("http", 3, time, NullLogger.Instance);
        var all = new List<(Connection Made, TrackedConnection Held)>();
        for (var at = 0; at < 5; at++)
        {
            var made = new Connection();
            all.Add((made, made.Held = (await places.AcquireAsync(made))!));
            time.Advance(TimeSpan.FromMilliseconds(400));
        }

        Assert.Equal([true, true, false, false, false], all.Select(each => each.Made.IsAborted));
        Assert.Equal((3, 2, 0), (places.Taken, places.Closed, places.Rejected));
        foreach (var (_, held) in all)
        {
            await held.DisposeAsync();
        }

        Assert.Equal(0, places.Taken);
    }

    [Fact]
    public async Task Burst_of_new_connections_closes_none_in_its_first_second()
    {
        var time = new FakeTimeProvider();
        var places = new ConnectionSlots("http", 64, time, NullLogger.Instance);
        var all = Enumerable.Range(0, 64).Select(_ => new Connection()).ToList();
        foreach (var made in all)
        {
            made.Held = await places.AcquireAsync(made);
        }

        var next = places.AcquireAsync(new Connection()).AsTask();
        Assert.Equal((false, 0), (next.IsCompleted, places.Closed));
        await all[0].Held!.DisposeAsync();
        time.Advance(TimeSpan.FromMilliseconds(500));

        Assert.NotNull(await next);
        Assert.Equal((0, 0), (places.Closed, places.Rejected));
    }

    [Fact]
    public async Task Busy_connections_stay_and_new_ones_are_refused_when_all_are_busy()
    {
        var time = new FakeTimeProvider();
        var places = new ConnectionSlots("http", 2, time, NullLogger.Instance);
        var (busy, idle, late) = (new Connection(), new Connection(), new Connection());
        (await places.AcquireAsync(busy))!.Begin();
        var held = idle.Held = (await places.AcquireAsync(idle))!;
        held.Begin();
        Assert.Null(await places.AcquireAsync(late));
        held.End();

        // It was used a moment ago: its client may be about to ask again.
        var next = places.AcquireAsync(new Connection()).AsTask();
        Assert.Equal((false, false), (idle.IsAborted, next.IsCompleted));
        time.Advance(TimeSpan.FromSeconds(2));
        Assert.NotNull(await next);

        Assert.Equal((false, true, true), (busy.IsAborted, idle.IsAborted, late.IsAborted));
        Assert.Equal((2, 1, 1), (places.Taken, places.Closed, places.Rejected));
    }

    [Fact]
    public async Task New_ones_share_one_wait_for_a_connection_that_stays_in_use()
    {
        var time = new FakeTimeProvider();
        var places = new ConnectionSlots("http", 1, time, NullLogger.Instance);
        var used = new Connection();
        var held = used.Held = (await places.AcquireAsync(used))!;
        held.Begin();
        held.End();

        var first = places.AcquireAsync(new Connection()).AsTask();
        held.Begin();
        time.Advance(TimeSpan.FromSeconds(1.5));
        Assert.Null(await first);
        held.End();

        var second = places.AcquireAsync(new Connection()).AsTask();
        Assert.Equal((true, false), (second.IsCompleted, used.IsAborted));
        Assert.Null(await second);

        held.Begin();
        time.Advance(TimeSpan.FromSeconds(1));
        held.End();
        var later = places.AcquireAsync(new Connection()).AsTask();
        time.Advance(TimeSpan.FromSeconds(1));
        Assert.NotNull(await later);
    }

    [Fact]
    public async Task Request_that_waits_for_the_server_keeps_its_connection()
    {
        var stop = TestContext.Current.CancellationToken;
        var places = new ConnectionSlots("http", 2, TimeProvider.System, NullLogger.Instance);
        var sockets = new BoundedTransport(BareServer.CreateSocketTransport(NullLoggerFactory.Instance, 4096), places);
        await using var port = new SharedPort([], TimeProvider.System);
        var listener = port.Start(await sockets.BindAsync(new IPEndPoint(IPAddress.Loopback, 0), stop));
        using TcpClient asking = new(),
            silent = new(),
            late = new();
        await asking.Client.ConnectAsync(listener.EndPoint, stop);
        await asking.Client.SendAsync("GET / HTTP/1.1\r\n\r\n"u8.ToArray(), stop);
        await using var queued = (TrackedConnection)(await listener.AcceptAsync(stop))!;

        await silent.Client.ConnectAsync(listener.EndPoint, stop);
        await late.Client.ConnectAsync(listener.EndPoint, stop);

        await Eventually.HoldsAsync("a connection is closed", () => places.Closed == 1);
        Assert.False(queued.IsClosing);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_new_one_does_not_push_out_the_one_that_came_just_before(bool othersAreBusy)
    {
        var time = new FakeTimeProvider();
        var places = new ConnectionSlots("http", 8, time, NullLogger.Instance);
        var all = Enumerable.Range(0, 8).Select(_ => new Connection()).ToList();
        foreach (var made in all[..7])
        {
            made.Held = (await places.AcquireAsync(made))!;
            made.Held.Begin();
            if (!othersAreBusy)
            {
                made.Held.End();
            }
        }

        time.Advance(TimeSpan.FromSeconds(2));
        all[7].Held = await places.AcquireAsync(all[7]);
        var next = places.AcquireAsync(new Connection()).AsTask();
        Assert.Equal((false, !othersAreBusy), (all[7].IsAborted, next.IsCompleted));

        time.Advance(TimeSpan.FromSeconds(2));
        Assert.NotNull(await next);
        Assert.Equal((othersAreBusy, 1, 0), (all[7].IsAborted, places.Closed, places.Rejected));
    }

    [Fact]
    public async Task A_new_one_waits_until_the_file_of_an_old_one_is_closed()
    {
        var time = new FakeTimeProvider();
        var places = new ConnectionSlots("http", 1, time, NullLogger.Instance);
        var old = new Connection();
        var held = (await places.AcquireAsync(old))!;
        time.Advance(TimeSpan.FromSeconds(1));

        var next = places.AcquireAsync(new Connection()).AsTask();
        Assert.Equal((true, false, 1), (old.IsAborted, next.IsCompleted, places.Taken));
        await held.DisposeAsync();

        Assert.NotNull(await next);
        Assert.Equal(1, places.Taken);
    }

    private sealed class Connection : DefaultConnectionContext
    {
        public bool IsAborted { get; private set; }

        /// <summary>Its place, which is given back when it is aborted, as the server does.</summary>
        public TrackedConnection? Held { get; set; }

        public override void Abort(ConnectionAbortedException abortReason)
        {
            IsAborted = true;
            _ = Held?.DisposeAsync().AsTask();
        }
    }
}
