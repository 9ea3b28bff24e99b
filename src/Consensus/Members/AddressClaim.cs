using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Members;

/// <summary>A caller's claim to its address, and the evidence that <see cref="AddressGate"/> accepts for it.</summary>
/// <param name="Claimed">The configuration that the caller reports.</param>
/// <param name="OwnIndex">The index of this node's newest committed configuration.</param>
/// <param name="MayBeReplica">Whether the caller may be a read replica.</param>
internal sealed record AddressClaim(ProcessStamp Caller, MembersReport Claimed, long OwnIndex, bool MayBeReplica)
{
    /// <summary>
    /// The clone of a member whose addition this node has missed must not pass for a read replica. Those never lead or
    /// campaign, and feed only other read replicas.
    /// </summary>
    public static bool ActsAsMember(MembersReport claimed, PeerChannel channel, ConfiguredMember? self) =>
        channel switch
        {
            _ when claimed.Leads => true,
            PeerChannel.Votes or PeerChannel.Orders => true,
            PeerChannel.Entries or PeerChannel.Heartbeats or PeerChannel.Snapshots => self is not { IsReplica: true },
            _ => false,
        };

    /// <summary>Reports omit the read replicas, so one of those only has to agree about the other members.</summary>
    public bool IsConfirmedBy(MembersReport? report) =>
        report?.Index >= OwnIndex
        && (
            report.Members.Contains(Caller.AddressHash)
            || (MayBeReplica && report.Members.SequenceEqual(Claimed.Members))
        );

    /// <summary>The caller itself responds at a known address if only its URL has changed.</summary>
    public bool IsConfirmedBy(ProcessStamp? responder) => responder == Caller;

    /// <summary>
    /// Options that the operator has not just edited may be outdated. So they never overrule a member that has a
    /// leader, and count only for a committed change.
    /// </summary>
    public bool MayRelyOnOptions(bool findsLeader) =>
        !findsLeader && Claimed.Index > OwnIndex && Claimed.Members.Contains(Caller.AddressHash);
}
