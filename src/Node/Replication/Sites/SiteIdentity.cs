using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Keeps this cluster's <see cref="OwnSite"/> up to date: its id after a restore, and its page format after an upgrade.
/// </summary>
/// <remarks>
/// A site keeps its lineage for as long as its name. Its id names one history of it. This class draws a new id after a
/// restore, and <c>SiteRollbackDetector</c> does so after a rollback. The id also stamps the site's writes, unless
/// <see cref="SpareOrigin"/> has chosen another origin.
/// </remarks>
internal sealed class SiteIdentity
{
    private readonly TaskCompletionSource _assigned = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly LocalSite _local;
    private readonly NodeOptions _options;

    public SiteIdentity(LocalSite local, NodeOptions options)
    {
        (_local, _options) = (local, options);
        if (FindNewIdentity() is null)
        {
            _assigned.SetResult();
        }
    }

    /// <summary>Writes wait for this. If the site needs a new id, only <c>EnsureAsync</c> completes it.</summary>
    public Task Assigned => _assigned.Task;

    /// <summary>Gives a new or restored site its id. The leader calls it at every poll.</summary>
    public async Task EnsureAsync(CancellationToken leadershipEnded)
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

        _ = _assigned.TrySetResult();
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

        // A new cluster may take the name of a lost one, and then receives that one's writes from the other sites. With
        // --skip-replaced-events, subscriptions skip those from before namedTime. A restore keeps the stored time.
        var namedTime = _options.SkipsReplacedEvents ? _local.Now : (long?)null;
        var identity = WithFormat(OwnSite.For(name, _options.ClusterId, known: self, namedTime));
        var identityUpdate = identity.ToConditionalWrite(rows);

        // A restored cluster may be a copy for a test, which must not touch the live sites. So the same transaction
        // suspends its links to all other sites, unless an operator has restored it with --replace-site. Stranded
        // writes overrule that option: a merge could delete them, so the operator must first save the rows.
        var isRestored = self is not null;
        var otherSites = SiteRow.ReadAll(rows).Others;
        var sitesToSuspend = isRestored ? otherSites : [];
        var isReplacement =
            self is { HasStrandedWrites: false } && SiteReplacement.IsConfirmed(_options.Data, _options.ClusterId);
        var suspensions = sitesToSuspend.Select(site => (site with { IsSuspended = !isReplacement }).ToPut());
        return identityUpdate with { Then = [.. identityUpdate.Then, .. suspensions] };
    }

    /// <summary>
    /// The transaction that records which page format this site accepts; null if its row is up to date. The leader
    /// calls this at every poll while it knows another site.
    /// </summary>
    public Transaction? FindNewFormat()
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
        _local.Consensus.LedTerm != 0 ? self with { Format = PageFormats.OfNode(_local.Consensus.StateVersion) } : self;
}
