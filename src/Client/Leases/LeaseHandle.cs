namespace RaftCluster.Client;

/// <summary>A lease that is kept alive until this is disposed of, which revokes it.</summary>
public class LeaseHandle : IAsyncDisposable
{
    private readonly LeaseClient _leases;
    private readonly LeaseKeeper _keeper;

    /// <summary>Creates an instance for mocking. A test double must override the members that the test calls.</summary>
    protected LeaseHandle() 
{
_leases = null!;
_keeper = null!;
}

    internal LeaseHandle(LeaseClient leases, long id, LeaseKeeper keeper) 
{
_leases = leases;
Id = id;
_keeper = keeper;
}

    /// <summary>The lease's id, for <see cref="WriteOptions.Lease"/>.</summary>
    public virtual long Id { get; }

    /// <summary>
    /// Cancelled when the lease has ended or may have: a full time to live has passed since the last successful renewal
    /// was sent. Disposing does not cancel it.
    /// </summary>
    public virtual CancellationToken Lost => _keeper.Lost;

    /// <summary>
    /// Stops the renewals and revokes the lease. If the cluster is unreachable, the lease expires on its own.
    /// </summary>
    public virtual async ValueTask DisposeAsync()
    {
        GC.SuppressFinalize(this);
        if (_keeper.Stop())
        {
            try
            {
                _ = await _leases.RevokeAsync(Id, LeaseClient.Farewell(Lost), _keeper.Session, CancellationToken.None);
            }
            catch (Exception failed) when (failed is RaftClusterException or ObjectDisposedException)
            {
                // The lease will expire on its own.
            }
        }
    }
}
