using RaftCluster.Node.Api;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Etcd.Upkeep;

/// <summary>
/// Stores a replicated flag (the marker) which says that etcd's clients use this cluster. They rely on a revision that
/// never goes back. So when a cluster with the marker is restored from a backup, or recovered, its revision is raised.
/// </summary>
internal sealed class EtcdUsageMarker(NodeServices api)
{
    /// <summary>Whether this node has proposed the marker, or is proposing it.</summary>
    private bool _isProposed;

    /// <summary>
    /// Whether a method indicates a client that relies on revisions or leases. The methods that monitoring calls do
    /// not.
    /// </summary>
    public static bool IsIndicatedBy(string method) =>
        method.Split('/')[0] is "KV" or "Watch" or "Lease" or "Lock" or "Election" or "Migration";

    /// <summary>
    /// Proposes the marker once, in the background. The server calls this for each call that indicates usage.
    /// </summary>
    public void Record()
    {
        // The plain read keeps the usual case cheap. The exchange lets only one of several concurrent calls propose.
        if (
            !Volatile.Read(ref _isProposed)
            && api.Consensus.Leadership.Leader is not null
            && !Interlocked.Exchange(ref _isProposed, true)
        )
        {
            BackgroundTasks.StartJob("note of etcd clients", ProposeAsync, failed: AllowRetry);
        }
    }

    private async Task ProposeAsync()
    {
        using var deadline = Deadline.Start(api.Options.EtcdWait, api.Time);
        var marker = EntryCodec.EncodeTransaction(Notes.RecordEtcdClients);
        var isRecorded = await ProposalPath.RunAsync(
            new InternalRequest(api),
            marker,
            removesMany: false,
            deadline,
            static (_, proposal, _) => proposal is Consensus.Proposal.Done
        );
        if (!isRecorded)
        {
            AllowRetry();
        }
    }

    private void AllowRetry() => Volatile.Write(ref _isProposed, false);
}
