namespace RaftCluster.Node.Consensus;

public interface IMembership
{
    /// <summary>Adds, alters or removes a member. This node must be the leader.</summary>
    /// <param name="cancellation">
    /// Cancelled when the caller waits no longer: the response is then unknown unless nothing was proposed yet.
    /// </param>
    /// <returns>Done, rejected with the reason, or unknown. Never throws for what the cluster does.</returns>
    ValueTask<MembershipResponse> ChangeMembersAsync(MemberChange change, CancellationToken cancellation);
}
