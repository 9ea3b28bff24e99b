using System.Buffers;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Transport;

/// <summary>
/// The client side of the link to one other node. Each kind of call has its own connection (channel), so that a slow
/// call, such as a snapshot, does not delay the others.
/// </summary>
internal sealed class PeerLink : IPeerLink
{
    /// <summary>The minimum timeout for connecting, however short the election timeout is.</summary>
    private static readonly TimeSpan _minConnectTimeout = TimeSpan.FromSeconds(1);

    private static readonly PeerChannel[] _replicaChannels =
    [
        PeerChannel.CopyWrites,
        PeerChannel.CopyReads,
        PeerChannel.CopyComparisons,
    ];

    private readonly PeerConnection _entries;
    private readonly PeerConnection _heartbeats;
    private readonly PeerConnection _votes;

    // _queries requests read indexes from a leader, and _orders carries a leader's orders to take over or feed.
    private readonly PeerConnection _queries;
    private readonly PeerConnection _snapshots;
    private readonly PeerConnection _orders;
    private readonly PeerConnection _proposals;
    private readonly PeerConnection _disks;
    private readonly PeerConnection[] _replicaConnections;
    private readonly PeerHost _host;
    private readonly TimeSpan _callTimeout;
    private readonly ConnectLimit _connectLimit;

    // Compares the clock readings in replies with this machine's clock, to detect skew.
    private readonly PeerClocks _clocks;
    private readonly string _to;
    private readonly Func<long> _confirmingTerm;

    // What the other node reported in its last handshake; 0 before the first.
    private volatile int _stateVersion;

    public PeerLink(Member to, PeerIdentity identity, ConsensusOptions options, PeerClocks clocks, ILogger logger)
    {
        _to = to.Id;
        _clocks = clocks;
        _confirmingTerm = identity.ConfirmingTerm;
        // Route returns the member's peer address, or that of a proxy in between.
        to = to with
        {
            Peer = options.Route(to),
        };
        var edited = options.EditedMembers.FirstOrDefault(member => member.Id == to.Id)?.Peer;
        var host = _host = new PeerHost(to.Peer, options.Resolve, TimeProvider.System)
        {
            Alternative =
                edited is { } other && other != to.Peer
                    ? new PeerHost(other, options.Resolve, TimeProvider.System)
                    : null,
            MayUseAlternative = identity.MayDialEdits,
            Simulated = options.SimulatedNetwork is { } connect ? token => connect(to.Peer, token) : null,
        };

        _callTimeout = options.ElectionTimeout * 2;
        var connectLimit = _connectLimit = new ConnectLimit(
            _callTimeout > _minConnectTimeout ? _callTimeout : _minConnectTimeout
        );
        // Only the appends, which a leader sends continually, wait before they reconnect after a failure.
        _entries = CreateConnection(PeerChannel.Entries, options.HeartbeatInterval);
        _heartbeats = CreateConnection(PeerChannel.Heartbeats, options.HeartbeatInterval);
        _votes = CreateConnection(PeerChannel.Votes, TimeSpan.Zero);
        _queries = CreateConnection(PeerChannel.Questions, TimeSpan.Zero);
        _snapshots = CreateConnection(PeerChannel.Snapshots, TimeSpan.Zero);
        _orders = CreateConnection(PeerChannel.Orders, TimeSpan.Zero);
        _proposals = CreateConnection(PeerChannel.Proposals, TimeSpan.Zero);
        _disks = CreateConnection(PeerChannel.Disks, TimeSpan.Zero);
        _replicaConnections = [.. _replicaChannels.Select(channel => CreateConnection(channel, TimeSpan.Zero))];

        PeerConnection CreateConnection(PeerChannel channel, TimeSpan reconnectDelay) =>
            new(
                to,
                host,
                channel,
                identity,
                clocks,
                OnWelcome,
                options.Protection,
                reconnectDelay,
                connectLimit,
                logger
            );
    }

    public int StateVersion => _stateVersion;

    public ProcessStamp? Process => _host.Process;

    public bool ReachesProcess => _votes.IsOpen || _entries.IsOpen || _queries.IsOpen;

    public Task<ProcessStamp?> IdentifyAsync() => _queries.IdentifyAsync();

