using System.Net.Sockets;
using DotNext.Net.Cluster.Consensus.Raft;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.StateMachine;

namespace RaftCluster.Tests.Consensus.Simulation;

/// <summary>
/// A way to another core in memory, with the delays and cuts of the network and the time limits of real links.
/// </summary>
internal sealed class CoreLink(CoreCluster cluster, CoreNode from, int to, string name) : IPeerLink
{
    private volatile CoreNode? _reached;

    public ProcessStamp? Process => _reached?.Core.Claim.Process;

    public bool ReachesProcess => _reached is { IsUp: true };

    public int StateVersion => EntryCodec.Format;

    public TimeSpan RoundTripOf(PeerChannel channel) => cluster.Network.Delay(from.Number, to) * 2;

    public ValueTask<AppendReply> AppendAsync(AppendRequest request, CancellationToken token) =>
        AskAsync(
            async other =>
            {
                await DisturbAsync(request.Entries.Sum(entry => entry.Payload.Length));
                await other.Awake.WaitAsync(other.Ended);
                other.Ended.ThrowIfCancellationRequested();
                var reply = await other.Core.AppendAsync(from.Name, request, [.. request.Entries], other.Ended);
                if (reply.Term <= request.Term && reply.Recovery != RecoveryStage.TermUnknown)
                {
                    var isRejected = reply.Response == (byte)HeartbeatResult.Rejected;
                    cluster.History.Follows(
                        to,
                        request.Term,
                        isRejected ? 0 : request.PreviousIndex + request.Entries.Count
                    );
                }

                await DisturbAsync(bytes: 0);
                return reply;
            },
            token
        );

    public async ValueTask<VoteReply> VoteAsync(VoteRequest request, CancellationToken token)
    {
        var reply = await AskAsync(other => other.Core.Elector.RespondAsync(from.Name, request, other.Ended), token);
        if (request.Kind != VoteKind.PreVote)
        {
            cluster.History.Note($"{from.Name} asks {History.NameOf(to)}: {request}, {reply}");
        }

        return reply;
    }

    public ValueTask<ReadIndexReply?> ConfirmAsync(CancellationToken token)
    {
        var asker = new Asker(from.Name, from.Core.Claim.Process, from.Core.ConfirmingTerm);

        // A clone's term stands for no member.
        if (asker.Term > 0 && from.Name == History.NameOf(from.Number))
        {
            cluster.History.Require(from.Storage.IsWhole, $"{from.Name} sends its term before it has caught up");
            cluster.History.SendsTerm(from.Number);
        }

        return AskAsync(
            async other =>
            {
                // A round has to wait for the network.
                var confirming = other.Core.ReadIndexAsync(asker, other.Ended).AsTask();
                var isWithoutRound = confirming.IsCompleted;
                var reply = await confirming;
                if (isWithoutRound && reply is not null && asker.Term > 0)
                {
                    cluster.History.HasConfirmedByTerm = true;
                }

                return reply;
            },
            token
        );
    }

    public ValueTask<string?> TakeOverAsync(long term, CancellationToken token) =>
        AskAsync(other => other.TakeOverAsync(term), token);

    public ValueTask<DiskReply> CompareDiskAsync(DiskQuery query, CancellationToken token) =>
        AskAsync(other => other.Core.DiskWatch.RespondAsync(from.Name, query, other.Ended), token);

    public ValueTask PrepareAsync(CancellationToken token) => new(IdentifyAsync());

    public Task<ProcessStamp?> IdentifyAsync() => Task.FromResult(Connect()?.Core.Claim.Process);

    public Task<MembersReport?> GetMembersAsync() => Task.FromResult(Connect()?.Core.Forks.Own);

    public async Task<LogMark> IntroduceAsync() =>
        Connect() is { } other && await IsServedAsync(other, isHandshakeOnly: true)
            ? other.Core.Peers.Find(from.Name)?.Watermark.Mark ?? default
            : default;

    public ValueTask<SnapshotReply> SendSnapshotAsync(
        ReadOnlyMemory<byte> frame,
        TimeSpan limit,
        CancellationToken token
    ) => throw new NotSupportedException("no log is cut in a simulation");

    public ValueTask<Proposal[]?[]> ProposeAsync(IReadOnlyList<ProposalBatch> batches, CancellationToken token) =>
        throw new NotSupportedException("the clients of a simulation write on the leader");

    public void Dispose() { }

    private CoreNode? Connect() =>
        _reached =
            cluster.Find(to) is { IsUp: true, IsFrozen: false } other
            && other.Name == name
            && cluster.Network.Connects(from.Number, to)
                ? other
                : null;

    private async Task<bool> IsServedAsync(CoreNode other, bool isHandshakeOnly = false)
    {
        var caller = from.Core;
        var rejection = await other.Core.Clones.AdmitAsync(
            from.Name,
            caller.Claim.Process,
            caller.Forks.Own,
            caller.Callers.NewestIndex,
            isHandshakeOnly ? PeerChannel.Timing : PeerChannel.Entries,
            CancellationToken.None
        );
        if (rejection is { IsFinal: true })
        {
            await caller.Claim.OnDuplicateReportedAsync(other.Core.Forks.Own, rejection.Message);
        }

        return rejection is null;
    }

    private async ValueTask<T> AskAsync<T>(Func<CoreNode, ValueTask<T>> handle, CancellationToken token)
    {
        while (true)
        {
            await from.Awake.WaitAsync(token);
            var exchange = ExchangeAsync(handle);
            await ((Task)exchange)
                .WaitAsync(cluster.ElectionTimeout * 2, token)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            token.ThrowIfCancellationRequested();

            // No time passes on a frozen machine, so its request has not timed out when it wakes.
            if (!from.IsFrozen)
            {
                return exchange.IsCompleted
                    ? await exchange
                    : throw new PeerUnavailableException("no answer in time", new OperationCanceledException());
            }
        }
    }

    /// <summary>The request goes on when its caller gives it up, as one does that waits in a connection.</summary>
    private async Task<T> ExchangeAsync<T>(Func<CoreNode, ValueTask<T>> handle)
    {
        var other = cluster.Find(to);
        await TravelAsync(from.Number, to, from);
        if (other is not { IsUp: true })
        {
            await Task.Delay(CoreCluster.Timeout / 12);
            throw new PeerUnavailableException("refused", new SocketException((int)SocketError.ConnectionRefused));
        }

        try
        {
            await other.Awake.WaitAsync(other.Ended);
            if (other.Name != name || !await IsServedAsync(other))
            {
                throw new PeerUnavailableException("rejected");
            }

            var reply = await handle(other);
            await other.Awake.WaitAsync(other.Ended);
            await TravelAsync(to, from.Number, other);
            return reply;
        }
        catch (Exception ended) when (!other.IsUp)
        {
            throw new PeerUnavailableException("it has ended", ended);
        }
    }

    private async Task DisturbAsync(long bytes) =>
        await Task.Delay(cluster.Network.Disturb(bytes) ?? throw new PeerUnavailableException("broken"));

    private async Task TravelAsync(int source, int target, CoreNode sender)
    {
        if (cluster.Network.IsCut(source, target) || !sender.IsUp)
        {
            await Task.Delay(CoreCluster.Timeout * 2);
            throw new PeerUnavailableException("lost", new OperationCanceledException());
        }

        await Task.Delay(cluster.Network.Delay(source, target) + TimeSpan.FromMilliseconds(1));
    }
}
