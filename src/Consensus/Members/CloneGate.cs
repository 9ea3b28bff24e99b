using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Reads;

namespace RaftCluster.Node.Consensus.Members;

/// <summary>The rejection of a second process with a member's name.</summary>
/// <param name="IsFinal">Whether it must exit. It need not if it may know of a move that this node has missed.</param>
internal sealed record CloneRejection(string Message, bool IsFinal);

/// <summary>
/// Rejects a caller while a different process responds under its name at the member's configured address. It never
/// looks at the source address of a connection, which NAT and proxies change.
/// </summary>
/// <remarks>
/// Only a doubtful caller costs a probe. A restarted member is not doubtful: it advertises the configured addresses,
/// and the connections to its predecessor are closed.
/// <para>
/// Copies that have run in isolation have terms and configurations of their own, which may look newer. So a node that
/// is current with its leader believes only its own configuration.
/// </para>
/// </remarks>
internal sealed class CloneGate(
    PeerTable peers,
    CallerMembership callers,
    ClusterReadIndex readIndex,
    CommitProgress progress
)
{
    // The caller that a probe has cleared. That holds until the link reaches another process.
    private readonly ConditionalWeakTable<PeerMember, ProcessStamp> _cleared = [];

    // Callers of unknown names that are served because this node was not current.
    private readonly ConcurrentDictionary<string, ProcessStamp> _newcomers = [];

    /// <summary>Checks a caller. This precedes each request, because its original may return at any time.</summary>
    /// <param name="knownIndex">The index of the newest configuration that the caller knows.</param>
    /// <param name="isCommitted">Whether the caller knows that configuration to be committed.</param>
    /// <param name="isHandshakeOnly">Whether it sends no requests, as when a moved node introduces itself.</param>
    /// <returns>Null if the caller is served.</returns>
    public ValueTask<CloneRejection?> CheckAsync(
        string name,
        ProcessStamp caller,
        long knownIndex,
        bool isCommitted,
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
        if (peers.Find(name) is not { } peer)
        {
            return knownIndex > callers.NewestIndex && _newcomers.GetValueOrDefault(name) != caller
                ? new(CheckNewcomerAsync(name, caller, knownIndex, isCommitted).WaitAsync(token))
                : default;
        }

        if (peer.Link is not { } link || link.Process == caller)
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
            var knowsAllMoves = callers.Committed.Index >= knownIndex || await IsCurrentAsync();
            return new CloneRejection(ExclusionMessages.Duplicate(peer.Member), knowsAllMoves && IsSettled(peer));
        }

        if (isHandshakeOnly)
        {
            return null;
        }

        // Only an election needs a member whose move is not committed. The leader learns of the move over HTTP.
        var isElsewhere = original is null && caller.Contradicts(peer.Member);
        if (
            isElsewhere
            && ((await IsCurrentAsync() && IsSettled(peer)) || await DoesKnownVoterLeadAsync())
            && peer.Link.Process != caller
        )
        {
            return new CloneRejection($"{peer.Member.Id} has not been moved from {peer.Member.Peer}", IsFinal: false);
        }

        _cleared.AddOrUpdate(peer, caller);
        return null;
    }

    private async Task<CloneRejection?> CheckNewcomerAsync(
        string name,
        ProcessStamp caller,
        long knownIndex,
        bool isCommitted
    )
    {
        if (!await IsCurrentAsync())
        {
            if (await DoesKnownVoterLeadAsync())
            {
                return new CloneRejection($"{name} is not known as a member yet", IsFinal: false);
            }

            _newcomers[name] = caller;
            return null;
        }

        _newcomers.Clear();
        return knownIndex > callers.NewestIndex
            ? new CloneRejection(ExclusionMessages.MemberOfCopy(name), IsFinal: isCommitted)
            : null;
    }

    // A voter that has just started must wait for such a leader, or whoever calls first would lead it.
    private async Task<bool> DoesKnownVoterLeadAsync() =>
        peers.LocalVotes && await readIndex.FindsLeaderAmongAsync(peers.Others.Select(voter => voter.Link!));

    private bool IsSettled(PeerMember peer) =>
        callers.NewestIndex == callers.Committed.Index && !peer.IsClosed && callers.Find(peer.Member.Id) == peer.Member;

    private Task<bool> IsCurrentAsync()
    {
#if CHAOS
        if (StateMachine.Mutant.Is(StateMachine.MemberMutants.BelieveIsolatedClone))
        {
            return Task.FromResult(false);
        }
#endif
        return readIndex.TryCatchUpAsync(progress.Applied);
    }
}
