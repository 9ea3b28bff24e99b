using System.Buffers.Binary;
using System.Net;
using System.Net.Http.Headers;
using RaftCluster.Bench.Wire;

namespace RaftCluster.Bench.Cost;

/// <summary>One HTTP/2 connection for calls of etcd's services, any number at a time.</summary>
internal sealed class GrpcChannel(IPEndPoint node, string? token = null) : IDisposable
{
    // The window never fills, so the client sends no pings to estimate the bandwidth.
    private readonly HttpClient _http = new(
        new SocketsHttpHandler { UseProxy = false, InitialHttp2StreamWindowSize = 16 << 20 }
    );

    /// <summary>Sends a message, and reads the first response.</summary>
    /// <param name="method">The service and its method, as <c>KV/Put</c>.</param>
    /// <param name="request">The message.</param>
    /// <param name="stop">Cancels the operation.</param>
    /// <exception cref="IOException">The call failed.</exception>
    public async Task<Message> CallAsync(string method, Message request, CancellationToken stop)
    {
        using var response = await SendAsync(method, request, HttpCompletionOption.ResponseContentRead, stop);
        var body = await response.Content.ReadAsByteArrayAsync(stop);
        if (body.Length < GrpcRequest.PrefixLength)
        {
            var why = response.Headers.Concat(response.TrailingHeaders).Where(header => header.Key == "grpc-message");
            throw new IOException(
                $"{method} at {node} failed: {string.Concat(why.SelectMany(header => header.Value))}"
            );
        }

        return new Message(body.AsSpan(GrpcRequest.PrefixLength));
    }

    /// <summary>Sends a message, and reads responses as they come.</summary>
    public async IAsyncEnumerable<Message> FollowAsync(
        string method,
        Message request,
        [System.Runtime.CompilerServices.EnumeratorCancellation] CancellationToken stop
    )
    {
        using var response = await SendAsync(method, request, HttpCompletionOption.ResponseHeadersRead, stop);
        var stream = await response.Content.ReadAsStreamAsync(stop);
        var prefix = new byte[GrpcRequest.PrefixLength];
        while (true)
        {
            await stream.ReadExactlyAsync(prefix, stop);
            var body = new byte[BinaryPrimitives.ReadInt32BigEndian(prefix.AsSpan(1))];
            await stream.ReadExactlyAsync(body, stop);
            yield return new Message(body);
        }
    }

    /// <inheritdoc/>
    public void Dispose() => _http.Dispose();

    private async Task<HttpResponseMessage> SendAsync(
        string method,
        Message message,
        HttpCompletionOption completion,
        CancellationToken stop
    )
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, $"http://{node}/etcdserverpb.{method}")
        {
            Version = HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = new ByteArrayContent([.. GrpcRequest.Prefix(message.Bytes.Length), .. message.Bytes]),
        };
        request.Content.Headers.ContentType = new MediaTypeHeaderValue("application/grpc");
        request.Headers.TE.Add(new TransferCodingWithQualityHeaderValue("trailers"));
        if (token is not null)
        {
            request.Headers.TryAddWithoutValidation("token", token);
        }

        try
        {
            return await _http.SendAsync(request, completion, stop);
        }
        catch (HttpRequestException lost)
        {
            throw new IOException($"{method} at {node} failed: {lost.Message}", lost);
        }
    }
}
