using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Replication.Sites;

/// <content>
/// Keeps this site's identity (<see cref="OwnSite"/>) up to date: its id after a restore, and its page format after an
/// upgrade. The id is the origin with which the site stamps its writes. <c>_local</c> is this cluster.
/// </content>
internal sealed partial class SiteService
{
    /// <summary>A follower never learns that an idle cluster has an identity, so it must not wait for long.</summary>
    private static readonly TimeSpan _maxWaitForClaim = TimeSpan.FromSeconds(1.5);

    /// <summary>Completes once this site has a valid id, or needs none. The constructor checks that first.</summary>
    private readonly TaskCompletionSource _identityAssigned = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>
    /// Whether this site may stamp writes. A stamp counts as replacing all earlier writes of its origin, so a site that
    /// may have lost writes needs another origin first. After a restore that is a new id. After a restart of all nodes,
    /// whose disks may have been rolled back, it is a spare origin, which <c>_origin</c> chooses.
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

            // Decided completes once a leader has chosen between the usual origin and a spare one.
            await Task.WhenAll(_identityAssigned.Task, _origin.Decided)
                .WaitAsync(cancellation)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return HasIdentity;
    }

    /// <summary>
    /// The position by which a home tells this cluster from a copy of its disks. The two differ only from the first
    /// write after a start on, which chooses the origin.
    /// </summary>
    public async ValueTask<TimelinePosition> GetClaimAsync(CancellationToken cancellation)
    {
        if (!HasIdentity)
        {
            using var limit = new TimeLimit(_maxWaitForClaim, _local.Time, cancellation);
            _ = await WaitForIdentityAsync(limit.Token);
        }

        return _local.Position;
    }

    /// <summary>Gives a new or restored site its id. The leader calls it at every poll.</summary>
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
            // The proposal was rejected, because some members are too old for shared tables. So no table is shared, and
            // writes need not wait for an id.
        }

        _ = _identityAssigned.TrySetResult();
    }

    /// <summary>The transaction that gives a new or restored site its id; null if none is needed.</summary>
    private Transaction? FindNewIdentity()
    {
        using var rows = _local.Store.Read();
        var self = OwnSite.Read(rows);

        // The stored name, or else the one from the node's options. A cluster with neither is not a site.
        var name = self?.Name ?? _options.Site;

        // Cluster is the id of the cluster that generated the site's id. A restored cluster has another one.
        var hasIdOfThisCluster = self?.Cluster == _options.ClusterId;
        if (name is null || hasIdOfThisCluster)
        {
            return null;
        }

        // Generate the new id, and store it unless the row has changed meanwhile.
        var namedTime = _options.SkipsReplacedEvents ? _local.Now : (long?)null;
        var identity = WithFormat(OwnSite.For(name, _options.ClusterId, known: self, namedTime));
        var identityUpdate = identity.ToConditionalWrite(rows);

        // A restored cluster may be a copy for a test, which must not touch the live sites. So the same transaction
        // suspends its links to all other sites, unless an operator has said that it replaces the site.
        var isRestored = self is not null;
        var otherSites = SiteRow.ReadAll(rows).Others;
        var sitesToSuspend = isRestored ? otherSites : [];
        var isReplacement =
            self is { HasStrandedWrites: false } && SiteReplacement.IsConfirmed(_options.Data, _options.ClusterId);
        var suspensions = sitesToSuspend.Select(site => (site with { IsSuspended = !isReplacement }).ToPut());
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
        return configured == self ? null : configured.ToConditionalWrite(rows);
    }

    /// <summary>
    /// Sets the newest page format that the cluster's state version allows. Other sites send no newer pages than that.
    /// On a follower it changes nothing, because only the leader stores the identity.
    /// </summary>
    private OwnSite WithFormat(OwnSite self) =>
        IsLeader ? self with { Format = PageFormats.OfNode(_local.Consensus.StateVersion) } : self;
}
