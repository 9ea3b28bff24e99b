using System.Buffers.Binary;
using System.Net;
using System.Net.Http.Headers;
using Google.Protobuf;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Features.Etcd;

/// <summary>Speaks gRPC as etcd's clients do.</summary>
/// <param name="http">Where the server is.</param>
/// <param name="metadata">What comes with each call.</param>
internal sealed class EtcdClient(HttpClient http, params (string Name, string Value)[] metadata)
{
    public EtcdClient(TestNode node, params (string Name, string Value)[] metadata)
        : this(node.Http2, metadata) { }

    /// <summary>The first message of a body, without its prefix; empty when it has no complete one.</summary>
    public static ReadOnlyMemory<byte> Unframe(ReadOnlyMemory<byte> body) =>
        body.Length >= GrpcFrames.PrefixLength
        && BinaryPrimitives.ReadUInt32BigEndian(body.Span[1..]) is var length
        && length <= body.Length - GrpcFrames.PrefixLength
            ? body.Slice(GrpcFrames.PrefixLength, (int)length)
            : default;

    /// <summary>Speaks HTTP/2 to a server.</summary>
    public static HttpClient Connect(Uri server) =>
        new()
        {
            BaseAddress = server,
            DefaultRequestVersion = HttpVersion.Version20,
            DefaultVersionPolicy = HttpVersionPolicy.RequestVersionExact,
        };

    /// <summary>Calls a method with one request and one answer.</summary>
    public async Task<T> CallAsync<T>(string method, IMessage request)
        where T : class, IMessage<T>, new()
    {
        var (answer, status) = await TryAsync<T>(method, request);
        Assert.Equal(EtcdStatus.Ok, status);
        return answer!;
    }

    /// <summary>Calls a method that refuses.</summary>
    public async Task<EtcdStatus> FailAsync(string method, IMessage request) =>
        (await TryAsync<RaftCluster.Node.Features.Etcd.Messages.PutResponse>(method, request)).Status;

    /// <summary>Sends a body as it is.</summary>
    public async Task<(byte[] Message, EtcdStatus Status)> SendAsync(string method, byte[] body)
    {
        using var sent = Request(method, new ByteArrayContent(body));
        using var answer = await http.SendAsync(sent);
        var message = await answer.Content.ReadAsByteArrayAsync();
        return (message, GrpcStream.ReadStatus(answer));
    }

    /// <summary>Opens a stream.</summary>
    public async Task<EtcdTestStream> OpenAsync(string method)
    {
        var content = new StreamContentOfMessages();
        var request = Request(method, content);
        var answer = http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
        return new EtcdTestStream(content, await content.Output, answer);
    }

    /// <summary>Calls a method that may refuse.</summary>
    public async Task<(T? Answer, EtcdStatus Status)> TryAsync<T>(string method, IMessage request)
        where T : class, IMessage<T>, new()
    {
        var (body, status) = await AskAsync(method, request);
        if (status != EtcdStatus.Ok)
        {
            return (default, status);
        }

        var read = new T();
        read.MergeFrom(body.Span);
        return (read, status);
    }

    /// <summary>Calls a method, and gives the answer as it came.</summary>
    public async Task<(ReadOnlyMemory<byte> Answer, EtcdStatus Status)> AskAsync(string method, IMessage request)
    {
        var (body, status) = await SendAsync(method, GrpcFrames.Frame(request.ToByteArray()));
        return (Unframe(body), status);
    }

    private HttpRequestMessage Request(string method, HttpContent content)
    {
        content.Headers.ContentType = new MediaTypeHeaderValue(GrpcStream.ContentType);
        var request = new HttpRequestMessage(HttpMethod.Post, method[0] == '/' ? method : $"/etcdserverpb.{method}")
        {
            Version = HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = content,
        };
        request.Headers.TE.Add(new TransferCodingWithQualityHeaderValue("trailers"));
        foreach (var (name, value) in metadata)
        {
            request.Headers.TryAddWithoutValidation(name, value);
        }

        return request;
    }
}

/// <summary>A stream of both directions.</summary>
internal sealed class EtcdTestStream(StreamContentOfMessages content, Stream output, Task<HttpResponseMessage> answer)
    : IAsyncDisposable
{
    private Stream? _input;

    public Task SendAsync(IMessage message) => SendAsync(GrpcFrames.Frame(message.ToByteArray()));

    /// <summary>Sends some bytes.</summary>
    public async Task SendAsync(byte[] bytes)
    {
        await output.WriteAsync(bytes);
        await output.FlushAsync();
    }

    /// <summary>Says that no more comes.</summary>
    public void EndSending() => content.End();

    public async Task<T> ReadAsync<T>()
        where T : IMessage<T>, new()
    {
        _input ??= await (await answer).Content.ReadAsStreamAsync();
        var prefix = new byte[5];
        await _input.ReadExactlyAsync(prefix);
        var message = new byte[BinaryPrimitives.ReadInt32BigEndian(prefix.AsSpan(1))];
        await _input.ReadExactlyAsync(message);
        var read = new T();
        read.MergeFrom(message);
        return read;
    }

    /// <summary>How the node ended the stream.</summary>
    public async Task<EtcdStatus> EndAsync()
    {
        _input ??= await (await answer).Content.ReadAsStreamAsync();
        await _input.CopyToAsync(Stream.Null);
        return GrpcStream.ReadStatus(await answer);
    }

    public async ValueTask DisposeAsync()
    {
        content.End();
        (await answer).Dispose();
    }
}

/// <summary>A request's body that is written while the answer is read.</summary>
internal sealed class StreamContentOfMessages : HttpContent
{
    private readonly TaskCompletionSource<Stream> _output = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _end = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public Task<Stream> Output => _output.Task;

    public void End() => _end.TrySetResult();

    protected override async Task SerializeToStreamAsync(Stream stream, TransportContext? context)
    {
        await stream.FlushAsync();
        _output.TrySetResult(stream);
        await _end.Task;
    }

    protected override bool TryComputeLength(out long length)
    {
        length = 0;
        return false;
    }
}
