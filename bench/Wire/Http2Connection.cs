using System.Net;
using RaftCluster.Bench.Load;

namespace RaftCluster.Bench.Wire;

/// <summary>
/// A minimal HTTP/2 client for benchmarks. It sends one or two kinds of requests concurrently on one connection. It
/// checks a response by its body, and does not decode the server's headers.
/// </summary>
/// <param name="node">The server.</param>
/// <param name="usual">The request.</param>
/// <param name="slots">How many requests may be in flight.</param>
/// <param name="tenth">The request of each tenth time; null for the same.</param>
internal sealed class Http2Connection(IPEndPoint node, Http2Request usual, int slots, Http2Request? tenth = null)
    : IConnection
{
    private readonly Http2Frames _frames = new(Http1Connection.Connect(node));
    private readonly Dictionary<int, Call> _calls = [];
    private readonly Queue<Answer> _answers = new();
    private readonly byte[] _output = new byte[64 * 1024];
    private int _nextStream = 1;
    private int _sent;

    /// <inheritdoc/>
    public int Slots => slots;

    /// <inheritdoc/>
    public void Send(int slot, int row)
    {
        var request = ++_sent % 10 == 0 ? tenth ?? usual : usual;
        var body = request.Body.For(row);
        while (_frames.SendWindow < body.Length)
        {
            Take();
        }

        var flags = (byte)(Http2Frames.EndHeaders | (body.IsEmpty ? Http2Frames.EndStream : 0));
        var at = Http2Frames.Write(
            _output,
            Http2Frames.Headers,
            flags,
            _nextStream,
            (_nextStream == 1 ? request.FirstHeaders : request.Headers).For(row)
        );
        for (var rest = body; !rest.IsEmpty; )
        {
            var piece = rest[..Math.Min(rest.Length, Http2Frames.LongestData)];
            rest = rest[piece.Length..];
            at += Http2Frames.Write(
                _output.AsSpan(at),
                Http2Frames.Data,
                rest.IsEmpty ? Http2Frames.EndStream : (byte)0,
                _nextStream,
                piece
            );
        }

        _frames.Send(_output.AsSpan(0, at), body.Length);
        _calls.Add(_nextStream, new Call(slot, request));
        _nextStream += 2;
    }

    /// <inheritdoc/>
    public Answer Receive()
    {
        Answer answer;
        while (!_answers.TryDequeue(out answer))
        {
            Take();
        }

        return answer;
    }

    /// <inheritdoc/>
    public void Dispose() => _frames.Dispose();

    /// <summary>Takes one frame from the server.</summary>
    private void Take()
    {
        var frame = _frames.Receive();
        if (!_calls.TryGetValue(frame.Stream, out var call))
        {
            return;
        }

        switch (frame.Kind)
        {
            case Http2Frames.Data:
                // A body may come in several frames; those seen here fit one nearly always.
                call.Body = [.. call.Body, .. frame.Payload];
                break;
            case Http2Frames.Reset:
                End(frame.Stream, call, good: false);
                return;
        }

        if (frame.Kind is Http2Frames.Data or Http2Frames.Headers && (frame.Flags & Http2Frames.EndStream) != 0)
        {
            End(frame.Stream, call, call.Request.Accepts(call.Body));
        }
    }

    private void End(int stream, Call call, bool good)
    {
        _calls.Remove(stream);
        _answers.Enqueue(new Answer(call.Slot, good));
    }

    private sealed class Call(int slot, Http2Request request)
    {
        public Http2Request Request { get; } = request;

        public int Slot { get; } = slot;

        public byte[] Body { get; set; } = [];
    }
}

/// <summary>Checks a message.</summary>
internal delegate bool AcceptsMessage(ReadOnlySpan<byte> message);

/// <summary>A request.</summary>
/// <param name="FirstHeaders">
/// Its headers when it is the connection's first: they fill HPACK's dynamic table, as a real client's do.
/// </param>
/// <param name="Headers">Its headers later.</param>
/// <param name="Body">Its body; at most 60,000 bytes.</param>
/// <param name="Accepts">Whether a response's body is the right one.</param>
internal sealed record Http2Request(Template FirstHeaders, Template Headers, Template Body, AcceptsMessage Accepts);
