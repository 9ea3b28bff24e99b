using System.Buffers;
using System.IO.Pipelines;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;
using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Node.Platform.Connections;

internal enum ReceiveStatus
{
    Complete,

    TooLong,

    /// <summary>The bodies of other requests held the memory budget for as long as it could wait.</summary>
    OutOfMemory,

    /// <summary>The client stopped sending.</summary>
    Stalled,
}

/// <summary>
/// Receives request bodies within a memory budget, for any protocol. Kestrel's flow control does not bound their
/// memory: it lets the client send more as soon as the node has looked at the bytes, even if they stay buffered. And
/// every stream of a connection can start a body and leave it unfinished.
/// </summary>
/// <remarks>
/// Two pools count the bytes of an HTTP/2 body in turn. On arrival they count as the connection's unread input, and the
/// connection stops receiving while that pool is full. Once a request has reserved them from the pool of bodies here,
/// it calls <see cref="ReportRead"/>, which takes them out of the first pool.
/// </remarks>
/// <param name="maxStall">How long a client may send nothing in the middle of a body.</param>
internal sealed class BodyReceiver(MemoryBudget pool, TimeSpan maxStall)
{
    /// <summary>
    /// A body up to this length needs no reservation: the fixed charge for each open request covers it.
    /// </summary>
    public const int UnchargedBytes = 8 << 10;

    /// <summary>How many bytes HTTP/2 lets a client send ahead of what its request has read.</summary>
    public const int StreamWindow = 1 << 20;

    /// <summary>A body up to this length is too short to be reported as read, or charged for parsing.</summary>
    private const int Block = 4 << 10;

    /// <summary>The memory that parsing and validating need for one JSON value or name.</summary>
    private const int BytesPerToken = 32;

    private const long LargeHeap = 2L << 30;

    public BodyReceiver(NodeBudgets budgets)
        : this(budgets.Bodies, TimeSpan.FromSeconds(30)) => ChargesCopies = budgets.Plan.Heap < LargeHeap;

    /// <summary>How long a client may send nothing in the middle of a body.</summary>
    public TimeSpan MaxStall => maxStall;

    /// <summary>
    /// Whether a long JSON body also reserves memory for the row and the log entry that are built from it. A large heap
    /// has enough spare memory for those.
    /// </summary>
    public bool ChargesCopies { get; init; }

    /// <summary>The clock for waits for memory.</summary>
    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>
    /// The maximum that one request is charged: 3/8 of the budget, so that it fits in its owner's share, which is half.
    /// </summary>
    private long MaxRequestCharge => pool.Maximum / 8 * 3;

    /// <summary>
    /// Reports to an HTTP/2 connection how many bytes of its body a request has consumed or reserved in total, so that
    /// the connection no longer counts them as unread input.
    /// </summary>
    public static void ReportRead(HttpContext http, long bytes)
    {
        if (bytes > Block && http.Features.Get<IHttp2StreamIdFeature>() is { } stream)
        {
            http.Features.Get<TrackedConnection>()?.Unread?.SetRead(stream.StreamId, bytes);
        }
    }

    /// <summary>Creates an empty reservation that is released when the request ends.</summary>
    /// <param name="owner">Whose share it counts against; null for that of the request's connection.</param>
    public Reservation Open(HttpContext http, string? owner)
    {
        var reservation = pool.Open(owner ?? http.Connection.Id);
        http.Response.RegisterForDispose(reservation);
        return reservation;
    }

    /// <summary>
    /// Reserves what parsing a body needs, until its request ends. Many short values take many times their length.
    /// </summary>
    /// <returns>False if the budget has too little memory.</returns>
    public bool TryReserveToParse(HttpContext http, string? owner, ReadOnlySpan<byte> json)
    {
        var tokens = json.Length <= Block ? 0L : EstimateTokens(json);
        // The body and its copies are reserved already, and count toward the maximum.
        var bytes = Math.Min(tokens * BytesPerToken, MaxRequestCharge - ChargeOf(json.Length, isJson: true));
        return TryReserveExtra(http, owner, bytes);
    }

    /// <summary>Waits for the memory of a body that was just rejected by the budget.</summary>
    /// <remarks>
    /// It gives up its reservation while it waits, or two requests could wait for each other's memory. But its bytes
    /// stay buffered, and HTTP/2 may deliver another <see cref="StreamWindow"/> of them. So it reserves all those from
    /// the pool of unread input first. Without that they could fill the connection's allowance, and stop its other
    /// streams too, such as lease renewals.
    /// </remarks>
    /// <param name="charge">The amount to wait for.</param>
    /// <param name="body">
    /// The body's offset in the request, which is 0 except for later messages of a gRPC stream; its full length; and
    /// how many of its bytes have been received.
    /// </param>
    /// <returns>False if it can't wait, or got no memory in time.</returns>
    public async ValueTask<bool> WaitForMemoryAsync(
        HttpContext http,
        Reservation memory,
        long charge,
        (long Offset, long Length, long Received) body,
        TimeSpan timeout,
        CancellationToken stop
    )
    {
        var connection = http.Features.Get<TrackedConnection>();
        var isHttp1 = connection?.Unread is null;
        var bufferedBytes = isHttp1 ? memory.Amount : Math.Min(body.Length, body.Received + StreamWindow);
        using var whileWaiting = connection?.Input is { } input ? input.Pool.Open(input.Owner) : null;
        if (bufferedBytes > 0 && whileWaiting?.TryResize(bufferedBytes) != true)
        {
            return false;
        }

        ReportRead(http, body.Offset + body.Length);
        memory.Dispose();
        return await memory.TryResizeAsync(charge, timeout, Time, stop);
    }

