using RaftCluster.StateMachine;

namespace RaftCluster.Node.Replication.Sites;

/// <content>
/// Keeps this site's identity up to date: its id after a restore, and its page format after an upgrade.
/// </content>
internal sealed partial class SiteService
{
    private readonly TaskCompletionSource _identityAssigned = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>
    /// Whether this site may stamp writes. False until a restored site has its new id, and a cluster that has just
    /// started has its spare origin (see <c>SpareOrigin</c>). A write under the old origin would count as replacing
    /// that origin's earlier writes, including those that this site has lost and no client here has read.
    /// </summary>
    public bool HasIdentity => _identityAssigned.Task.IsCompleted && _origin.IsSafe();

    /// <summary>Waits for <see cref="HasIdentity"/>.</summary>
    /// <returns>False when it was cancelled first.</returns>
    public async Task<bool> WaitForIdentityAsync(CancellationToken cancellation)
    {
        if (!HasIdentity)
        {
            // Make the leader check the identity now, instead of at its next poll.
            Wake();
            await Task.WhenAll(_identityAssigned.Task, _origin.Decided)
                .WaitAsync(cancellation)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return HasIdentity;
    }

    private async Task EnsureIdentityAsync(CancellationToken leadershipEnded)
    {
        try
        {
            if (FindNewIdentity() is { } identityUpdate)
            {
                // First block the writes to the rows whose home this site is. With the new id clients may write, and a
                // restored site may lack the latest versions of those rows.
                await HomeManager.BlockWritesAsync(_local, leadershipEnded);
                _ = await _local.ProposeAsync(identityUpdate, leadershipEnded);
            }
        }
        catch (LinkException fault) when (fault.Reason == LinkReason.Version)
        {
            // Some members are too old for shared tables. So no table is shared, and writes need not wait for an id.
        }

        _ = _identityAssigned.TrySetResult();
    }

    /// <summary>The transaction that gives a new or restored site its id; null if none is needed.</summary>
    private Transaction? FindNewIdentity()
    {
        using var rows = _local.Store.Read();
        var self = OwnSite.Read(rows);
        var name = self?.Name ?? _options.Site;
        // A restore gives the cluster a new cluster id, so the stored one no longer matches.
        var hasIdOfThisCluster = self?.Cluster == _options.ClusterId;
        if (name is null || hasIdOfThisCluster)
        {
            return null;
        }

        // A restored cluster may be a copy for a test, which must not touch the live sites. So its links are suspended.
        var isRestored = self is not null;
        // ToReplace makes a transaction that writes the site's row, unless that has changed since this read.
        var identityUpdate = WithFormat(OwnSite.For(name, _options.ClusterId, self)).ToReplace(rows);
        var suspensions = SiteRow
            .ReadAll(rows)
            .Others.Where(_ => isRestored)
            .Select(static site => (site with { IsSuspended = true }).ToPut());
        return identityUpdate with { Then = [.. identityUpdate.Then, .. suspensions] };
    }

    /// <summary>
    /// The transaction that records which page format this site accepts; null if its row is up to date.
    /// </summary>
    private Transaction? FindNewFormat()
    {
        using var rows = _local.Store.Read();
        if (OwnSite.Read(rows) is not { } self)
        {
            return null;
        }

        var configured = WithFormat(self);
        return configured == self ? null : configured.ToReplace(rows);
    }

    /// <summary>On the leader, sets the page format that the cluster's state version allows.</summary>
    private OwnSite WithFormat(OwnSite self) =>
        IsLeader ? self with { Format = PageFormats.OfNode(_local.Consensus.StateVersion) } : self;
}
