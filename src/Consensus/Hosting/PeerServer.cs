using System.Collections.Concurrent;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http.Features;
using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Members;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Hosting;

/// <summary>
/// The server side of the peer port: serves the connections of other nodes, which Kestrel hands over. It rejects, with
/// a reason, a node of another cluster and one that wants to reach a different node. Of one node's connections for one
/// channel, only the newest is served, so that frames delayed in a broken connection can't arrive after newer ones.
/// </summary>
/// <remarks>
/// A channel is one kind of traffic, such as entries or votes, with a connection of its own. A node's history span is
/// the times of its history's first and last write. Two history spans contradict each other if the nodes have the same
/// cluster id but different histories, as after a majority has restarted with empty folders. A clone is a second
/// process with a member's name. The channels Identity and Timing carry only a handshake.
/// A caller is checked in this order: its hello, whether it was removed, and whether it is a clone. Identity only asks
/// which process responds here, so it is open to strangers and clones, and ends before the last check.
/// </remarks>
internal sealed partial class PeerServer(
    PeerIdentity identity,
    CallerMembership callers,
    Func<Task<bool>> tryCatchUp,
    CloneGate clones,
    PeerClocks clocks,
    ConsensusOptions options,
    ILogger logger
)
{
    /// <summary>
    /// The maximum number of rejected callers to remember. Beyond it the names are probably made up, and every
    /// rejection is logged.
    /// </summary>
    private const int MaxRejected = 1000;

    // The connection that is served, by the caller's name and the channel.
    private readonly ConcurrentDictionary<(string, PeerChannel), ConnectionContext> _servedConnections = new();

    // The reason that was logged last, by the name of a rejected caller.
    private readonly ConcurrentDictionary<string, string> _loggedRejections = new();
#if CHAOS
    // These mutants disable the log's check against old requests, so this check is disabled too.
    private readonly bool _servesOldConnections =
        StateMachine.Mutant.Is(StateMachine.Mutant.TruncateOnRepeat)
        || StateMachine.Mutant.Is(StateMachine.Mutant.AcceptFrameFromThePast);
#endif
    private volatile IPeerHandler? _handler;

    /// <summary>Starts to serve. Earlier connections are rejected, and their nodes reconnect.</summary>
    public void Open(IPeerHandler handler) => _handler = handler;

    /// <summary>Rejects whatever comes from now on.</summary>
    public void Close()
    {
        _handler = null;
        foreach (var connection in _servedConnections.Values)
        {
            connection.Abort();
        }
    }

    public async Task ServeAsync(ConnectionContext connection)
    {
        try
        {
            await ServeFramesAsync(connection);
        }
        catch (Exception lost)
            when (lost
                    is IOException
                        or OperationCanceledException
                        or ConnectionAbortedException
                        or InvalidDataException
            )
        {
            Log.Lost(logger, connection.RemoteEndPoint?.ToString(), lost.Message);
        }
    }

    // Performs the handshake (the caller's hello, this node's welcome), and then responds to one frame after another.
    private async Task ServeFramesAsync(ConnectionContext connection)
    {
        await using var served = new ServedConnection(connection);
        if (await ReadHelloOrRejectAsync(connection, served) is not { } hello)
        {
            return;
        }

        if (hello.Channel == PeerChannel.Identity)
        {
            // This must not probe the caller in turn, or two nodes would wait for each other.
            await served.RespondAsync(new(Frame.Welcome(CreateWelcome(hello))));
            return;
        }

        if (await CheckCloneAtHelloAsync(connection, hello) is { } clone)
        {
            // Keyed by process, because admitting the original clears the entry under the name alone.
            if (ShouldLog($"{hello.From} {hello.Process.Id}", clone.Message))
            {
                Log.Refused(logger, connection.RemoteEndPoint?.ToString(), clone.Message);
            }

            var exclusion = clone.IsFinal ? ExclusionOf(hello, removedBy: 0, clone.Message) : null;
            await served.RespondAsync(new(exclusion ?? Frame.Text(FrameKind.Refusal, clone.Message)));
            return;
        }

        Admit(connection, hello);
        try
        {
            // Timing skips the check of addresses, so its log report may be a clone's.
            if (hello.Channel != PeerChannel.Timing)
            {
                identity.OnLogReport?.Invoke(hello.From, hello.HistorySpan, callers.CredibleReportOf(hello));
            }

            await served.RespondAsync(new(Frame.Welcome(CreateWelcome(hello))));
            served.ReportInterval = options.HeartbeatInterval;
            served.OnPartialAppend = term => _handler?.ReceivingAppend(hello.From, term);
            while (await served.ReadAsync() is { } frame && await CheckCloneAgainAsync(connection, hello) is null)
            {
                if (frame.Kind == FrameKind.Append && hello.Channel is (PeerChannel.Entries or PeerChannel.Heartbeats))
                {
                    // Appends that have arrived together are stored as one, and each of their frames gets the same
                    // reply.
                    var (append, entries, frames) = served.JoinAppends(frame.Body);
                    ThrowIfNoLongerServed(connection, hello);
                    var reply = await AppendAsync(hello.From, append, entries, connection.ConnectionClosed);
                    for (; frames > 0; frames--)
                    {
                        await served.RespondAsync(new(reply));
                    }

                    continue;
                }

                ThrowIfNoLongerServed(connection, hello);

                // A node that installs a snapshot never applies the history's first write, so it takes that write's
                // time for its own history span from the sender.
                if (frame.Kind == FrameKind.SnapshotInstall)
                {
                    identity.AdoptHistorySpan?.Invoke(hello.HistorySpan);
                }

                // Read indexes and proposals wait for a majority, and replicas' writes for the disk, so the next such
                // request is read while this one still runs. Any other request must finish first, because the next may
                // depend on it.
                var response = RespondAsync(hello, frame, connection.ConnectionClosed);
                var overlaps =
                    hello.Channel is PeerChannel.Questions or PeerChannel.Proposals or PeerChannel.CopyWrites;
                await served.RespondAsync(overlaps ? response : new(await response));
            }
        }
        finally
        {
            OnClosed(connection, hello);
        }
    }

    /// <summary>Reads the first frame, the hello, and rejects an unknown, incompatible or removed caller.</summary>
    /// <returns>The hello; null if the caller was rejected, or has closed the connection.</returns>
    private async ValueTask<Frame.HelloBody?> ReadHelloOrRejectAsync(
        ConnectionContext connection,
        ServedConnection served
    )
    {
        if (await served.ReadAsync() is not { } first)
        {
            return null;
        }

        if (CheckHello(connection, first, out var hello) is { } rejection)
        {
            // A transient rejection only says that this node is starting or stopping, which is not worth a warning.
            if (!HelloRejection.IsTransient(rejection) && ShouldLog(hello.From ?? "", rejection))
            {
                Log.Refused(logger, connection.RemoteEndPoint?.ToString(), rejection);
            }

            await served.RespondAsync(new(Frame.Text(FrameKind.Refusal, rejection)));
            return null;
        }

        // A caller that has lost its disk can't tell a removal from a list that is older than its own addition. So only
        // a node that has just caught up with a leader tells it to exit. To any other, it is a stranger.
        if (
            hello.Members is { HasLostDisk: true }
            && callers.Of(hello.From, hello.Configuration) is CallerStanding.Removed
            && !await tryCatchUp()
        )
        {
            if (hello.Channel == PeerChannel.Identity)
            {
                return hello;
            }

            await served.RespondAsync(
                new(Frame.Text(FrameKind.Refusal, ExclusionMessages.NotAnotherMember(hello.From)))
            );
            return null;
        }

        // A removed node may have missed its removal. This frame names the configuration that removed it, and makes it
        // stop. hello.Configuration is the index of the newest configuration that the caller knows.
        if (callers.Of(hello.From, hello.Configuration) is CallerStanding.Removed removed)
        {
            var message = ExclusionMessages.RemovalOf(hello.From, removed.By);
            if (ShouldLog(hello.From, message))
            {
                Log.Refused(logger, connection.RemoteEndPoint?.ToString(), message);
            }

            var exclusion = ExclusionOf(hello, removed.By.Index, message);
            await served.RespondAsync(new(exclusion ?? Frame.Removed(removed.By.Index, message)));
            return null;
        }

        return hello;
    }

    /// <summary>Serves this connection for its caller and channel from now on, and closes the older one.</summary>
    private void Admit(ConnectionContext connection, in Frame.HelloBody hello)
    {
        // Stop the timer that closes connections which have not identified themselves.
        connection.Features.Get<IPeerAdmission>()?.Admit();
        _loggedRejections.TryRemove(hello.From, out _);
        _servedConnections.AddOrUpdate(
            (hello.From, hello.Channel),
            connection,
            (_, older) =>
            {
#if CHAOS
                if (_servesOldConnections)
                {
                    return connection;
                }

#endif
                older.Abort(new ConnectionAbortedException("superseded by a newer connection"));
                return connection;
            }
        );
    }

    /// <summary>
    /// Builds the welcome. Its log report says how far this node has seen the caller's log reach. A caller that has
    /// less learns that its folder was rolled back.
    /// </summary>
    private Frame.WelcomeBody CreateWelcome(in Frame.HelloBody hello) =>
        new(
            clocks.WallClockMs,
            identity.StateVersion,
            identity.HistorySpan(),
            clocks.ClusterTimeMs,
            identity.LogReportFor(hello.From)
        )
        {
            Process = identity.Process(),
            Members = identity.Members(),
        };

    /// <summary>The frame that tells a caller to exit; null for one that has reported no members.</summary>
    /// <param name="removedBy">The index of the configuration that removed the caller; 0 for a clone.</param>
    private byte[]? ExclusionOf(in Frame.HelloBody hello, long removedBy, string message) =>
        hello.Members is not null && identity.Members() is { } own ? Frame.Excluded(own, removedBy, message) : null;

    private ValueTask<CloneRejection?> CheckCloneAtHelloAsync(ConnectionContext connection, in Frame.HelloBody hello)
    {
        // A caller that only asks for the time reports just the index of its configuration.
        var isCommitted = hello.LogReport.Committed.Index >= hello.Configuration;
        return clones.AdmitAsync(
            hello.From,
            hello.Process,
            hello.Members ?? new(isCommitted ? hello.Configuration : 0, Committed: default, Members: []),
            hello.Configuration,
            hello.Channel,
            connection.ConnectionClosed
        );
    }

    // A clone passes the handshake while its original is unreachable, and the original may return at any time.
    private ValueTask<CloneRejection?> CheckCloneAgainAsync(ConnectionContext connection, in Frame.HelloBody hello) =>
        clones.CheckAsync(
            hello.From,
            hello.Process,
            hello.Configuration,
            isHandshakeOnly: hello.Channel == PeerChannel.Timing,
            connection.ConnectionClosed
        );

    /// <summary>Checks, before each frame, what may have changed since the handshake.</summary>
    private void ThrowIfNoLongerServed(ConnectionContext connection, in Frame.HelloBody hello)
    {
        // A frame may have been buffered before a newer connection aborted this one.
        var isSuperseded =
            !_servedConnections.TryGetValue((hello.From, hello.Channel), out var served) || served != connection;
#if CHAOS
        isSuperseded &= !_servesOldConnections;
#endif
        if (isSuperseded)
        {
            throw new ConnectionAbortedException("superseded by a newer connection");
        }

        // The caller may have been removed, or this node's first write may have shown that the histories differ.
        var isAccepted = callers.Of(hello.From, hello.Configuration) is CallerStanding.Accepted;
        if (!isAccepted || hello.HistorySpan.Contradicts(identity.HistorySpan()))
        {
            throw new ConnectionAbortedException(
                "the peer is no longer accepted, and gets the reason when it reconnects"
            );
        }
    }

    /// <summary>
    /// Forgets a connection that has ended. The end of one for entries may mean that the leader has died, so it is
    /// reported to the failure detector, unless a newer connection proves that the caller is alive.
    /// </summary>
    private void OnClosed(ConnectionContext connection, in Frame.HelloBody hello)
    {
        var wasNewest = _servedConnections.TryRemove(
            new KeyValuePair<(string, PeerChannel), ConnectionContext>((hello.From, hello.Channel), connection)
        );
        if (wasNewest && hello.Channel == PeerChannel.Entries)
        {
            _handler?.Disconnected(hello.From);
        }
    }

    /// <summary>
    /// Whether to log a rejection. A rejected node keeps retrying, so a reason is logged once, until it changes or the
    /// node is admitted.
    /// </summary>
    private bool ShouldLog(string caller, string rejection)
    {
        if (_loggedRejections.GetValueOrDefault(caller) == rejection)
        {
            return false;
        }

        if (_loggedRejections.Count < MaxRejected)
        {
            _loggedRejections[caller] = rejection;
        }

        return true;
    }

    /// <summary>Parses the hello, and returns why its sender is rejected; null if it is not.</summary>
    private string? CheckHello(ConnectionContext connection, ReceivedFrame frame, out Frame.HelloBody hello)
    {
        hello = default;
        if (frame.Kind != FrameKind.Hello)
        {
            return "the first frame of a connection must be a hello";
        }

        hello = Frame.ReadHello(frame.Body.Span);
        var certificateError = options.Protection?.CheckCaller(
            connection.Features.Get<ITlsConnectionFeature>()?.ClientCertificate,
            hello.From,
            callers.Find(hello.From)
        );
        if (certificateError is not null)
        {
            return certificateError;
        }

        return hello switch
        {
            { StateVersion: < EntryFormats.Floor } => ExclusionMessages.TooOld(hello.From, hello.StateVersion),
            _ when hello.ClusterId != identity.ClusterId =>
                $"{identity.NodeId} belongs to cluster {identity.ClusterId:x16}, not {hello.ClusterId:x16}. If one "
                    + "of them was restored or recovered, restart each node of the other with --join, and with a new "
                    + "data directory if its own has data (docs/operate/backup.md)",
            _ when hello.To != identity.NodeId => $"this address belongs to {identity.NodeId}, not {hello.To}",
            _ when hello.HistorySpan.Contradicts(identity.HistorySpan()) => ExclusionMessages.TwoHistories(
                identity.NodeId,
                hello.From
            ),
            _ when hello.Channel == PeerChannel.Identity => null,
            _ when hello.From == identity.NodeId || IsUnknown(hello) => ExclusionMessages.NotAnotherMember(hello.From),
            _ when identity.CheckOldCopy(hello.From, hello.Process, hello.Members) is { } oldCopy => oldCopy,
            _ when _handler is null => $"{identity.NodeId} {HelloRejection.StartingOrStopping}",
            _ => identity.CheckExposure(hello.From, hello.HistorySpan, hello.Members),
        };
    }

    // A node that has lost its disk may be replaying a removal that was undone later, so it tells no caller to exit.
    private bool IsUnknown(in Frame.HelloBody hello) =>
        callers.Of(hello.From, hello.Configuration) switch
        {
            CallerStanding.Stranger => true,
            CallerStanding.Removed => identity.Members() is { HasLostDisk: true },
            _ => false,
        };

    private IPeerHandler Handler => _handler ?? throw new ConnectionAbortedException("this node is stopping");

    private async ValueTask<byte[]> AppendAsync(
        string leader,
        AppendRequest append,
        LogEntry[] entries,
        CancellationToken token
    )
    {
        var reply = await Handler.AppendAsync(leader, append, entries, token);

        // The leader needs this node's free space, to reject writes that would not fit on a majority.
        var diskSpace = options.DiskSpace?.Invoke();
        return Frame.AppendReply(
            reply with
            {
                // Free is -1 if this node does not monitor its disk.
                Free = diskSpace?.Free ?? -1,
                IsLow = diskSpace?.IsLow ?? false,
                Clock = clocks.WallClockMs,
            }
        );
    }

    private async ValueTask<byte[]> RespondAsync(Frame.HelloBody hello, ReceivedFrame frame, CancellationToken token)
    {
        var (handler, caller, channel) = (Handler, hello.From, hello.Channel);
        switch (channel, frame.Kind)
        {
            case (PeerChannel.Votes, FrameKind.Vote):
                return Frame.VoteReply(await handler.VoteAsync(caller, Frame.ReadVote(frame.Body.Span), token));

            case (PeerChannel.Questions, FrameKind.Confirm or FrameKind.RelayConfirm):
                // A follower requests a read index. The default, index 0, tells it that this node can't confirm its
                // leadership. The reply also carries this node's wall clock and the cluster time, by which the follower
                // checks its own clock. The body is the follower's term, which the previous release does not send.
                var term = frame.Body.IsEmpty ? 0 : SpanReader.OfUntrusted(frame.Body.Span).I64();
                var asker = new Asker(caller, hello.Process, term);
                var isRelayed = frame.Kind == FrameKind.RelayConfirm;
                var readIndex =
                    await (isRelayed ? handler.RelayReadIndexAsync(token) : handler.ReadIndexAsync(asker, token))
                    ?? default;
                return Frame.Numbers(
                    FrameKind.ConfirmReply,
                    readIndex.Index,
                    readIndex.LastIndex,
                    clocks.WallClockMs,
                    clocks.ClusterTimeMs,
                    readIndex.VotersCatchingUp
                );

            case (PeerChannel.Orders, FrameKind.TakeOver):
                // The leader hands over to this node. The body is the leader's term.
                var rejection = await handler.TakeOverAsync(SpanReader.OfUntrusted(frame.Body.Span).I64(), token);
                // An empty text means that this node campaigns, as the leader has ordered.
                return Frame.Text(FrameKind.TakeOverReply, rejection ?? "");

            case (PeerChannel.Orders, FrameKind.Feed):
                return FeedOrder.Reply(handler.Feed(caller, FeedOrder.Read(frame.Body)));

            case (PeerChannel.Proposals, FrameKind.Propose):
                return ForwardingFrames.ProposeReply(
                    await handler.ProposeAsync(ForwardingFrames.ReadPropose(frame.Body), token),
                    handler.Mark
                );

            case (PeerChannel.CopyWrites or PeerChannel.CopyReads or PeerChannel.CopyComparisons, FrameKind.Copies):
                // The "copies" are the replicas of tables without a leader.
                return await handler.HandleReplicaRequestAsync(channel, frame.Body, token);

            case (PeerChannel.Disks, FrameKind.CompareDisk):
                return (await handler.CompareDiskAsync(caller, DiskQuery.Read(frame.Body), token)).ToFrame();

            case (PeerChannel.Snapshots, _):
                return await handler.ReceiveSnapshotAsync(frame.Kind, frame.Body, token);

            default:
                throw new InvalidDataException($"unexpected {frame.Kind} frame on the {channel} connection");
        }
    }

    private static partial class Log
    {
        [LoggerMessage(1103, LogLevel.Warning, "rejected a node's connection from {Address}: {Reason}")]
        public static partial void Refused(ILogger logger, string? address, string reason);

        [LoggerMessage(1104, LogLevel.Debug, "a node's connection from {Address} ended: {Reason}")]
        public static partial void Lost(ILogger logger, string? address, string reason);
    }
}
