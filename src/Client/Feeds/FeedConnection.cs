using System.Net;
using System.Net.Sockets;
using System.Text.Json;

namespace RaftCluster.Client;

internal sealed class FeedConnection : IDisposable
{
    /// <summary>
    /// A node sends a line at least every 10 s, so a connection that is idle for much longer is dead.
    /// </summary>
    private static readonly AttemptLimits _limits = new(
        Idle: TimeSpan.FromSeconds(30),
        Total: Timeouts.Endless,
        AbandonsSilentNode: true
    );

    /// <summary>By default a node sends a line every 5 s. Reopening a feed too early loses nothing.</summary>
    private static readonly AttemptLimits _lineLimits = _limits with { IdleAtBalancer = TimeSpan.FromSeconds(6) };

    private readonly HttpResponseMessage _response;
    private readonly Stream _body;
    private readonly NodeMonitor _monitor;
    private readonly Uri _endpoint;
    private byte[] _buffer = new byte[16 << 10];

    // Offsets in the buffer: where the next line starts, up to where it has no line break, and where the data ends.
    private int _begin;
    private int _searched;
    private int _length;

    private FeedConnection(HttpResponseMessage response, Stream body, NodeMonitor monitor, Uri endpoint)
    {
        _response = response;
        _body = body;
        _monitor = monitor;
        _endpoint = endpoint;
    }

    /// <summary>The session token that identifies the feed's history; null if the node sent none.</summary>
    internal string? Session => _response.Headers.TryGetValues("Raft-Session", out var values) ? values.First() : null;

    internal bool IsTableAbsent => _response.Headers.Contains("Raft-Table-Absent");

    /// <summary>Opens the feed at a node.</summary>
    /// <param name="dispatcher">Carries the request.</param>
    /// <param name="endpoint">The node.</param>
    /// <param name="target">The path and query.</param>
    /// <param name="session">A token of the history being followed. A node with another history rejects it.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <returns>The feed, or the failed attempt.</returns>
    internal static async Task<(FeedConnection? Feed, Attempt? Failed)> OpenAsync(
        Dispatcher dispatcher,
        Uri endpoint,
        string target,
        string? session,
        CancellationToken cancellation
    )
    {
        var (proof, unproven) = await dispatcher.Sender.CheckAsync(endpoint, _limits.Idle, cancellation);
        if (unproven is not null)
        {
            return (null, unproven);
        }

        // A cluster that has taken a learned address over since its check rejects either token.
        var (feed, failed) = await RequestAsync(dispatcher, endpoint, target, session ?? proof, cancellation);
        if (failed is not null && dispatcher.Connection.Addresses.FindLearned(endpoint) is { } learned)
        {
            failed = learned.Judge(failed, AttemptSender.IssuedSession(session, failed), hasSentProof: session is null);
        }

        return (feed, failed);
    }

    private static async Task<(FeedConnection? Feed, Attempt? Failed)> RequestAsync(
        Dispatcher dispatcher,
        Uri endpoint,
        string target,
        string? session,
        CancellationToken cancellation
    )
    {
        using var timer = new AttemptTimer(dispatcher.Monitor, endpoint, _limits, cancellation);
        HttpResponseMessage? response = null;
        var copies = 0;
        try
        {
            response = await (
                dispatcher.Monitor.HasAlternative(endpoint)
                    ? SendAsync(timer.Token)
                    : HedgedRead.SendAsync(
                        SendAsync,
                        Timeouts.Of(dispatcher.Options.SilenceTimeout),
                        dispatcher.Time,
                        mayCopy: () => dispatcher.Monitor.IsBalancer(endpoint),
                        timer.Token
                    )
            );
            if (response.StatusCode != HttpStatusCode.OK)
            {
                return (null, await ResponseReader.ReadAsync(response, dispatcher.Time, timer, max: null, timer.Token));
            }

            var body = await response.Content.ReadAsStreamAsync(timer.Token);
            var feed = new FeedConnection(response, body, dispatcher.Monitor, endpoint);

            // The feed owns the response now, so the finally block must not dispose it.
            response = null;
            return (feed, null);
        }
        catch (Exception failed)
            when (failed is HttpRequestException or SocketException or IOException or OperationCanceledException)
        {
            cancellation.ThrowIfCancellationRequested();
            return (null, Lost(failed, timeoutReason: timer.Reason, errorPrefix: ""));
        }
        finally
        {
            response?.Dispose();
        }

        async Task<HttpResponseMessage> SendAsync(CancellationToken end)
        {
            using var request = Requests.Message(dispatcher.Options, HttpMethod.Get, endpoint, target);
            request.Headers.Put("Accept", "application/x-ndjson; session=true");
            if (session is not null)
            {
                request.Headers.Put("Raft-Session", session);
            }

            // The node may not be the one that has served the session so far.
            if (dispatcher.Options.ReadFrom is not null)
            {
                request.Headers.Put("Raft-Consistency", WireNames.Of(Consistency.Session));
            }

            var http = copies++ == 0 ? dispatcher.Http : dispatcher.Connection.Transport.Unpooled;
            return await http.SendAsync(request, end);
        }
    }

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
            return lastTimer is { WasIdleAtBalancer: true }
                ? (null, null)
                : (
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

    private static Attempt.Lost Lost(Exception failed, string timeoutReason, string errorPrefix) =>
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
