using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Time.Testing;
using RaftCluster.Node.Http.Listening;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.Node.Platform.Connections;

namespace RaftCluster.Tests.Node.Http;

/// <summary>The body of a rejected HTTP/2 request may arrive at any time, and does not harm its connection.</summary>
public sealed class LateDataTests
{
    private const byte Data = 0;
    private const byte Headers = 1;
    private const byte Reset = 3;
    private const byte Settings = 4;
    private const byte GoAway = 7;
    private const byte WindowUpdate = 8;
    private const byte EndOfStream = 1;
    private const byte EndOfHeaders = 4;

    // The header fields of a POST and a PUT, in HPACK.
    private static readonly byte[] _schemeAndHost = [0x86, 0x01, 9, .. "127.0.0.1"u8];
    private static readonly byte[] _toUnknownPath = [0x83, 0x04, 5, .. "/none"u8, .. _schemeAndHost];
    private static readonly byte[] _put = [0x02, 3, .. "PUT"u8, 0x04, 8, .. "/v1/kv/a"u8, .. _schemeAndHost];

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Late_body_is_refunded_and_the_connection_serves_on()
    {
        await using var node = await TestNode.LeaderAsync();
        using var client = new TcpClient();
        await client.ConnectAsync(IPAddress.Loopback, node.Self.Url.Port, Stop);
        var wire = client.GetStream();
        await wire.WriteAsync("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8.ToArray(), Stop);
        await SendAsync(wire, Settings, flags: 0, stream: 0, []);

        // The first update opens the window beyond its default.
        await ReadUntilAsync(wire, WindowUpdate, stream: 0);
        await SendAsync(wire, Headers, EndOfHeaders, stream: 3, _toUnknownPath);
        await ReadUntilAsync(wire, Reset, stream: 3);

        TestClock.Current.Advance(TimeSpan.FromSeconds(2));

        // The server reads 4 KiB at a time, so with these lengths its reads end inside payloads and headers.
        var sent = 0;
        for (var length = 4070; length < 4100; length++)
        {
            await SendAsync(wire, Data, flags: 0, stream: 3, new byte[length]);
            sent += length;
        }

        var refunded = 0;
        while (refunded < sent)
        {
            refunded += BinaryPrimitives.ReadInt32BigEndian(await ReadUntilAsync(wire, WindowUpdate, stream: 0));
        }

        Assert.Equal(sent, refunded);
        await SendAsync(wire, Headers, EndOfHeaders, stream: 5, _put);
        await SendAsync(wire, Data, EndOfStream, stream: 5, [.. "value"u8]);
        await ReadUntilAsync(wire, Headers, stream: 5);
        Assert.Equal("value", (await node.GetAsync("/v1/kv/a")).Text);
    }

    [Fact, Long]
    public async Task Invalid_upload_is_released_while_a_late_body_is_awaited()
    {
        await using var node = await TestNode.LeaderAsync(time: TimeProvider.System);
        var pool = node.Services.Budgets.UnreadInput;
        using var client = new TcpClient();
        await client.ConnectAsync(IPAddress.Loopback, node.Self.Url.Port, Stop);
        var wire = client.GetStream();
        await wire.WriteAsync("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8.ToArray(), Stop);
        await SendAsync(wire, Settings, flags: 0, stream: 0, []);
        await SendAsync(wire, Headers, EndOfHeaders, stream: 1, _put);

        // Each round takes at least three heartbeats, so the body of the put is more than Kestrel's 5 s late.
        foreach (var stream in (byte[])[3, 5, 7])
        {
            await SendAsync(wire, Headers, EndOfHeaders, stream, [0x83, 0x04, 4, .. "/%00"u8, .. _schemeAndHost]);
            for (var part = 0; part < 3; part++)
            {
                await SendAsync(wire, Data, part == 2 ? EndOfStream : (byte)0, stream, new byte[16_000]);
            }

            await Eventually.HoldsAsync("the upload is charged", () => pool.Used > 0);
            await Eventually.HoldsAsync("the upload is released", () => pool.Used == 0);
        }

        await SendAsync(wire, Data, EndOfStream, stream: 1, [.. "value"u8]);
        await ReadUntilAsync(wire, Headers, stream: 1);
        Assert.Equal("value", (await node.GetAsync("/v1/kv/a")).Text);
    }

    [Fact]
    public async Task Body_that_ends_before_its_length_is_no_internal_error()
    {
        using var tasks = new TestTasks();
        await using var node = await TestNode.LeaderAsync();
        var bodies = node.Services.Budgets.Bodies;
        using var client = new TcpClient();
        await client.ConnectAsync(IPAddress.Loopback, node.Self.Url.Port, Stop);
        var wire = client.GetStream();
        await wire.WriteAsync("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8.ToArray(), Stop);
        await SendAsync(wire, Settings, flags: 0, stream: 0, []);
        byte[] contentLength = [0x0F, 0x0D, 6, .. "100000"u8];
        await SendAsync(wire, Headers, EndOfHeaders, stream: 1, [.. _put, .. contentLength]);
        for (var part = 0; part < 5; part++)
        {
            await SendAsync(wire, Data, flags: 0, stream: 1, new byte[16_000]);
        }

        await Eventually.HoldsAsync("the request reads its body", () => bodies.Used > 0);
        await SendAsync(wire, Data, EndOfStream, stream: 1, []);

        await ReadUntilAsync(wire, Reset, stream: 1);
        await Eventually.HoldsAsync("the request has ended", () => bodies.Used == 0);
        Assert.Empty(tasks.Failures);
    }

    [Fact]
    public void One_read_inspects_only_the_frames_that_the_server_takes()
    {
        using var memory = new MemoryBudget("input", 1 << 20).Open();
        var lateData = new LateData(new UnreadBytes(memory), new WindowRefund(() => { }), new FakeTimeProvider());
        var emptyFrames = new byte[100_000 * Http2FrameHeader.Length];

        // The last of them begins within the first 4 KiB.
        Assert.Equal(456 * Http2FrameHeader.Length, lateData.Hide(new(emptyFrames), newestStream: 0));
    }

    private static async Task SendAsync(Stream wire, byte kind, byte flags, byte stream, byte[] payload)
    {
        byte[] frame = [0, (byte)(payload.Length >> 8), (byte)payload.Length, kind, flags, 0, 0, 0, stream, .. payload];
        await wire.WriteAsync(frame, Stop);
    }

    /// <returns>The payload of the next frame of that kind and stream.</returns>
    private static async Task<byte[]> ReadUntilAsync(Stream wire, byte kind, byte stream)
    {
        var header = new byte[9];
        while (true)
        {
            await wire.ReadExactlyAsync(header, Stop);
            var payload = new byte[BinaryPrimitives.ReadInt32BigEndian(header) >>> 8];
            await wire.ReadExactlyAsync(payload, Stop);
            Assert.NotEqual(GoAway, header[3]);
            if (header[3] == kind && header[8] == stream)
            {
                return payload;
            }
        }
    }
}
