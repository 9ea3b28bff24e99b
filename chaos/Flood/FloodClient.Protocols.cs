using System.Net;
using System.Net.Sockets;
using System.Net.WebSockets;
using System.Text;

namespace RaftCluster.Chaos.Flood;

/// <content>One attempt in each protocol.</content>
internal sealed partial class FloodClient
{
    private const string TooManyRequests = "etcdserver: too many requests";
    private const int MaxConnects = 3;

    /// <summary>
    /// A node may close connections that have sent no request yet, so only a few are in that state at once.
    /// </summary>
    private readonly SemaphoreSlim _connecting = new(32);

    /// <summary>Sends an HTTP/2 request, and reads its response to the end unless told not to.</summary>
    public async Task SendAsync(
        Attempt attempt,
        string verb,
        string target,
        HttpContent? body = null,
        bool reads = true
    )
    {
        using var request = NewRequest(attempt, verb, target, body);
        using var response = await _http.SendAsync(request, End);
        await FinishAsync(response, reads);
    }

    /// <summary>Follows a feed on an HTTP/1.1 connection of its own.</summary>
    public async Task FollowAsync(Attempt attempt, string target)
    {
        using var request = NewRequest(attempt, "GET", target, null);
        request.Version = HttpVersion.Version11;
        HttpResponseMessage? response = null;
        await ConnectAsync(async () => response = await _http.SendAsync(request, End));
        using (response)
        {
            await FinishAsync(response!, reads: true);
        }
    }

    /// <summary>Sends the head and half of a short body on an HTTP/1.1 connection of its own.</summary>
    public async Task StallAsync(Attempt attempt, string target)
    {
        using var socket = await OpenAsync(attempt.Node.Port, End);
        var head =
            $"POST {target} HTTP/1.1\r\nHost: {attempt.Node.Authority}\r\nAuthorization: Bearer {token}\r\n"
            + "Content-Type: application/json\r\nContent-Length: 8000\r\n\r\n";
        var status = new byte["HTTP/1.1 503".Length];
        try
        {
            _ = await socket.SendAsync(Encoding.ASCII.GetBytes(head + new string(' ', 4000)), End);
            _ = await socket.ReceiveAsync(status, End);
        }
        catch (SocketException)
        {
            // The node may close a connection whose request it has not read yet.
        }

        if (status.AsSpan().EndsWith("503"u8))
        {
            CountOverload("overloaded");
        }
        else
        {
            Count(status.AsSpan().EndsWith("408"u8) ? "timed out" : "closed");
        }
    }

    /// <summary>Sends a body with a GET, which reads none, on an HTTP/2 connection of its own.</summary>
    public async Task SendUnreadAsync(Attempt attempt, string target, byte[] body)
    {
        using var http = NewHttp();
        using var request = NewRequest(attempt, "GET", target, FloodWire.Unfinished(body));
        using var response = await http.SendAsync(request, End);
        await FinishAsync(response, reads: true);
    }

    /// <summary>Makes a gRPC call.</summary>
    public async Task CallAsync(
        Attempt attempt,
        string method,
        HttpContent messages,
        bool reads = true,
        string? encoding = null
    )
    {
        messages.Headers.ContentType = new("application/grpc");
        using var request = NewRequest(attempt, "POST", method, messages);
        if (encoding is not null)
        {
            request.Headers.Add("grpc-encoding", encoding);
        }

        using var response = await _http.SendAsync(request, End);
        var status = response.Headers.Contains("grpc-status") ? response.Headers : null;
        if (status is null)
        {
            await (reads ? ReadMessagesAsync(response) : Task.Delay(Timeout.Infinite, End));
            status = response.TrailingHeaders;
        }

        var code = status.TryGetValues("grpc-status", out var codes) ? codes.First() : "missing";
        var text = status.TryGetValues("grpc-message", out var texts) ? Uri.UnescapeDataString(texts.First()) : "";
        if (code == "0")
        {
            Count("served");
        }
        else if (text == TooManyRequests)
        {
            CountOverload("too many requests");
        }
        else if (code is "2" or "13" || text.Length == 0)
        {
            CountUnclear($"gRPC status {code} {text}");
        }
        else
        {
            Count($"'{text}'");
        }
    }

    /// <summary>
    /// Opens a document, sends messages, and reads until the node closes the socket unless told not to.
    /// </summary>
    public async Task EditAsync(Attempt attempt, string name, IEnumerable<byte[]> messages, bool reads = true)
    {
        using var socket = new ClientWebSocket();
        socket.Options.SetRequestHeader("Authorization", $"Bearer {token}");
        var address = new Uri($"ws://{attempt.Node.Authority}/v1/documents/notes/{name}");
        await ConnectAsync(() => socket.ConnectAsync(address, _http, End));
        var closing = reads ? ReadUntilClosedAsync(socket) : Task.Delay(Timeout.Infinite, End);
        try
        {
            foreach (var message in messages.TakeWhile(_ => !closing.IsCompleted))
            {
                await socket.SendAsync(message, WebSocketMessageType.Binary, endOfMessage: true, End);
                await Task.Delay(_pause, End);
            }
        }
        catch (WebSocketException)
        {
            // The reader learns why.
        }

        await closing;
    }

