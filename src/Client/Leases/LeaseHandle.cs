namespace RaftCluster.Client;

/// <summary>A lease that is kept alive until this is disposed of, which revokes it.</summary>
public class LeaseHandle : IAsyncDisposable
{
    private readonly LeaseClient _leases;
    private readonly LeaseRenewer _renewer;

    /// <summary>Creates an instance for mocking. A test double must override the members that the test calls.</summary>
    protected LeaseHandle()
    {
        _leases = null!;
        _renewer = null!;
    }

    internal LeaseHandle(LeaseClient leases, long id, LeaseRenewer renewer)
    {
        _leases = leases;
        Id = id;
        _renewer = renewer;
    }

    /// <summary>The lease's id, for <see cref="WriteOptions.Lease"/>.</summary>
    public virtual long Id { get; }

    /// <summary>
    /// Cancelled when the lease has ended or may have: a full time to live has passed since the last successful renewal
    /// was sent, or its user has signed out. Disposing does not cancel it.
    /// </summary>
    public virtual CancellationToken Lost => _renewer.Lost;

    /// <summary>
    /// Stops the renewals and revokes the lease. If the cluster is unreachable, the lease expires on its own.
    /// </summary>
    public virtual async ValueTask DisposeAsync()
    {
        GC.SuppressFinalize(this);
        // Stop returns true only the first time, so a second disposal revokes nothing.
        if (_renewer.Stop())
        {
            try
            {
                // If the lease is already presumed lost, the options have a short timeout. The grant's session keeps
                // the call from revoking another lease that has got this id after a restore.
                _ = await _leases.RevokeAsync(
                    Id,
                    LeaseClient.ReleaseOptions(Lost),
                    _renewer.Session,
                    CancellationToken.None
                );
            }
            catch (Exception failed) when (failed is RaftClusterException or ObjectDisposedException)
            {
                // The lease will expire on its own.
            }
        }
    }
}
