namespace RaftCluster.Client;

/// <content>What the package RaftCluster.Replica needs beyond the public calls.</content>
public partial class RaftClusterClient
{
    /// <summary>The devices that have uploaded writes.</summary>
    public DeviceCatalog Devices => new(_dispatcher, _requests);

    /// <summary>Returns a source also for a fixed token, because a replica's file outlives its client.</summary>
    internal TokenSource GetTokenSource() =>
        _dispatcher.Tokens ?? new TokenSource((_, _) => ValueTask.FromResult(Options.Token), () => Options.Token);

    /// <summary>Sends a call for a device's replica, with the same retries and failover as any other call.</summary>
    internal Task<Attempt.Responded> SendForReplicaAsync(Call call, CallOwner owner, CancellationToken cancellation) =>
        // The transport checks only a token that may change.
        _dispatcher.Tokens
            is null
        && !owner.Allows(Options.Token)
            ? throw CallOwner.SignOutException()
            : _dispatcher.SendAsync(call with { Owner = owner }, cancellation);
}
