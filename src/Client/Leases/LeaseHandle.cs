namespace RaftCluster.Client;

/// <summary>A lease that is kept alive until this is disposed of, which revokes it.</summary>
public class LeaseHandle : IAsyncDisposable
{
    private readonly LeaseClient _leases;
    private readonly LeaseKeeper _keeper;

    /// <summary>For a substitute in tests, which overrides what they call.</summary>
    protected LeaseHandle() => (_leases, _keeper) = (null!, null!);

    internal LeaseHandle(LeaseClient leases, long id, LeaseKeeper keeper) => (_leases, Id, _keeper) = (leases, id, keeper);

    /// <summary>The lease's id, for <see cref="WriteOptions.Lease"/>.</summary>
    public virtual long Id { get; }

    /// <summary>
    /// Cancelled when the lease ended, or may have: it was not confirmed for its whole time, counted from before the last
    /// confirmed request went out. Never cancelled by disposing.
    /// </summary>
    public virtual CancellationToken Lost => _keeper.Lost;

    /// <summary>Stops keeping it alive, and revokes it. When the cluster can't be reached it runs out by itself.</summary>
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
                // It ends by itself soon.
            }
        }
    }
}
