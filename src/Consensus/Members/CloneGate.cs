using System.Runtime.CompilerServices;
using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Members;

/// <summary>The rejection of a second process with a member's name.</summary>
/// <param name="IsFinal">Whether it must exit. It need not if it may know of a move that this node has missed.</param>
/// <param name="IsDuplicate">Whether the first process has responded.</param>
internal sealed record CloneRejection(string Message, bool IsFinal, bool IsDuplicate = false);

/// <summary>
/// Rejects a caller while a different process responds under its name at the member's configured address. It never
/// looks at the source address of a connection, which NAT and proxies change.
/// </summary>
/// <remarks>
/// Only a doubtful caller costs a probe. A restarted member is not doubtful: it advertises the configured addresses,
/// and the connections to its predecessor are closed.
/// </remarks>
internal sealed class CloneGate(
    string self,
    PeerTable peers,
    CallerMembership callers,
    ForkDetector forks,
    AddressGate addresses
)
{
    // The caller that a probe has cleared. That holds until the link reaches another process.
    private readonly ConditionalWeakTable<PeerMember, ProcessStamp> _cleared = [];

    /// <inheritdoc cref="AddressGate.Problem"/>
    public string? AddressProblem => addresses.Problem;

    /// <summary>Checks a new connection: the caller's configuration, and then its process.</summary>
    /// <param name="knownIndex">The index of the newest configuration that the caller knows.</param>
    /// <returns>Null if the caller is served.</returns>
    public async ValueTask<CloneRejection?> AdmitAsync(
        string name,
        ProcessStamp caller,
        MembersReport claim,
        long knownIndex,
        PeerChannel channel,
        CancellationToken token
    )
    {
        // Such a caller sends no requests, as when a moved node introduces itself.
        var isHandshakeOnly = channel == PeerChannel.Timing;

        // Both may wait for the same unresponsive address, and a handshake has no time for that twice.
        var checking = CheckAsync(name, caller, knownIndex, isHandshakeOnly, token).AsTask();
        var verdict = await forks.JudgeAsync(claim, isStranger: peers.Find(name) is null);
        return (verdict, await checking) switch
        {
            (ForkVerdict.Proven, { IsDuplicate: true } clone) => clone with { IsFinal = true },
            (not ForkVerdict.None, _) => new(ExclusionMessages.Forked(self, name), IsFinal: false),
            (_, null) when !isHandshakeOnly => await addresses
                .CheckAsync(name, caller, claim, channel)
                .WaitAsync(token),
            (_, var rejection) => rejection,
        };
    }

    /// <summary>Checks a caller's process. This precedes each request, because its original may return.</summary>
    /// <returns>Null if the caller is served.</returns>
    public ValueTask<CloneRejection?> CheckAsync(
        string name,
        ProcessStamp caller,
        long knownIndex,
        bool isHandshakeOnly,
        CancellationToken token
    )
    {
#if CHAOS
        if (StateMachine.Mutant.Is(StateMachine.MemberMutants.ServeClone))
        {
            return default;
        }
#endif
        if (peers.Find(name) is not { Link: { } link } peer || link.Process == caller)
        {
            return default;
        }

        var isCleared = _cleared.TryGetValue(peer, out var cleared) && cleared == caller;
        return link.ReachesProcess || (!isCleared && caller.Contradicts(peer.Member))
            ? new(ProbeAsync(peer, caller, knownIndex, isHandshakeOnly).WaitAsync(token))
            : default;
    }

    // The probe outlives a caller that gives up, so that its next attempt finds the result.
    private async Task<CloneRejection?> ProbeAsync(
        PeerMember peer,
        ProcessStamp caller,
        long knownIndex,
        bool isHandshakeOnly
    )
    {
        var original = await peer.Link!.IdentifyAsync();
        if (original is not null && original != caller)
        {
            _cleared.Remove(peer);
            var knowsAllMoves = callers.Committed.Index >= knownIndex;
            return new CloneRejection(
                ExclusionMessages.Duplicate(peer.Member),
                knowsAllMoves && IsSettled(peer),
                IsDuplicate: true
            );
        }

        if (isHandshakeOnly)
        {
            return null;
        }

        // Only an election needs a member whose move is not committed. The leader learns of the move over HTTP.
        var isElsewhere = original is null && caller.Contradicts(peer.Member);
        if (isElsewhere && await forks.FindsLeaderWithAsync(peer.Member) && peer.Link.Process != caller)
        {
            return new CloneRejection(
                $"{peer.Member.Id} connects from a new address, but the member has not been moved from "
                    + $"{peer.Member.Peer}",
                IsFinal: false
            );
        }

        _cleared.AddOrUpdate(peer, caller);
        return null;
    }

    private bool IsSettled(PeerMember peer) =>
        callers.NewestIndex == callers.Committed.Index && !peer.IsClosed && callers.Find(peer.Member.Id) == peer.Member;
}
