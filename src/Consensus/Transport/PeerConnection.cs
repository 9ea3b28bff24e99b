using System.Buffers.Binary;
using System.Diagnostics;
using System.Net.Sockets;
using System.Text;
using RaftCluster.Node.Consensus.Telemetry;

namespace RaftCluster.Node.Consensus.Transport;

/// <summary>
/// The client side of one channel to one node: it connects when needed, sends a request, and awaits the response. Any
/// failure closes the connection, so that a late response is never mistaken for another request's. A connection attempt
/// has its own timeout and outlives the request that started it, because between distant or busy nodes it takes longer
/// than a request may.
/// </summary>
/// <param name="to">The other node.</param>
/// <param name="host">Its addresses. After a failure, the next attempt starts with another one.</param>
/// <param name="channel">What the connection is for.</param>
/// <param name="identity">What this node says in a handshake, and the callbacks for what the other node says.</param>
/// <param name="clocks">Measures the timeouts, and receives samples of the other node's clock.</param>
/// <param name="onWelcome">Called with the other node's welcome, for each new connection.</param>
/// <param name="protection">What protects the connection; null for clear text.</param>
/// <param name="reconnectDelay">How long to wait after a failed attempt to connect before the next one.</param>
/// <param name="stepLimit">How long each round trip of an attempt to connect may take.</param>
/// <param name="logger">Where it logs.</param>
/// <remarks>
/// A node's lineage is the times of its history's first and last write. It tells apart two histories with the same
/// cluster id, as after a majority has restarted with empty folders.
/// </remarks>
internal sealed partial class PeerConnection(
    Member to,
    PeerHost host,
    PeerChannel channel,
    PeerIdentity identity,
    PeerClocks clocks,
    Action<Frame.WelcomeBody> onWelcome,
    IPeerProtection? protection,
    TimeSpan reconnectDelay,
    TimeSpan stepLimit,
    ILogger logger
) : IDisposable
{
    /// <summary>
    /// The timeout for securing a connection. That needs CPU time, and so takes seconds on an overloaded machine.
    /// </summary>
    private static readonly TimeSpan _handshakeLimit = TimeSpan.FromSeconds(10);

    // Allows one request at a time.
    private readonly SemaphoreSlim _callLock = new(1, 1);
    private readonly CancellationTokenSource _closing = new();

    // Guards the latest attempt to connect, which all callers share.
    private readonly Lock _connectLock = new();
    private Task _connectAttempt = Task.CompletedTask;

    // The buffer for responses, which each call reuses.
    private byte[] _replyBuffer = new byte[256];
    private PeerSocket? _socket;

    // The timestamp at which the last attempt to connect failed; 0 if it did not.
    private long _failedAt;

    // The rejection that was logged last, so that retries don't log it again.
    private string? _lastRejection;

    /// <summary>Sends a frame and awaits the response.</summary>
    /// <param name="frame">The whole frame.</param>
    /// <param name="expected">The kind of the response.</param>
    /// <param name="read">Reads the response's body.</param>
    /// <param name="limit">The time limit: of the channel's requests, or the caller's own.</param>
    /// <param name="token">Cancels the call.</param>
    /// <exception cref="PeerUnavailableException">No response.</exception>
    /// <exception cref="OperationCanceledException">The caller cancelled the call.</exception>
    public async ValueTask<TReply> CallAsync<TReply>(
        ReadOnlyMemory<byte> frame,
        FrameKind expected,
        Func<ReadOnlyMemory<byte>, TReply> read,
        TimeSpan limit,
        CancellationToken token
    )
    {
        await _callLock.WaitAsync(token).ConfigureAwait(false);
        try
        {
            using var expiry = new TimeLimit(limit, clocks.Local, token);
            var sent = false;
            try
            {
                CloseIfStale();
                // Dispose may clear the field at any time, so work with a local copy. A request on a disposed socket
                // fails.
                var socket = Volatile.Read(ref _socket);
                while (socket is null)
                {
                    await EnsureConnectingAsync().WaitAsync(expiry.Token).ConfigureAwait(false);

                    // The time for connecting does not count against the request.
                    expiry.CancelAfter(limit);
                    expiry.Token.ThrowIfCancellationRequested();
                    socket = Volatile.Read(ref _socket);
                }

                ThrowIfWouldOverwrite(socket.Lineage);
                sent = true;
                await socket.SendAsync(frame, expiry.Token).ConfigureAwait(false);
                PeerTraffic.Sent.Add(frame.Length);
                var (kind, body) = await ReceiveAsync(socket, expiry.Token).ConfigureAwait(false);
                PeerTraffic.Received.Add(Frame.HeadLength + body.Length);
                // A frame of another kind carries an error message.
                return kind == expected
                    ? read(body)
                    : throw new PeerUnavailableException(
                        $"{to.Id} could not respond: {Encoding.UTF8.GetString(body.Span)}"
                    );
            }
            catch (Exception lost)
            {
                // The response may still arrive, and the next request would take it for its own.
                if (sent)
                {
                    Close();
                }

                var isCancelledByCaller = lost is OperationCanceledException && token.IsCancellationRequested;
                if (isCancelledByCaller)
                {
                    throw;
                }

                // IsSent tells the caller whether the request may have been carried out.
                if (IsTimeoutOrBrokenConnection(lost))
                {
                    var unavailable = lost as PeerUnavailableException ?? NoResponse(lost, limit);
                    unavailable.IsSent = sent;
                    throw unavailable;
                }

                throw;
            }
        }
        finally
        {
            _callLock.Release();
        }
    }

    /// <summary>
    /// Connects in advance, if there is no connection. It returns true at once while a call is running, because that
    /// call has connected or is connecting.
    /// </summary>
    /// <returns>False if the attempt to connect has failed.</returns>
    /// <exception cref="OperationCanceledException">The caller cancelled the call.</exception>
    public async ValueTask<bool> PrepareAsync(CancellationToken token)
    {
        if (!await _callLock.WaitAsync(0, token).ConfigureAwait(false))
        {
            return true;
        }

        try
        {
            CloseIfStale();
        }
        finally
        {
            _callLock.Release();
        }

        var attempt = EnsureConnectingAsync();
        await attempt.WaitAsync(token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        token.ThrowIfCancellationRequested();
        return attempt.IsCompletedSuccessfully;
    }

    public void Dispose()
    {
        _closing.Cancel();
        Close();
    }

    private static bool IsTimeoutOrBrokenConnection(Exception thrown) =>
        thrown
            is OperationCanceledException
                or SocketException
                or IOException
                or InvalidDataException
                or ObjectDisposedException;

    private PeerUnavailableException NoResponse(Exception lost, TimeSpan limit)
    {
        var reason = lost is OperationCanceledException ? $"not within {limit.TotalMilliseconds:0} ms" : lost.Message;
        return new PeerUnavailableException($"{to.Id} at {to.Peer} did not respond: {reason}", lost);
    }

    /// <summary>The running connection attempt, or a new one if there is no connection.</summary>
    private Task EnsureConnectingAsync()
    {
        lock (_connectLock)
        {
            if (_connectAttempt.IsCompleted)
            {
                _ = _connectAttempt.Exception; // Observe the exception: the attempt may have had no waiter.
                _connectAttempt = Volatile.Read(ref _socket) is null ? ConnectAfterDelayAsync() : Task.CompletedTask;
            }

            return _connectAttempt;
        }
    }

    /// <summary>
    /// Connects, but not sooner than <c>reconnectDelay</c> after a failed attempt. Without that pause, a busy leader
    /// would try to connect to a node that is down thousands of times a second, which costs more than its writes do.
    /// </summary>
    private async Task ConnectAfterDelayAsync()
    {
        var left = _failedAt == 0 ? TimeSpan.Zero : reconnectDelay - Stopwatch.GetElapsedTime(_failedAt);
        if (left > TimeSpan.Zero)
        {
            await Task.Delay(left, _closing.Token).ConfigureAwait(false);
        }

        try
        {
            Interlocked.Exchange(ref _socket, await ConnectAsync().ConfigureAwait(false));
            _failedAt = 0;
        }
        catch
        {
            _failedAt = Stopwatch.GetTimestamp();
            throw;
        }

        // Dispose may have run while this was connecting, and has then missed the new socket.
        if (_closing.IsCancellationRequested)
        {
            Close();
        }
    }

    // Opens the socket, secures it, and performs the handshake: this node sends a hello, and gets a welcome or a
    // rejection.
    private async ValueTask<PeerSocket> ConnectAsync()
    {
        ObjectDisposedException.ThrowIf(_closing.IsCancellationRequested, this);

        // Use a short timeout, because the system retransmits a lost first packet only after growing pauses.
        using var expiry = new TimeLimit(stepLimit, clocks.Local, _closing.Token);
        var token = expiry.Token;
        PeerSocket? connecting = null;
        try
        {
            connecting = await PeerSocket.ConnectAsync(host, token).ConfigureAwait(false);
            // The hello gets the time of two round trips. TLS, where it is used, adds its own limit.
            expiry.CancelAfter(stepLimit * 2);
            if (protection?.Covers(to) == true)
            {
                expiry.CancelAfter((stepLimit * 2) + _handshakeLimit);
                await connecting.ProtectAsync(to, protection, token).ConfigureAwait(false);
            }

            var hello = CreateHello();
            var sentAt = clocks.Timestamp;
            await connecting.SendAsync(Frame.Hello(hello), token).ConfigureAwait(false);
            var (kind, body) = await ReceiveAsync(connecting, token).ConfigureAwait(false);
            if (kind != FrameKind.Welcome)
            {
                throw ReportRejection(kind, body.Span);
            }

            AcceptWelcome(connecting, body.Span, sentAt);
            return connecting;
        }
        catch
        {
            connecting?.Dispose();
            host.RecordFailure();
            throw;
        }
    }

    private Frame.HelloBody CreateHello() =>
        new(
            identity.Protocols,
            identity.ClusterId,
            channel,
            clocks.WallClockMs,
            identity.NodeId,
            to.Id,
            // The index of the newest configuration that this node knows.
            identity.Configuration(),
            identity.StateVersion,
            identity.Lineage(),
            // The testimony: how far this node has seen the other's log reach, by which that detects a rollback.
            identity.TestimonyFor(to.Id)
        );

    /// <summary>
    /// Passes on what the handshake has shown: a working address, the other node's wall clock and cluster time, and its
    /// testimony about this node's log. <paramref name="helloSentAt"/> is the timestamp of the hello.
    /// </summary>
    private void AcceptWelcome(PeerSocket socket, ReadOnlySpan<byte> body, long helloSentAt)
    {
        _lastRejection = null;
        var welcome = Frame.ReadWelcome(body);
        socket.Lineage = welcome.Lineage;
        host.RecordSuccess(socket.Remote);
        clocks.Observe(to.Id, welcome.Clock, helloSentAt, welcome.Time);
        identity.OnTestimony?.Invoke(to.Id, welcome.Lineage, welcome.Testimony);
        onWelcome(welcome);
    }

    /// <summary>Logs a rejected hello, reports a removal of this node, and returns the exception to throw.</summary>
    private PeerUnavailableException ReportRejection(FrameKind kind, ReadOnlySpan<byte> body)
    {
        // If this node was removed, removedBy is the index of the configuration that did it; otherwise 0.
        var (removedBy, rejection) =
            kind == FrameKind.Removed ? Frame.ReadRemoved(body) : (0, Encoding.UTF8.GetString(body));

        // Log each reason once, unless it is transient: the other node is starting or stopping.
        if (rejection != _lastRejection && !HelloRejection.IsTransient(rejection))
        {
            Log.Refused(logger, to.Id, to.Peer.ToString(), rejection);
            _lastRejection = rejection;
        }

        if (removedBy > 0)
        {
            identity.Removed(removedBy, rejection);
        }

        return new PeerUnavailableException($"{to.Id} at {to.Peer} rejected this node: {rejection}");
    }

    /// <summary>Reads one frame. Its body is a slice of the reply buffer, and is valid until the next call.</summary>
    private async ValueTask<(FrameKind Kind, ReadOnlyMemory<byte> Body)> ReceiveAsync(
        PeerSocket from,
        CancellationToken token
    )
    {
        // Responses are small, so one read usually gets all of it.
        var received = 0;
        while (received < Frame.HeadLength)
        {
            received += await ReceiveSomeAsync(from, _replyBuffer.AsMemory(received), token).ConfigureAwait(false);
        }

        // The length in the head includes the byte of the kind, which follows it.
        var length = BinaryPrimitives.ReadInt32LittleEndian(_replyBuffer) - 1;
        if (length < 0 || length > Frame.MaximumLength)
        {
            throw new InvalidDataException($"a frame of {length} bytes, of at most {Frame.MaximumLength}");
        }

        var frameLength = Frame.HeadLength + length;
        if (frameLength > _replyBuffer.Length)
        {
            Array.Resize(ref _replyBuffer, frameLength);
        }

        while (received < frameLength)
        {
            received += await ReceiveSomeAsync(from, _replyBuffer.AsMemory(received), token).ConfigureAwait(false);
        }

        return received == frameLength
            ? ((FrameKind)_replyBuffer[4], _replyBuffer.AsMemory(Frame.HeadLength, length))
            : throw new InvalidDataException("more than one response to one request");
    }

    private static async ValueTask<int> ReceiveSomeAsync(PeerSocket from, Memory<byte> into, CancellationToken token)
    {
        var count = await from.ReceiveAsync(into, token).ConfigureAwait(false);
        return count > 0 ? count : throw new IOException("the connection was closed");
    }

    /// <summary>
    /// Closes a connection that the other node has closed, as when it has restarted since the last request. For votes
    /// that request may be long ago, and using the dead socket would cost an election.
    /// </summary>
    private void CloseIfStale()
    {
        try
        {
            // This node's first write may have come since the handshake, and shown that the two histories (lineages)
            // differ. The next hello reports that, and is rejected.
            if (_socket is { } socket && (socket.IsClosedByPeer || socket.Lineage.Contradicts(identity.Lineage())))
            {
                Close();
            }
        }
        catch (ObjectDisposedException)
        {
            // The link is being closed.
        }
    }

    /// <summary>
    /// Keeps a leader from sending entries or snapshots to a node whose committed writes it lacks. Such a leader is
    /// deposed, or leads another history. Indexes and terms repeat across histories, so the other node could not detect
    /// that from the entries.
    /// </summary>
    private void ThrowIfWouldOverwrite(Lineage other)
    {
        if (channel is not (PeerChannel.Entries or PeerChannel.Snapshots) || !identity.LacksWritesOf(other))
        {
            return;
        }

        var reason = ExclusionMessages.LeaderLacksWrites(identity.NodeId, to.Id);
        if (reason != _lastRejection)
        {
            Log.Refused(logger, to.Id, to.Peer.ToString(), reason);
            _lastRejection = reason;
        }

        throw new PeerUnavailableException(reason);
    }

    private void Close() => Interlocked.Exchange(ref _socket, null)?.Dispose();

    private static partial class Log
    {
        [LoggerMessage(1101, LogLevel.Warning, "{Peer} at {Address} rejects this node: {Reason}")]
        public static partial void Refused(ILogger logger, string peer, string address, string reason);
    }
}
