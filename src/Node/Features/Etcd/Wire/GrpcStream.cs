using System.Globalization;
using System.Text;
using Google.Protobuf;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;
using RaftCluster.Node.Api;
using RaftCluster.Node.Http;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.Node.Platform.Connections;
using RaftCluster.Node.Platform.Rpc;

namespace RaftCluster.Node.Features.Etcd.Wire;

/// <summary>
/// The server side of one gRPC call over HTTP/2: its messages, deadline and status (grpc/grpc, doc/PROTOCOL-HTTP2.md).
/// </summary>
internal sealed class GrpcStream(HttpContext http, BodyReceiver bodies, DecodeLimiter decodeLimiter, int maxLength)
    : IEtcdStream,
        IMessageMemory
{
    /// <summary>
    /// The media type of requests and responses. A request may append the messages' encoding after a plus sign.
    /// </summary>
    public const string ContentType = "application/grpc";

    /// <summary>The header with the client's deadline.</summary>
    public const string Timeout = "grpc-timeout";

    /// <summary>Kestrel accepts a response of up to this many bytes without waiting for the client.</summary>
    private const int MaxBufferedBytes = 64 << 10;

    private const string Status = "grpc-status";
    private const string Message = "grpc-message";
    private const string MessageEncoding = "grpc-encoding";

    // Measures how long the current write has been blocked by a client that does not read.
    private readonly WriteStallTracker _stall = new();

    // The memory for the current message; null until the first long one.
    private Reservation? _message;

    // How many bytes of the request's body were read.
    private long _consumed;

    /// <summary>
    /// The request. Its <c>BudgetOwner</c>, the caller's token, has a share of the memory budget, which the messages
    /// count against.
    /// </summary>
    public RequestContext? Call { get; init; }

    public static bool Matches(HttpRequest request) =>
        request.ContentType is { } type
        && type.StartsWith(ContentType, StringComparison.OrdinalIgnoreCase)
        // The type may end with the messages' encoding. Any other suffix is another protocol, such as gRPC-Web.
        && (type.Length == ContentType.Length || type[ContentType.Length] is '+' or ';')
        && HttpMethods.IsPost(request.Method);

    /// <summary>
    /// Lifts Kestrel's limits on body size and data rate, because a call may stay open and silent indefinitely.
    /// </summary>
    public void Begin()
    {
        if (http.Features.Get<IHttpMaxRequestBodySizeFeature>() is { IsReadOnly: false } size)
        {
            size.MaxRequestBodySize = null;
        }

        if (http.Features.Get<IHttpMinRequestBodyDataRateFeature>() is { } rate)
        {
            rate.MinDataRate = null;
        }

        http.Response.ContentType = ContentType;
    }

    /// <summary>Reads the client's next message. By default the wait ends when the client is gone.</summary>
    /// <returns>The message or the error. Both are null when the client has finished sending.</returns>
    public ValueTask<(T? Message, EtcdStatus? Fault)> ReadAsync<T>(
        MessageParser<T> parser,
        CancellationToken stop = default
    )
        where T : class, IMessage<T> =>
        GrpcFrames.ReadAsync(
            http.Request.BodyReader,
            parser,
            http.Request.Headers[MessageEncoding].ToString(),
            memory: this,
            stop.CanBeCanceled ? stop : http.RequestAborted,
            maxLength
        );

    /// <summary>Reads the client's only message without waiting; null if that is not possible.</summary>
    public (T? Message, EtcdStatus? Fault)? TryReadSingle<T>(MessageParser<T> parser)
        where T : class, IMessage<T> => GrpcFrames.TryReadSingle(http.Request.BodyReader, parser, maxLength, this);

    public async ValueTask<(T? Message, EtcdStatus? Fault)> ReadSingleAsync<T>(
        MessageParser<T> parser,
        CancellationToken stop
    )
        where T : class, IMessage<T>
    {
        // A unary call has three waits, and the client must not stall in any: for the message's prefix, for its body,
        // and for the end of the input. ReadAsync times only the body, because a stream may be silent between messages.
        // So the other two are timed here.
        using var silence = CancellationTokenSource.CreateLinkedTokenSource(stop);
        try
        {
            silence.CancelAfter(EtcdLimits.MaxSilence);
            var input = http.Request.BodyReader;
            // Wait for the prefix, and consume nothing.
            input.AdvanceTo((await input.ReadAtLeastAsync(GrpcFrames.PrefixLength, silence.Token)).Buffer.Start);
            silence.CancelAfter(System.Threading.Timeout.Infinite);
            var read = await ReadAsync(parser, stop);
            if (read.Message is not null)
            {
                silence.CancelAfter(EtcdLimits.MaxSilence);
                await EndReadingAsync(silence.Token);
            }

            return read;
        }
        catch (OperationCanceledException) when (!stop.IsCancellationRequested)
        {
            return (null, EtcdStatus.Stalled);
        }
    }

    /// <summary>Like <see cref="TryReserve"/>, but waits for the memory; false if none comes in time.</summary>
    public async ValueTask<bool> ReserveAsync(int length, CancellationToken stop)
    {
        if (TryReserve(length))
        {
            return true;
        }

        // After the wait, TryReserve finds the memory reserved, and reports the message as read.
        var body = (Offset: _consumed, Length: (long)length, Received: 0L);
        return await bodies.WaitForMemoryAsync(http, _message!, charge: length, body, EtcdLimits.MaxMemoryWait, stop)
            && TryReserve(length);
    }

    /// <summary>
    /// Reserves memory for the next message, in place of the previous one; false if the budget rejects it.
    /// </summary>
    public bool TryReserve(int length)
    {
        if (length <= BodyReceiver.UnchargedBytes)
        {
            // A short message is not charged. Release the memory of the previous one; the reservation can be reused.
            _message?.Dispose();
            return true;
        }

        _message ??= bodies.Open(http, Call?.BudgetOwner);
        // A message can't be split, so OrAlone admits it beyond the budget if nothing else that is large uses it.
        if (!_message.TryResize(length, Admission.OrAlone))
        {
            return false;
        }

        // The connection accounts for the input that no call has read yet. This message is charged here now, so report
        // it as read, or it would count twice.
        BodyReceiver.ReportRead(http, _consumed + length);
        return true;
    }

    /// <summary>Reports bytes as read, so that the connection no longer accounts for them.</summary>
    public void CountConsumed(long bytes)
    {
        _consumed += bytes;
        BodyReceiver.ReportRead(http, _consumed);
    }

    /// <summary>Decodes a message in its turn. Callers take turns by token, or without one by connection.</summary>
    public ValueTask<T> DecodeQueuedAsync<T>(long cost, Func<T> decode, CancellationToken stop) =>
        decodeLimiter.RunAsync(Call?.BudgetOwner ?? http.Connection.Id, cost, decode, stop);

    /// <summary>
    /// Discards input until the client has finished sending. An earlier response would cut the call off.
    /// </summary>
    public async ValueTask EndReadingAsync(CancellationToken stop)
    {
        var input = http.Request.BodyReader;
        while (await input.ReadAsync(stop) is var read)
        {
            CountConsumed(read.Buffer.Length);
            input.AdvanceTo(read.Buffer.End);
            if (read.IsCompleted)
            {
                return;
            }
        }
    }

    /// <summary>Writes a message of a stream, and waits until the connection has accepted it.</summary>
    public async ValueTask WriteAsync(IMessage message)
    {
        _ = Write(message);
        _stall.Begin();
        await http.Response.BodyWriter.FlushAsync(http.RequestAborted);
        _stall.End();
    }

    /// <summary>Aborts the call if a write has been blocked for this long. A timer calls it.</summary>
    public void AbortIfStalled(TimeSpan limit)
    {
        if (_stall.Exceeds(limit))
        {
            http.Abort();
        }
    }

    /// <summary>
    /// Writes the response of a unary call. A short one is sent with the call's end. A long one is flushed now, and its
    /// client must read it in time.
    /// </summary>
    public async ValueTask WriteResponseAsync(IMessage message)
    {
        var length = Write(message);
        if (length <= MaxBufferedBytes)
        {
            return;
        }

        using var limit = CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted);
        limit.CancelAfter(EtcdLimits.SendTimeout(length));
        try
        {
            _ = await http.Response.BodyWriter.FlushAsync(limit.Token);
        }
        catch (OperationCanceledException)
        {
            http.Abort();
        }
    }

    // Buffers a message without flushing it, and returns its length.
    private int Write(IMessage message) => GrpcFrames.Write(http.Response.BodyWriter, message);

    /// <summary>Ends the call.</summary>
    public void End(EtcdStatus status, bool hasMessage)
    {
        // Without a message, the status goes into the headers and there are no trailers.
        if (!hasMessage && !http.Response.HasStarted)
        {
            http.Response.Headers[Status] = Number(status.Code);
            if (status.Text.Length > 0)
            {
                http.Response.Headers[Message] = Encode(status.Text);
            }

            return;
        }

        http.Response.AppendTrailer(Status, Number(status.Code));
        if (status.Text.Length > 0)
        {
            http.Response.AppendTrailer(Message, Encode(status.Text));
        }
    }

    /// <summary>Parses the client's timeout: at most eight digits and a unit.</summary>
    /// <param name="wait">The timeout; null if the client sent none.</param>
    /// <returns>The error; null if the header is valid or absent.</returns>
    public static EtcdStatus? ReadTimeout(IHeaderDictionary headers, out TimeSpan? wait)
    {
        wait = null;
        var text = headers[Timeout].ToString();
        if (text.Length == 0)
        {
            return null;
        }

        if (
            text.Length is > 1 and <= 9
            && long.TryParse(
                text.AsSpan(0, text.Length - 1),
                NumberStyles.None,
                CultureInfo.InvariantCulture,
                out var number
            )
        )
        {
            wait = text[^1] switch
            {
                'H' => TimeSpan.FromHours(number),
                'M' => TimeSpan.FromMinutes(number),
                'S' => TimeSpan.FromSeconds(number),
                'm' => TimeSpan.FromMilliseconds(number),
                'u' => TimeSpan.FromMicroseconds(number),
                // A tick is 100 nanoseconds. Round up.
                'n' => TimeSpan.FromTicks((number + 99) / 100),
                _ => null,
            };
        }

        return wait is null ? new EtcdStatus(StatusCode.Internal, $"malformed {Timeout}: {text}") : null;
    }

    /// <summary>Formats a timeout for the header, in milliseconds. It is at least 1, because 0 means expired.</summary>
    public static string FormatTimeout(TimeSpan wait) =>
        string.Create(CultureInfo.InvariantCulture, $"{Math.Max(1, (long)wait.TotalMilliseconds)}m");

    /// <summary>Rejects a call with a problem of the HTTP layer, which applies to every request on the port.</summary>
    public static void Reject(HttpContext http, Problem problem)
    {
        http.Response.ContentType = ContentType;
        if (problem.Code == ProblemCode.Overloaded)
        {
            // etcd's clients recognize this status, and know that nothing was applied.
            http.Response.Headers[Status] = Number(EtcdStatus.TooManyRequests.Code);
            http.Response.Headers[Message] = Encode(EtcdStatus.TooManyRequests.Text);
            return;
        }

        var code = (problem.Status ?? HttpCodes.StatusOf(problem.Code)) switch
        {
            StatusCodes.Status400BadRequest => StatusCode.InvalidArgument,
            StatusCodes.Status401Unauthorized => StatusCode.Unauthenticated,
            StatusCodes.Status403Forbidden => StatusCode.PermissionDenied,
            StatusCodes.Status408RequestTimeout => StatusCode.DeadlineExceeded,
            StatusCodes.Status413PayloadTooLarge or StatusCodes.Status414UriTooLong => StatusCode.ResourceExhausted,
            StatusCodes.Status503ServiceUnavailable => StatusCode.Unavailable,
            // The outcome is unknown.
            _ => StatusCode.Unknown,
        };
        http.Response.Headers[Status] = Number(code);
        http.Response.Headers[Message] = Encode($"raftcluster: {problem.Detail}");
    }

    /// <summary>Reads the status of a call to another node.</summary>
    public static EtcdStatus ReadStatus(HttpResponseMessage response)
    {
        var code = Find(Status);
        if (code is null)
        {
            // The node has rejected the request before it reached the gRPC server.
            return EtcdStatus.NotCapable;
        }

        if (code == "0")
        {
            return EtcdStatus.Ok;
        }

        return new EtcdStatus(
            (StatusCode)byte.Parse(code, CultureInfo.InvariantCulture),
            Uri.UnescapeDataString(Find(Message) ?? "")
        );

        string? Find(string name)
        {
            if (response.TrailingHeaders.TryGetValues(name, out var trailing))
            {
                return trailing.First();
            }

            if (response.Headers.TryGetValues(name, out var leading))
            {
                return leading.First();
            }

            return null;
        }
    }

    private static string Number(StatusCode code) => ((byte)code).ToString(CultureInfo.InvariantCulture);

    // Percent-encodes a status text, as gRPC requires for its header.
    private static string Encode(string text)
    {
        if (!text.AsSpan().ContainsAnyExceptInRange(' ', '~') && !text.Contains('%', StringComparison.Ordinal))
        {
            return text;
        }

        var encoded = new StringBuilder();
        foreach (var octet in Encoding.UTF8.GetBytes(text))
        {
            if (octet is >= (byte)' ' and <= (byte)'~' and not (byte)'%')
            {
                encoded.Append((char)octet);
            }
            else
            {
                encoded.Append(CultureInfo.InvariantCulture, $"%{octet:X2}");
            }
        }

        return encoded.ToString();
    }
}
