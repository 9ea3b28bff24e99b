namespace RaftCluster.Client;

/// <content>What the package RaftCluster.Replica needs beyond the public calls.</content>
public partial class RaftClusterClient
{
    /// <summary>The devices that have uploaded writes.</summary>
    public DeviceCatalog Devices => new(_dispatcher, _requests);

    /// <summary>Sends a call for a device's replica, with the same retries and failover as any other call.</summary>
    internal Task<Attempt.Responded> SendForReplicaAsync(Call call, CancellationToken cancellation) =>
        _dispatcher.SendAsync(call, cancellation);
}
