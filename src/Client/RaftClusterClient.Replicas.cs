namespace RaftCluster.Client;

/// <content>What the package RaftCluster.Replica needs beyond the public calls.</content>
public partial class RaftClusterClient
{
    /// <summary>The devices that have uploaded writes.</summary>
    public DeviceCatalog Devices => new(_dispatcher, _requests);

    /// <summary>Sends a call, and again at other nodes, as all calls of this client are sent.</summary>
    internal Task<Attempt.Responded> SendForReplicaAsync(Call call, CancellationToken cancellation) =>
        _dispatcher.SendAsync(call, cancellation);
}
