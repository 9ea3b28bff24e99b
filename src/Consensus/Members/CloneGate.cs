using System.Runtime.CompilerServices;
using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Raft;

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
/// </remarks>
internal sealed class CloneGate(PeerTable peers, CallerMembership callers)
{
    // The caller that a probe has cleared. That holds until the link reaches another process.
    private readonly ConditionalWeakTable<PeerMember, ProcessStamp> _cleared = [];

    /// <summary>Checks a caller. This precedes each request, because its original may return at any time.</summary>
    /// <param name="knownIndex">The index of the newest configuration that the caller knows.</param>
    /// <returns>Null if the caller is served.</returns>
    public ValueTask<CloneRejection?> CheckAsync(
        string name,
        ProcessStamp caller,
        long knownIndex,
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
            ? new(ProbeAsync(peer, caller, knownIndex).WaitAsync(token))
            : default;
    }

    // The probe outlives a caller that gives up, so that its next attempt finds the result.
    private async Task<CloneRejection?> ProbeAsync(PeerMember peer, ProcessStamp caller, long knownIndex)
    {
        if (await peer.Link!.IdentifyAsync() is { } original && original != caller)
        {
            _cleared.Remove(peer);
            var committed = callers.Committed;
            return new CloneRejection(
                ExclusionMessages.Duplicate(peer.Member),
                IsFinal: committed.Index >= knownIndex && callers.NewestIndex == committed.Index && !peer.IsClosed
            );
        }

        _cleared.AddOrUpdate(peer, caller);
        return null;
    }
}
