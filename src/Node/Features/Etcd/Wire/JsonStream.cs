using System.Buffers;
using System.Text;
using System.Text.Json;
using Google.Protobuf;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Platform.Connections;
using RaftCluster.Node.Platform.Rpc;

namespace RaftCluster.Node.Features.Etcd.Wire;

/// <summary>
/// One call through etcd's JSON gateway. Fields have their protobuf names, 64-bit numbers are strings, and bytes are
/// base64. A streaming method responds with lines of <c>{"result":…}</c>.
/// </summary>
/// <param name="maxLength">The maximum length of a message, before base64 encoding.</param>
internal sealed class JsonStream(
    HttpContext http,
    BodyReceiver bodies,
    DecodeLimiter decodeLimiter,
    bool isStream,
    int maxLength = GrpcFrames.MaxMessageLength
) : IEtcdStream
{
    private readonly WriteStallTracker _stall = new();

    // The part of the request's body that is not parsed yet; null until the body has been received.
    private ReadOnlyMemory<byte>? _rest;

    /// <summary>Identifies the owner whose share of the budget its body counts against.</summary>
    public RequestContext? Call { get; init; }

    /// <summary>
    /// Reads the client's next message. The first call receives the complete body, with all its messages.
    /// </summary>
    /// <returns>The message or the error. Both are null when a stream has no more messages.</returns>
    public async ValueTask<(T? Message, EtcdStatus? Fault)> ReadAsync<T>(
        MessageParser<T> parser,
        CancellationToken stop = default
    )
        where T : class, IMessage<T>
    {
        stop = stop.CanBeCanceled ? stop : http.RequestAborted;
        if (_rest is null && await ReceiveAsync(stop) is { } rejection)
        {
            return (null, rejection);
        }

        var rest = _rest!.Value;
        var (message, error) = await decodeLimiter.DecodeJsonAsync(
            Call?.BudgetOwner ?? http.Connection.Id,
            rest.Length,
            () => ParseNext(ref rest, parser),
            stop
        );
        _rest = rest;

        // As in etcd, a call without a body has the empty request.
        return message is null && error is null && !isStream ? (parser.ParseFrom([]), null) : (message, error);
    }

    /// <summary>
    /// Always null: this transport has no shortcut for reading without a wait, so the caller reads asynchronously.
    /// </summary>
    public (T? Message, EtcdStatus? Fault)? TryReadSingle<T>(MessageParser<T> parser)
        where T : class, IMessage<T> => null;

    /// <summary>Has nothing to wait for, because the first read receives the complete body.</summary>
    public ValueTask EndReadingAsync(CancellationToken stop) => default;

    public async ValueTask WriteAsync(IMessage message)
    {
        if (!http.Response.HasStarted)
        {
            http.Response.ContentType = "application/json";
            if (isStream)
            {
                // A proxy that buffers the response would delay its messages.
                http.Response.Headers["X-Accel-Buffering"] = "no";
            }
        }

        var text = GatewayJson.Format(message);
        var bytes = Encoding.UTF8.GetBytes(isStream ? $"{{\"result\":{text}}}\n" : text);
        if (!isStream)
        {
            // Without a length, the response's end would take a second write to the socket.
            http.Response.ContentLength = bytes.Length;
        }

        http.Response.BodyWriter.Write(bytes);
        _stall.Begin();
        await http.Response.BodyWriter.FlushAsync(http.RequestAborted);
        _stall.End();
    }

    public void AbortIfStalled(TimeSpan limit)
    {
        if (_stall.Exceeds(limit))
        {
            http.Abort();
        }
    }

    public void Reject(EtcdStatus status)
    {
        var response = http.Response;
        if (!response.HasStarted)
        {
            response.StatusCode = HttpStatusOf(status.Code);
            response.ContentType = "application/json";
        }

        response.BodyWriter.Write(Format(status, isStream).Span);
    }

    /// <summary>Formats a status as the gateway does.</summary>
    public static ReadOnlyMemory<byte> Format(EtcdStatus status, bool isStream)
    {
        var body = new ArrayBufferWriter<byte>(256);
        using (var json = new Utf8JsonWriter(body, JsonText.Options))
        {
            json.WriteStartObject();
            if (isStream)
            {
                json.WriteStartObject("error");
                json.WriteNumber("grpc_code", (int)status.Code);
                json.WriteNumber("http_code", HttpStatusOf(status.Code));
                json.WriteString("message", status.Text);
                json.WriteEndObject();
            }
            else
            {
                json.WriteString("error", status.Text);
                json.WriteNumber("code", (int)status.Code);
                json.WriteString("message", status.Text);
            }

            json.WriteEndObject();
        }

        return body.WrittenMemory;
    }

    /// <summary>Receives the body, unless it exceeds the maximum length.</summary>
    /// <returns>The rejection; null on success.</returns>
    private async ValueTask<EtcdStatus?> ReceiveAsync(CancellationToken stop)
    {
        // Base64 takes 4 characters for every 3 bytes.
        var maxBodyLength = maxLength / 3 * 4;
        var (status, body, _) = await bodies.ReceiveAsync(
            http,
            Call?.BudgetOwner,
            maxBodyLength,
            EtcdLimits.MaxMemoryWait,
            isJson: false,
            stop
        );
        switch (status)
        {
            case ReceiveStatus.TooLong:
                return EtcdStatus.RequestTooLarge;
            case ReceiveStatus.OutOfMemory:
                return EtcdStatus.TooManyRequests;
            case ReceiveStatus.Stalled:
                return EtcdStatus.Stalled;
        }

        _rest = body.ToArray();
        http.Request.BodyReader.AdvanceTo(body.End);
        return null;
    }

    /// <summary>
    /// Parses the first of several JSON messages, and removes it from <paramref name="rest"/>. If both results are
    /// null, none is left.
    /// </summary>
    public static (T? Message, EtcdStatus? Fault) ParseNext<T>(ref ReadOnlyMemory<byte> rest, MessageParser<T> parser)
        where T : class, IMessage<T>
    {
        if (rest.Span.Trim(" \t\r\n"u8).IsEmpty)
        {
            return (null, null);
        }

        try
        {
            // This reader only finds where the first message ends.
            var reader = new Utf8JsonReader(rest.Span, new JsonReaderOptions { AllowMultipleValues = true });
            _ = reader.Read();
            reader.Skip();
            var end = (int)reader.BytesConsumed;
            var text = Encoding.UTF8.GetString(rest.Span[..end]);
            rest = rest[end..];
            return ((T)GatewayJson.Parse(text, parser.ParseFrom([]).Descriptor), null);
        }
        catch (Exception malformed)
            when (malformed
                    is JsonException
                        or InvalidProtocolBufferException
                        or InvalidJsonException
                        or FormatException
            )
        {
            rest = ReadOnlyMemory<byte>.Empty;
            return (null, new EtcdStatus(StatusCode.InvalidArgument, malformed.Message));
        }
    }

    private static int HttpStatusOf(StatusCode code) =>
        code switch
        {
            StatusCode.Ok => StatusCodes.Status200OK,
            StatusCode.InvalidArgument or StatusCode.FailedPrecondition or StatusCode.OutOfRange =>
                StatusCodes.Status400BadRequest,
            StatusCode.Unauthenticated => StatusCodes.Status401Unauthorized,
            StatusCode.PermissionDenied => StatusCodes.Status403Forbidden,
            StatusCode.NotFound => StatusCodes.Status404NotFound,
            StatusCode.ResourceExhausted => StatusCodes.Status429TooManyRequests,
            StatusCode.Unimplemented => StatusCodes.Status501NotImplemented,
            StatusCode.Unavailable => StatusCodes.Status503ServiceUnavailable,
            StatusCode.DeadlineExceeded => StatusCodes.Status504GatewayTimeout,
            _ => StatusCodes.Status500InternalServerError,
        };
}