    /// <summary>Opens a connection and ends no request. The node's only way to reject that is to close it.</summary>
    public async Task IdleAsync(Attempt attempt, byte[] start)
    {
        using var socket = await OpenAsync(attempt.Node.Port, End);
        try
        {
            _ = await socket.SendAsync(start, End);
            _ = await socket.ReceiveAsync(new byte[1], End);
        }
        catch (SocketException)
        {
            // It was reset.
        }

        CountOverload("closed");
    }

    private static HttpMessageInvoker NewHttp() =>
        new(
            new SocketsHttpHandler
            {
                UseProxy = false,
                EnableMultipleHttp2Connections = true,
                ConnectCallback = static async (target, stop) =>
                    new NetworkStream(await OpenAsync(target.DnsEndPoint.Port, stop), ownsSocket: true),
            }
        );

    /// <summary>
    /// A full node closes a silent connection, and this busy process may learn of that together with the connect. It
    /// has sent nothing that could be judged then, so it connects again.
    /// </summary>
    private static async Task<Socket> OpenAsync(int port, CancellationToken stop)
    {
        for (var connects = 1; ; connects++)
        {
            var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
            try
            {
                await socket.ConnectAsync(IPAddress.Loopback, port, stop);
                return socket;
            }
            catch (Exception failed)
            {
                socket.Dispose();
                if (
                    connects == MaxConnects
                    || failed is not SocketException { SocketErrorCode: SocketError.ConnectionReset }
                )
                {
                    throw;
                }
            }
        }
    }

    private HttpRequestMessage NewRequest(Attempt attempt, string verb, string target, HttpContent? body) =>
        new(new HttpMethod(verb), new Uri(attempt.Node, target))
        {
            Version = HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Headers = { Authorization = token is null ? null : new("Bearer", token) },
            Content = body,
        };

    private async Task ConnectAsync(Func<Task> connect)
    {
        await _connecting.WaitAsync(End);
        try
        {
            await connect();
        }
        finally
        {
            _connecting.Release();
        }
    }

    private async Task FinishAsync(HttpResponseMessage response, bool reads)
    {
        if (response.IsSuccessStatusCode)
        {
            await (reads ? response.Content.CopyToAsync(Stream.Null, End) : Task.Delay(Timeout.Infinite, End));
            Count("served");
            return;
        }

        var (status, problem) = ((int)response.StatusCode, await response.Content.ReadAsStringAsync(End));
        var code = FieldOf(problem, "code");
        if (code == "overloaded" && response.Headers.RetryAfter is not null)
        {
            CountOverload(code);
        }
        else if (code is null or "internal" or "overloaded")
        {
            CountUnclear($"{status} {FieldOf(problem, "detail")}");
        }
        else
        {
            Count($"{status} {code}");
        }
    }

    /// <summary>A rejected watch is a message on a stream that stays open.</summary>
    private async Task ReadMessagesAsync(HttpResponseMessage response)
    {
        await using var stream = await response.Content.ReadAsStreamAsync(End);
        var prefix = new byte[5];
        while (await stream.ReadAtLeastAsync(prefix, prefix.Length, throwOnEndOfStream: false, End) > 0)
        {
            var message = new byte[System.Buffers.Binary.BinaryPrimitives.ReadInt32BigEndian(prefix.AsSpan(1))];
            await stream.ReadExactlyAsync(message, End);
            if (message.AsSpan().EndsWith("too many requests"u8))
            {
                CountOverload("watches cancelled");
            }
        }
    }

    private async Task ReadUntilClosedAsync(ClientWebSocket socket)
    {
        var buffer = new byte[4 << 10];
        while ((await socket.ReceiveAsync(buffer.AsMemory(), End)).MessageType != WebSocketMessageType.Close)
        {
            // Only the end is of interest.
        }

        var code = (int)socket.CloseStatus!.Value;
        try
        {
            await socket.CloseOutputAsync(WebSocketCloseStatus.NormalClosure, "", End);
        }
        catch (WebSocketException)
        {
            // The client has its close code. A node without memory waits only briefly for this acknowledgement.
        }

        if (code == 1013)
        {
            CountOverload("closed with 1013");
        }
        else if (code == 1011 || string.IsNullOrEmpty(socket.CloseStatusDescription))
        {
            CountUnclear($"closed with {code}");
        }
        else
        {
            Count($"closed with {code}");
        }
    }
}