    /// <summary>
    /// Reserves additional memory for what a request builds from its body, until the request ends. A small amount needs
    /// no reservation.
    /// </summary>
    /// <returns>False if the budget has too little memory.</returns>
    public bool TryReserveExtra(HttpContext http, string? owner, long bytes) =>
        bytes <= MemoryBudget.MaxSmallSize || Open(http, owner).TryResize(Math.Min(bytes, MaxRequestCharge));

    /// <summary>
    /// Waits until all of a request's body is here, and leaves it in the request's reader. It stays reserved until the
    /// request ends, because the request holds copies of it until then.
    /// </summary>
    /// <param name="owner">Whose share it counts against; null for that of the request's connection.</param>
    /// <param name="maxLength">The maximum length of the body, in bytes.</param>
    /// <param name="timeout">How long it may wait for memory.</param>
    /// <param name="isJson">Whether a row and a log entry will be built from it as JSON.</param>
    /// <param name="stop">Cancelled when the client is gone.</param>
    /// <returns>For a complete body, also how long it has waited for memory.</returns>
    public async ValueTask<(ReceiveStatus Receipt, ReadOnlySequence<byte> Body, TimeSpan Waited)> ReceiveAsync(
        HttpContext http,
        string? owner,
        int maxLength,
        TimeSpan timeout,
        bool isJson,
        CancellationToken stop
    )
    {
        var reader = http.Request.BodyReader;
        Reservation? memory = null;
        Timer? stallTimer = null;
        var waited = TimeSpan.Zero;

        // For a slow body, Kestrel would close the connection, and with it the other requests of an HTTP/2 client.
        if (HttpProtocol.IsHttp2(http.Request.Protocol))
        {
            http.Features.Get<IHttpMinRequestBodyDataRateFeature>()?.MinDataRate = null;
        }

        try
        {
            while (true)
            {
                var reading = reader.ReadAsync(stop);
                if (!reading.IsCompleted)
                {
                    // The timer cancels the read if no bytes come in time.
                    stallTimer ??= CreateStallTimer(reader);
                    stallTimer.Change(maxStall, Timeout.InfiniteTimeSpan);
                }

                var read = await reading;
                var length = read.Buffer.Length;
                ReportRead(http, length);
                if (length > maxLength)
                {
                    return Discard(ReceiveStatus.TooLong, reader, read.Buffer, memory);
                }

                if (length > UnchargedBytes)
                {
                    // Reserve only what has arrived, so that a slow upload holds little. The copies that are built from
                    // the body are added when it is complete.
                    var charge = read.IsCompleted ? ChargeOf(length, isJson) : length;
                    memory ??= Open(http, owner);

                    // OrAlone lets a single body exceed the budget, so this fails only because of other requests.
                    if (charge > memory.Amount && !memory.TryResize(charge, Admission.OrAlone))
                    {
                        // Stop the timer, because the client is not to blame for this wait.
                        stallTimer?.Change(Timeout.Infinite, Timeout.Infinite);

                        // Wait for the whole Content-Length, or many bodies could each get a part, and none complete.
                        var announced = read.IsCompleted ? length : http.Request.ContentLength;
                        charge = Math.Max(charge, Math.Min(announced ?? 0, maxLength));
                        var body = (Offset: 0L, Length: announced ?? (length + StreamWindow), Received: length);
                        var startedAt = Time.GetTimestamp();
                        if (!await WaitForMemoryAsync(http, memory, charge, body, timeout - waited, stop))
                        {
                            return Discard(ReceiveStatus.OutOfMemory, reader, read.Buffer, memory);
                        }

                        waited += Time.GetElapsedTime(startedAt);
                    }
                }

                if (read.IsCompleted)
                {
                    return (ReceiveStatus.Complete, read.Buffer, waited);
                }

                if (read.IsCanceled && stallTimer is not null)
                {
                    return Discard(ReceiveStatus.Stalled, reader, read.Buffer, memory);
                }

                // Consume nothing, so that the next read returns the body from its start.
                reader.AdvanceTo(read.Buffer.Start, read.Buffer.End);
            }
        }
        finally
        {
            // The timer must not cancel a read of the connection's next request.
            await (stallTimer?.DisposeAsync() ?? default);
        }
    }

    /// <summary>Long JSON also counts one copy for the row, and one for the log entry.</summary>
    private long ChargeOf(long length, bool isJson) =>
        isJson && ChargesCopies && length > MemoryBudget.MaxSmallSize
            ? Math.Max(length, Math.Min(3 * length, MaxRequestCharge))
            : length;

    /// <summary>Gives up on a body. Its memory is released at once, so that concurrent bodies can complete.</summary>
    private static (ReceiveStatus Receipt, ReadOnlySequence<byte> Body, TimeSpan Waited) Discard(
        ReceiveStatus why,
        PipeReader reader,
        ReadOnlySequence<byte> received,
        Reservation? memory
    )
    {
        memory?.Dispose();
        reader.AdvanceTo(received.End);
        return (why, default, default);
    }

    /// <summary>Creates a timer that cancels the reader's pending read. It is not started yet.</summary>
    private static Timer CreateStallTimer(PipeReader reader) =>
        new(static state => ((PipeReader)state!).CancelPendingRead(), reader, Timeout.Infinite, Timeout.Infinite);

    /// <summary>Estimates the number of JSON values and names by their separators.</summary>
    private static int EstimateTokens(ReadOnlySpan<byte> json) =>
        json.Count((byte)',') + json.Count((byte)':') + json.Count((byte)'[');
}
