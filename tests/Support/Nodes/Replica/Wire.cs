using System.Collections.Concurrent;
using System.Net;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Replica;

/// <summary>What becomes of a device's requests.</summary>
internal enum Link
{
    Up,
    Down,
    LosesUploads,
    LosesUploadAnswers,
}

/// <summary>Ends a call at once, where a broken connection would be tried again.</summary>
internal sealed class LinkDownException() : Exception("the link is down");

/// <summary>A node that can be restored: a new one in another history is sent the writes up to a backup.</summary>
internal sealed class RestorableNode : IAsyncDisposable
{
    private readonly List<(string Verb, string Target, byte[] Body)> _writes = [];
    private readonly List<TestNode> _nodes = [];

    public TestNode Node => _nodes[^1];

    public Func<NodeOptions, NodeOptions>? Options { get; init; }

    /// <summary>Names the present state for <see cref="RestoreAsync"/>.</summary>
    public int Backup => _writes.Count;

    public async Task RestoreAsync(int backup)
    {
        var epoch = _nodes.Count + 1;
        var node = await TestNode.LeaderAsync(Options, history: new History((ulong)epoch << 32, epoch));
        _writes.RemoveRange(backup, _writes.Count - backup);
        foreach (var (verb, target, body) in _writes)
        {
            await TestNode.SendAsync(node.Http, verb, target, body);
        }

        _nodes.Add(node);
    }

    /// <summary>Starts the same cluster on a copy of its log, as on a snapshot of its disk.</summary>
    public async Task RollBackAsync((long Term, byte[] Entry)[] log) =>
        _nodes.Add(
            await TestNode.LeaderAsync(
                Options,
                history: Node.Services.History,
                prepare: node => node.Consensus.StartOn(log)
            )
        );

    public async Task<Answer> SendAsync(string verb, string target, string body = "", params string[] headers) =>
        Note(verb, target, System.Text.Encoding.UTF8.GetBytes(body), await Node.SendAsync(verb, target, body, headers));

    public async Task<Answer> SendAsync(string verb, string target, byte[]? body, string[] headers) =>
        Note(verb, target, body, await TestNode.SendAsync(Node.Http, verb, target, body, headers));

    public async ValueTask DisposeAsync()
    {
        foreach (var node in _nodes)
        {
            await node.DisposeAsync();
        }
    }

    private Answer Note(string verb, string target, byte[]? body, Answer answer)
    {
        if (verb != "GET" && answer.Status < 300)
        {
            lock (_writes)
            {
                _writes.Add((verb, target, body ?? []));
            }
        }

        return answer;
    }
}

/// <summary>One device's way to a node.</summary>
internal sealed class Wire(RestorableNode node) : HttpMessageHandler
{
    public Link Link { get; set; }

    /// <summary>A proxy on the way answers 413 to longer bodies.</summary>
    public int LongestBody { get; set; } = int.MaxValue;

    /// <summary>The connection breaks in a request or a response that is longer.</summary>
    public int LongestTransfer { get; set; } = int.MaxValue;

    /// <summary>The connection breaks in requests for these targets.</summary>
    public Func<string, bool>? BreaksAt { get; set; }

    /// <summary>The uploads that were lost on their way, and may still arrive.</summary>
    public ConcurrentQueue<(byte[] Body, string[] Headers)> Late { get; } = new();

    /// <summary>The target and the answer's length of each request.</summary>
    public ConcurrentQueue<(string Target, int Bytes)> Seen { get; } = new();

    protected override async Task<HttpResponseMessage> SendAsync(
        HttpRequestMessage request,
        CancellationToken cancellationToken
    )
    {
        var (link, target) = (Link, request.RequestUri!.PathAndQuery);
        var body = request.Content is null ? null : await request.Content.ReadAsByteArrayAsync(cancellationToken);
        string[] headers = [.. request.Headers.Select(header => $"{header.Key}: {string.Join(',', header.Value)}")];
        if (body is not null && link is Link.LosesUploads or Link.LosesUploadAnswers)
        {
            Late.Enqueue((body, headers));
        }

        if (link == Link.Down || BreaksAt?.Invoke(target) == true || (body is not null && link == Link.LosesUploads))
        {
            throw new LinkDownException();
        }

        if (body?.Length > LongestTransfer)
        {
            Late.Enqueue((body, headers));
            throw new LinkDownException();
        }

        if (body?.Length > LongestBody)
        {
            return new HttpResponseMessage(HttpStatusCode.RequestEntityTooLarge);
        }

        var answer = await node.SendAsync(request.Method.Method, target, body, headers).WaitAsync(cancellationToken);
        if (answer.Bytes.Length > LongestTransfer)
        {
            throw new LinkDownException();
        }

        Seen.Enqueue((target, answer.Bytes.Length));
        if (body is not null && link == Link.LosesUploadAnswers)
        {
            throw new LinkDownException();
        }

        var response = new HttpResponseMessage((HttpStatusCode)answer.Status)
        {
            Content = new ByteArrayContent(answer.Bytes),
        };
        foreach (var (name, value) in answer.Headers)
        {
            _ =
                response.Headers.TryAddWithoutValidation(name, value)
                || response.Content.Headers.TryAddWithoutValidation(name, value);
        }

        return response;
    }
}