    public async Task<MembersReport?> GetMembersAsync() => (await _queries.GreetAsync(PeerChannel.Identity))?.Members;

    public async Task<LogMark> IntroduceAsync() =>
        (await _queries.GreetAsync(PeerChannel.Timing))?.LogReport.Seen ?? default;

    public TimeSpan RoundTripOf(PeerChannel channel) =>
        channel switch
        {
            PeerChannel.Entries => _entries.RoundTrip,
            PeerChannel.Questions => _queries.RoundTrip,
            PeerChannel.Proposals => _proposals.RoundTrip,
            PeerChannel.Disks => _disks.RoundTrip,
            _ => ReplicaConnection(channel).RoundTrip,
        };

    public ValueTask<AppendReply> AppendAsync(AppendRequest request, CancellationToken token) =>
        AppendAsync(_entries, request, token);

    public ValueTask<AppendReply> BypassAsync(AppendRequest heartbeat, CancellationToken token) =>
        AppendAsync(_heartbeats, heartbeat, token);

    private async ValueTask<AppendReply> AppendAsync(
        PeerConnection connection,
        AppendRequest request,
        CancellationToken token
    )
    {
        var length = Frame.AppendLength(request);
        var frame = ArrayPool<byte>.Shared.Rent(length);
        try
        {
            Frame.WriteAppend(frame.AsSpan(0, length), request);
            var requestedAt = _clocks.Timestamp;
            var reply = await connection.CallAsync(
                frame.AsMemory(0, length),
                FrameKind.AppendReply,
                Frame.ReadAppendReply,
                _callTimeout,
                token
            );
            _clocks.Observe(_to, reply.Clock, requestedAt);
            return reply;
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(frame);
        }
    }

    /// <summary>Opens the connections before their first use.</summary>
    public async ValueTask PrepareAsync(CancellationToken token)
    {
        // Connect one after the other, the most urgent first, because many handshakes at once would all be slow.
        PeerConnection[] connections = [_votes, _entries, _queries, _orders, _proposals, _disks];
        if (_connectLimit.IsRaised)
        {
            // Each handshake takes seconds anyway, and a leader without the second connection would soon be deposed.
            await Task.WhenAll(connections.Select(each => each.PrepareAsync(token).AsTask()));
        }

        foreach (var connection in connections)
        {
            // Stop as soon as the node is unreachable.
            if (!await connection.PrepareAsync(token))
            {
                return;
            }
        }

        // This connection is for heartbeats that bypass large entries. Only a distant node needs it in advance; to a
        // near one it opens quickly enough at its first use.
        if (Pacing.IsLong(_entries.RoundTrip))
        {
            await _heartbeats.PrepareAsync(token);
        }
    }

    public ValueTask<VoteReply> VoteAsync(VoteRequest request, CancellationToken token) =>
        _votes.CallAsync(Frame.Vote(request), FrameKind.VoteReply, ReadVoteReply, _callTimeout, token);

    /// <summary>
    /// Requests a read index from the leader. Returns null if the other node does not lead, or can't confirm that now.
    /// </summary>
    public ValueTask<ReadIndexReply?> ConfirmAsync(CancellationToken token) =>
        AskIndexAsync(Frame.Numbers(FrameKind.Confirm, _confirmingTerm()), token);

    public ValueTask<ReadIndexReply?> RelayConfirmAsync(CancellationToken token) =>
        AskIndexAsync(Frame.Numbers(FrameKind.RelayConfirm), token);

    public ValueTask<string[]> FeedAsync(FeedOrder order, CancellationToken token) =>
        _orders.CallAsync(order.ToFrame(), FrameKind.FeedReply, FeedOrder.ReadNames, _callTimeout, token);

    private async ValueTask<ReadIndexReply?> AskIndexAsync(byte[] frame, CancellationToken token)
    {
        var requestedAt = _clocks.Timestamp;
        var (readIndex, clock, time) = await _queries.CallAsync(
            frame,
            FrameKind.ConfirmReply,
            ReadConfirmReply,
            _callTimeout,
            token
        );
        _clocks.Observe(_to, clock, requestedAt, time);
        return readIndex;
    }

