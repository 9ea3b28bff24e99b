using System.Text.Json;

namespace RaftCluster.Client;

/// <summary>
/// One response of a node's change feed, which is read line by line. <see cref="FeedRequest"/> opens it. When it ends,
/// its caller decides where to open the next.
/// </summary>
internal sealed class FeedConnection : IDisposable
{
    /// <summary>
    /// A node sends a line at least every 10 s, so a connection that is idle for much longer is dead.
    /// </summary>
    internal static readonly AttemptLimits Limits = new(
        Idle: TimeSpan.FromSeconds(30),
        Total: Timeouts.Endless,
        AbandonsSilentNode: true
    );

    /// <summary>By default a node sends a line every 5 s. Reopening a feed too early loses nothing.</summary>
    private static readonly AttemptLimits _lineLimits = Limits with { IdleAtBalancer = TimeSpan.FromSeconds(6) };

    private readonly HttpResponseMessage _response;
    private readonly Stream _body;
    private readonly NodeMonitor _monitor;
    private readonly Uri _endpoint;
    private byte[] _buffer = new byte[16 << 10];

    // Offsets in the buffer: where the next line starts, up to where it has no line break, and where the data ends.
    private int _begin;
    private int _searched;
    private int _length;

    internal FeedConnection(HttpResponseMessage response, Stream body, NodeMonitor monitor, Uri endpoint)
    {
        _response = response;
        _body = body;
        _monitor = monitor;
        _endpoint = endpoint;
    }

    /// <summary>The session token that identifies the feed's history; null if the node sent none.</summary>
    internal string? Session => _response.Headers.TryGetValues("Raft-Session", out var values) ? values.First() : null;

    internal bool IsTableAbsent => _response.Headers.Contains("Raft-Table-Absent");

    /// <summary>Returns the next line, or the failure that ended the feed; neither if it should be reopened.</summary>
    /// <exception cref="OperationCanceledException">The caller cancelled.</exception>
    internal async ValueTask<(FeedLine? Line, Attempt? Failed)> NextAsync(int? maxBytes, CancellationToken cancellation)
    {
        AttemptTimer? lastTimer = null;
        try
        {
            while (true)
            {
                var line = TakeLine();
                if ((line?.Length ?? (_length - _begin)) > maxBytes)
                {
                    throw new InvalidDataException($"An event of the feed exceeds MaxEventBytes, which is {maxBytes}.");
                }

                if (line is not null)
                {
                    return (FeedLine.Parse(line), null);
                }

                EnsureBufferSpace();
                // Time only the read, not the caller's processing of an event.
                using var timer = lastTimer = new AttemptTimer(_monitor, _endpoint, _lineLimits, cancellation);
                var count = await _body.ReadAsync(_buffer.AsMemory(_length), timer.Token);
                if (count == 0)
                {
                    return (null, new Attempt.Lost("the feed ended", new EndOfStreamException()));
                }

                timer.Received();
                _length += count;
            }
        }
        catch (Exception failed)
            when (failed is HttpRequestException or IOException or OperationCanceledException or JsonException)
        {
            cancellation.ThrowIfCancellationRequested();

            // One node behind the balancer may be dead, or only quiet. The endpoint has not failed, and a new
            // connection may reach another node.
            if (lastTimer is { WasIdleAtBalancer: true })
            {
                return (null, null);
            }

            return (
                null,
                Lost(
                    failed,
                    timeoutReason: "the feed stopped responding",
                    errorPrefix: "the feed's connection failed: "
                )
            );
        }
    }

    /// <inheritdoc/>
    public void Dispose() => _response.Dispose();

    internal static Attempt.Lost Lost(Exception failed, string timeoutReason, string errorPrefix) =>
        new(failed is OperationCanceledException ? timeoutReason : errorPrefix + AttemptSender.Reason(failed), failed);

    /// <summary>Removes the next line from the buffer; null if it is not complete yet.</summary>
    private byte[]? TakeLine()
    {
        var end = _buffer.AsSpan(_searched, _length - _searched).IndexOf((byte)'\n');
        if (end < 0)
        {
            _searched = _length;
            return null;
        }

        var line = _buffer[_begin..(_searched + end)];
        _begin = _searched = _searched + end + 1;
        return line;
    }

    private void EnsureBufferSpace()
    {
        if (_begin > 0)
        {
            _buffer.AsSpan(_begin, _length - _begin).CopyTo(_buffer);
            _length = _length - _begin;
            _searched = _searched - _begin;
            _begin = 0;
        }

        if (_length == _buffer.Length)
        {
            Array.Resize(ref _buffer, (int)Math.Min(Array.MaxLength, 2L * _buffer.Length));
        }
    }
}
