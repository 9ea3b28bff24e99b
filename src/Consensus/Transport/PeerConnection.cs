using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Transport;

/// <summary>
/// The client side of one channel to one node: it connects when needed, and makes calls (<see cref="CallPipeline"/>).
/// A call fails after a silence, however long it takes while bytes flow. A connection attempt has its own timeout and
/// outlives the request that started it, because between distant or busy nodes it takes longer than a request may.
/// </summary>
/// <param name="host">Its addresses. After a failure, the next attempt starts with another one.</param>
/// <param name="identity">What this node says in a handshake, and the callbacks for what the other node says.</param>
/// <param name="clocks">Measures the timeouts, and receives samples of the other node's clock.</param>
/// <param name="protection">What protects the connection; null for clear text.</param>
/// <param name="reconnectDelay">How long to wait after a failed attempt to connect before the next one.</param>
/// <param name="connectLimit">Limits the attempts to connect. All channels to a node share it.</param>
/// <remarks>
/// A node's history span is the times of its history's first and last write. It tells apart two histories with the same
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
    ConnectLimit connectLimit,
    ILogger logger
) : IDisposable
{
    /// <summary>
    /// The timeout for securing a connection. That needs CPU time, and so takes seconds on an overloaded machine.
    /// </summary>
    private static readonly TimeSpan _handshakeLimit = TimeSpan.FromSeconds(10);

    private readonly RoundTripFloor _roundTrip = new();
    private readonly CancellationTokenSource _closing = new();

    // Guards the latest attempt to connect, which all callers share.
    private readonly Lock _connectLock = new();
    private Task _connectAttempt = Task.CompletedTask;

    private CallPipeline? _pipeline;

    // The timestamp at which the last attempt to connect failed; 0 if it did not.
    private long _failedAt;

    // The members that the connection's hello has reported, and the timestamp of the last call.
    private MembersReport? _reported;
    private long _calledAt;

    // The rejection that was logged last, so that retries don't log it again.
    private string? _lastRejection;

    /// <summary>The duration of the quickest recent call; zero before the first.</summary>
    public TimeSpan RoundTrip => _roundTrip.Value;

    public bool IsOpen =>
        Volatile.Read(ref _pipeline) is { } pipeline && pipeline.Welcome.Process == host.Process && !pipeline.IsClosed;

    /// <summary>
    /// Sends a frame and awaits the response. While the connection lasts, frames are sent in the order of the calls.
    /// </summary>
    /// <param name="limit">How long the other node may be silent.</param>
    /// <param name="token">Cancels the call. That closes the connection, and so fails the other calls.</param>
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
        token.ThrowIfCancellationRequested();
        var sent = false;
        try
        {
            var pipeline = DropIfStale();
            while (pipeline is null)
            {
                using var expiry = new TimeLimit(limit, clocks.Local, token);
                await EnsureConnectingAsync().WaitAsync(expiry.Token);
                pipeline = Volatile.Read(ref _pipeline);
            }

            ThrowIfWouldOverwrite(pipeline.Welcome.HistorySpan);
            sent = true;
            var startedAt = _calledAt = Stopwatch.GetTimestamp();
            var reply = await pipeline.CallAsync(frame, expected, read, limit, token);
            _roundTrip.Add(startedAt, Stopwatch.GetTimestamp());
            return reply;
        }
        catch (Exception lost) when (IsTimeoutOrBrokenConnection(lost))
        {
            if (lost is OperationCanceledException && token.IsCancellationRequested)
            {
                throw;
            }

            // IsSent tells the caller whether the request may have been carried out.
            var unavailable = lost as PeerUnavailableException ?? NoResponse(lost, limit);
            unavailable.IsSent = sent;
            throw unavailable;
        }
    }

    /// <summary>Connects in advance, if there is no connection.</summary>
    /// <returns>False if the attempt to connect has failed.</returns>
    /// <exception cref="OperationCanceledException">The caller cancelled the call.</exception>
    public async ValueTask<bool> PrepareAsync(CancellationToken token)
    {
        DropIfStale();
        var attempt = EnsureConnectingAsync();
        await attempt.WaitAsync(token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        token.ThrowIfCancellationRequested();
        return attempt.IsCompletedSuccessfully;
    }

    /// <inheritdoc cref="IPeerLink.IdentifyAsync"/>
    public async Task<ProcessStamp?> IdentifyAsync()
    {
        var known = host.Process;
        try
        {
            using var pipeline = await ConnectAsync(PeerChannel.Identity, connectLimit.Value);
            return pipeline.Welcome.Process;
        }
        catch (Exception lost) when (IsTimeoutOrBrokenConnection(lost))
        {
            // The process is gone, unless another channel has reached one meanwhile.
            if (ReferenceEquals(host.Process, known))
            {
                host.Process = null;
            }

            return null;
        }
    }

    /// <summary>Performs only a handshake, on a new connection; null if it fails.</summary>
    public async Task<Frame.WelcomeBody?> GreetAsync(PeerChannel purpose)
    {
        try
        {
            using var pipeline = await ConnectAsync(purpose, connectLimit.Value);
            return pipeline.Welcome;
        }
        catch (Exception lost) when (IsTimeoutOrBrokenConnection(lost))
        {
            return null;
        }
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
        if (lost is UnexpectedFrameException)
        {
            return new PeerUnavailableException($"{to.Id} could not respond: {lost.Message}");
        }

        var reason =
            lost is OperationCanceledException ? $"timed out after {limit.TotalMilliseconds:0} ms" : lost.Message;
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
                _connectAttempt = Volatile.Read(ref _pipeline) is null ? ConnectAfterDelayAsync() : Task.CompletedTask;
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
            await Task.Delay(left, _closing.Token);
        }

        try
        {
            Interlocked.Exchange(ref _pipeline, await ConnectAsync(channel, connectLimit.Value));
            _failedAt = 0;
        }
        catch (Exception failure)
        {
            _failedAt = Stopwatch.GetTimestamp();
            if (failure is OperationCanceledException)
            {
                BackgroundTasks.Forget("peer timing", OnFailure.Log, connectLimit.MeasureAsync(TimeHandshakeAsync));
            }

            throw;
        }

        // Dispose may have run while this was connecting, and has then missed the new socket.
        if (_closing.IsCancellationRequested)
        {
            Close();
        }
    }

    /// <summary>Connects patiently, on a channel of its own so that it supersedes no connection in use.</summary>
    private async Task TimeHandshakeAsync()
    {
        var (startedAt, allowed) = (Stopwatch.GetTimestamp(), connectLimit.Value);
        try
        {
            using var pipeline = await ConnectAsync(PeerChannel.Timing, ConnectLimit.Longest);
            if (Stopwatch.GetElapsedTime(startedAt) is var took && took > allowed)
            {
                Log.SlowHandshake(logger, to.Id, to.Peer.ToString(), (long)took.TotalMilliseconds);
            }
        }
        catch (Exception lost) when (IsTimeoutOrBrokenConnection(lost))
        {
            if (lost is OperationCanceledException && !_closing.IsCancellationRequested && _failedAt != 0)
            {
                Log.NoHandshake(
                    logger,
                    to.Id,
                    to.Peer.ToString(),
                    (long)Stopwatch.GetElapsedTime(startedAt).TotalSeconds
                );
            }
        }
    }

    // Opens the socket, secures it, and performs the handshake: this node sends a hello, and gets a welcome or a
    // rejection.
    private async ValueTask<CallPipeline> ConnectAsync(PeerChannel purpose, TimeSpan stepLimit)
    {
        ObjectDisposedException.ThrowIf(_closing.IsCancellationRequested, this);
        var startedAt = Stopwatch.GetTimestamp();

        // Use a short timeout, because the system retransmits a lost first packet only after growing pauses.
        using var expiry = new TimeLimit(stepLimit, clocks.Local, _closing.Token);
        var token = expiry.Token;
        IPeerSocket? connecting = null;
        EndPoint? remote = null;
        try
        {
            connecting =
                purpose == PeerChannel.Identity
                    ? await PeerSocket.ConnectToOwnAddressAsync(host, token)
                    : await PeerSocket.ConnectAsync(host, token);
            remote = connecting.Remote;

            // The hello gets the time of two round trips. TLS, where it is used, adds its own limit.
            expiry.CancelAfter(stepLimit * 2);
            if (protection?.Covers(to) == true)
            {
                expiry.CancelAfter((stepLimit * 2) + _handshakeLimit);
                await connecting.ProtectAsync(to, protection, token);
            }

            var pipeline = new CallPipeline(connecting, clocks.Local);
            var (hello, sentAt) = (CreateHello(purpose), clocks.Timestamp);
            pipeline.Welcome = await pipeline.CallAsync(
                Frame.Hello(hello),
                FrameKind.Welcome,
                static body => Frame.ReadWelcome(body.Span),
                Timeout.InfiniteTimeSpan,
                token
            );
            var took = Stopwatch.GetElapsedTime(startedAt);
            if (pipeline.Welcome.StateVersion is < EntryFormats.Floor and var version)
            {
                throw Reject("is rejected", ExclusionMessages.TooOld(to.Id, version));
            }

            if (purpose == channel && await CheckWelcomeAsync(pipeline.Welcome) is { } reason)
            {
                throw Reject("is rejected", reason);
            }

            host.RecordSuccess(remote);
            host.Process = pipeline.Welcome.Process;
            // A probe may reach a clone, or run before this node has started.
            if (purpose == channel)
            {
                _reported = hello.Members;
                AcceptWelcome(pipeline.Welcome, sentAt);
            }

            connectLimit.RecordHandshake(took);
            return pipeline;
        }
        catch (Exception failure)
        {
            connecting?.Dispose();
            if (purpose == PeerChannel.Identity)
            {
                throw;
            }

            host.RecordFailure(remote);
            if (failure is UnexpectedFrameException rejection)
            {
                throw await ReportRejectionAsync(rejection);
            }

            throw;
        }
    }

    private async ValueTask<string?> CheckWelcomeAsync(Frame.WelcomeBody welcome) =>
        identity.CheckOldCopy(to.Id, welcome.Process, welcome.Members)
        ?? (
            await identity.IsFork(welcome.Members)
                ? ExclusionMessages.Forked(identity.NodeId, to.Id)
                : identity.CheckExposure(to.Id, welcome.HistorySpan, welcome.Members)
        );

    private Frame.HelloBody CreateHello(PeerChannel purpose) =>
        new(
            identity.ClusterId,
            purpose,
            clocks.WallClockMs,
            identity.NodeId,
            to.Id,
            // The index of the newest configuration that this node knows.
            identity.Configuration(),
            identity.StateVersion,
            identity.HistorySpan(),
            // The log report: how far this node has seen the other's log reach, by which that detects a rollback.
            identity.LogReportFor(to.Id)
        )
        {
            Process = identity.Process(),
            Members = identity.Members(),
        };

    /// <summary>
    /// Passes on what the handshake has shown: the other node's wall clock and cluster time, and its
    /// log report about this node's log. <paramref name="helloSentAt"/> is the timestamp of the hello.
    /// </summary>
    private void AcceptWelcome(Frame.WelcomeBody welcome, long helloSentAt)
    {
        _lastRejection = null;
        clocks.Observe(to.Id, welcome.Clock, helloSentAt, welcome.Time);
        identity.OnLogReport?.Invoke(to.Id, welcome.HistorySpan, welcome.LogReport);
        onWelcome(welcome);
    }

    /// <summary>Logs a rejected hello, reports a removal of this node, and returns the exception to throw.</summary>
    private async Task<PeerUnavailableException> ReportRejectionAsync(UnexpectedFrameException frame)
    {
        // If this node was removed, removedBy is the index of the configuration that did it; otherwise 0.
        var (sender, removedBy, said) = Frame.ReadRejection(frame.Kind, frame.Body);
        var isFork = await identity.IsFork(sender);
        var rejection = isFork ? ExclusionMessages.Forked(identity.NodeId, to.Id) : said;

        // Log each reason once, unless it is transient: the other node is starting or stopping.
        if (rejection != _lastRejection && !HelloRejection.IsTransient(rejection))
        {
            Log.Refused(logger, to.Id, to.Peer.ToString(), "rejects this node", rejection);
            _lastRejection = rejection;
        }

        if (removedBy > 0 && !isFork)
        {
            identity.Removed(removedBy, rejection);
        }
        else if (removedBy == 0 && sender is not null)
        {
            await identity.OnDuplicate(sender, said);
        }

        return new PeerUnavailableException($"{to.Id} at {to.Peer} rejected this node: {rejection}");
    }

    /// <summary>
    /// Drops a connection that has failed or that the other node has closed, as when it has restarted since the last
    /// request. For votes that request may be long ago, and using the dead socket would cost an election.
    /// </summary>
    /// <returns>The connection, if it is usable.</returns>
    private CallPipeline? DropIfStale()
    {
        // This node's first write may have come since the handshake, and shown that the two histories differ. The next
        // hello reports that, and is rejected.
        var pipeline = Volatile.Read(ref _pipeline);
        if (
            pipeline is null
            || !(
                pipeline.IsClosed
                || pipeline.Welcome.Process != host.Process
                || pipeline.Welcome.HistorySpan.Contradicts(identity.HistorySpan())
                || IsHelloOutdated()
            )
        )
        {
            return pipeline;
        }

        Interlocked.CompareExchange(ref _pipeline, null, pipeline);
        pipeline.Dispose();
        return null;
    }

    // An idle connection survives a partition, in which this node may have followed a copy of the cluster.
    private bool IsHelloOutdated() =>
        channel is PeerChannel.Votes or PeerChannel.Entries or PeerChannel.Heartbeats
        && Stopwatch.GetElapsedTime(_calledAt) > connectLimit.Value
        && _reported is { } reported
        && identity.Configuration() != reported.Index
        && identity.Members()?.Displaces(reported) == true;

    /// <summary>
    /// Keeps a leader from sending entries or snapshots to a node whose committed writes it lacks. Such a leader is
    /// deposed, or leads another history. Indexes and terms repeat across histories, so the other node could not detect
    /// that from the entries.
    /// </summary>
    private void ThrowIfWouldOverwrite(HistorySpan other)
    {
        var isFromLeader = channel is PeerChannel.Entries or PeerChannel.Heartbeats or PeerChannel.Snapshots;
        if (isFromLeader && identity.LacksWritesOf(other))
        {
            throw Reject("gets no entries from this node", ExclusionMessages.LeaderLacksWrites(identity.NodeId, to.Id));
        }
    }

    private PeerUnavailableException Reject(string result, string reason)
    {
        if (reason != _lastRejection)
        {
            Log.Refused(logger, to.Id, to.Peer.ToString(), result, reason);
            _lastRejection = reason;
        }

        return new PeerUnavailableException(reason);
    }

    private void Close() => Interlocked.Exchange(ref _pipeline, null)?.Dispose();

    private static partial class Log
    {
        [LoggerMessage(1101, LogLevel.Warning, "{Peer} at {Address} {Refusal}: {Reason}")]
        public static partial void Refused(ILogger logger, string peer, string address, string refusal, string reason);

        [LoggerMessage(
            1107,
            LogLevel.Warning,
            "a new connection to {Peer} at {Address} took {Time} ms: that node, or a proxy on the way, is slow"
        )]
        public static partial void SlowHandshake(ILogger logger, string peer, string address, long time);

        [LoggerMessage(1108, LogLevel.Warning, "a new connection to {Peer} at {Address} got no response in {Time} s")]
        public static partial void NoHandshake(ILogger logger, string peer, string address, long time);
    }
}