    public ValueTask<DiskReply> CompareDiskAsync(DiskQuery query, CancellationToken token) =>
        _disks.CallAsync(query.ToFrame(), FrameKind.CompareDiskReply, DiskReply.Read, _callTimeout, token);

    public ValueTask<SnapshotReply> SendSnapshotAsync(
        ReadOnlyMemory<byte> frame,
        TimeSpan limit,
        CancellationToken token
    ) => _snapshots.CallAsync(frame, FrameKind.SnapshotReply, Frame.ReadSnapshotReply, limit, token);

    /// <summary>
    /// Orders the other node to campaign at once, to transfer leadership. Returns its reason to decline, or null if it
    /// campaigns.
    /// </summary>
    public ValueTask<string?> TakeOverAsync(long term, CancellationToken token) =>
        _orders.CallAsync(
            Frame.Numbers(FrameKind.TakeOver, term),
            FrameKind.TakeOverReply,
            ReadTakeOverReply,
            // One election timeout, because the leader's writes are paused meanwhile.
            _callTimeout / 2,
            token
        );

    /// <summary>
    /// Forwards batches of transactions to the leader, and returns the results of each. They are null for a batch whose
    /// complete request must be forwarded instead.
    /// </summary>
    public async ValueTask<Proposal[]?[]> ProposeAsync(IReadOnlyList<ProposalBatch> batches, CancellationToken token)
    {
        var length = ForwardingFrames.ProposeLength(batches);
        var frame = ArrayPool<byte>.Shared.Rent(length);
        try
        {
            ForwardingFrames.WritePropose(frame.AsSpan(0, length), batches);
            return await _proposals.CallAsync(
                frame.AsMemory(0, length),
                FrameKind.ProposeReply,
                reply => ForwardingFrames.ReadProposeReply(reply, batches),
                // The leader times out first, and reports the outcome.
                batches.Max(batch => batch.Wait) + _callTimeout,
                token
            );
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(frame);
        }
    }

    public ValueTask<TReply> CallReplicaAsync<TReply>(
        PeerChannel channel,
        ReadOnlyMemory<byte> frame,
        Func<ReadOnlyMemory<byte>, TReply> read,
        TimeSpan limit,
        CancellationToken token
    ) => ReplicaConnection(channel).CallAsync(frame, FrameKind.CopiesReply, read, limit, token);

    public void Dispose()
    {
        Array.ForEach(_replicaConnections, connection => connection.Dispose());
        _entries.Dispose();
        _heartbeats.Dispose();
        _votes.Dispose();
        _queries.Dispose();
        _snapshots.Dispose();
        _orders.Dispose();
        _proposals.Dispose();
        _disks.Dispose();
    }

    private PeerConnection ReplicaConnection(PeerChannel channel) =>
        _replicaConnections[Array.IndexOf(_replicaChannels, channel)];

    private void OnWelcome(Frame.WelcomeBody welcome) => _stateVersion = welcome.StateVersion;

    private static VoteReply ReadVoteReply(ReadOnlyMemory<byte> body)
    {
        var reader = SpanReader.OfUntrusted(body.Span);
        return new VoteReply(Term: reader.I64(), Response: (byte)reader.I64());
    }

    private static string? ReadTakeOverReply(ReadOnlyMemory<byte> body) =>
        body.IsEmpty ? null : System.Text.Encoding.UTF8.GetString(body.Span);

    /// <summary>
    /// Parses the reply to <see cref="ConfirmAsync"/>, in which an index of 0 means no confirmation. <c>Clock</c> is
    /// the other node's wall clock and <c>Time</c> its cluster time, in milliseconds since 1970.
    /// </summary>
    private static (ReadIndexReply? ReadIndex, long Clock, long Time) ReadConfirmReply(ReadOnlyMemory<byte> body)
    {
        var reader = SpanReader.OfUntrusted(body.Span);
        var readIndex = new ReadIndexReply(Index: reader.I64(), LastIndex: reader.I64());
        var (clock, time) = (reader.I64(), reader.I64());
        readIndex = readIndex with { VotersCatchingUp = reader.I64() };
        return (readIndex.Index > 0 ? readIndex : null, clock, time);
    }
}
