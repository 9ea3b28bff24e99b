using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Keeps the row <see cref="OwnSite"/> up to date, which says who this cluster is among the sites that share tables. On
/// the leader, <c>SiteLeader</c> polls it for two things: an id for a new or restored site, and its migration after
/// an upgrade.
/// </summary>
/// <remarks>
/// A restored site has lost its latest writes, and will use their revision numbers again. Its new id tells the other
/// sites that their positions in its log are void. It also keeps new writes from seeming to replace the lost ones. So
/// clients may not write until the id is stored.
/// </remarks>
internal sealed class SiteIdentity
{
    private readonly TaskCompletionSource _assigned = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly LocalSite _local;
    private readonly NodeOptions _options;
    private readonly Func<IRowReader, Transaction?> _findMigration;

    /// <summary>The last revision at which no migration was due.</summary>
    private long _migratedAt = -1;

    public SiteIdentity(LocalSite local, NodeOptions options, Func<IRowReader, Transaction?> findMigration)
    {
        (_local, _options, _findMigration) = (local, options, findMigration);
        if (FindNewIdentity() is null)
        {
            _assigned.SetResult();
        }
    }

    /// <summary>Completes once the site has its id, or at once if it needs no new one. Writes wait for it.</summary>
    public Task Assigned
    {
        get
        {
            // A follower learns only from the rows that its leader has stored the id.
            if (!_assigned.Task.IsCompleted)
            {
                using var rows = _local.Store.Read();
                if (OwnSite.Read(rows)?.Cluster == _options.ClusterId)
                {
                    _ = _assigned.TrySetResult();
                }
            }

            return _assigned.Task;
        }
    }

    /// <summary>
    /// Whether the site's row has the current format and merge rules. It can turn false again, because a leader of
    /// 0.8.0 names a site without them. Every write asks, so the row is read only after a site's row has changed.
    /// </summary>
    public bool IsMigrated
    {
        get
        {
            if (Volatile.Read(ref _migratedAt) >= _local.Store.SiteRevisions.Links)
            {
                return true;
            }

            using var rows = _local.Store.Read();
            if (_findMigration(rows) is not null)
            {
                return false;
            }

            Volatile.Write(ref _migratedAt, rows.Position.Revision);
            return true;
        }
    }

    /// <summary>Stores the current format and merge rules if the site's row lacks them.</summary>
    public Task MigrateAsync(CancellationToken leadershipEnded)
    {
        using var rows = _local.Store.Read();
        return _findMigration(rows) is { } migration
            ? _local.ProposeAsync(migration, leadershipEnded)
            : Task.CompletedTask;
    }

    /// <summary>Gives a new or restored site its id. The leader calls it at every poll.</summary>
    public async Task EnsureAsync(CancellationToken leadershipEnded)
    {
        if (FindNewIdentity() is { } identityUpdate)
        {
            // Clients may write as soon as the new id is stored. So first block writes to the rows that only this
            // site may write (whose home it is), because a restored site may lack their latest versions.
            await HomeManager.BlockWritesAsync(_local, leadershipEnded);
            _ = await _local.ProposeAsync(identityUpdate, leadershipEnded);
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

        var identity = SiteFormat
            .Adopt(OwnSite.For(name, _options.ClusterId, known: self, namedTime: _local.Now))
            .WithFirstRun(_local.Consensus.LedTerm);
        var identityUpdate = identity.ToConditionalWrite(rows);
        return identityUpdate with { Then = [.. identityUpdate.Then, .. SuspendLinksIfRestored(rows, self)] };
    }

    /// <summary>
    /// A restored cluster may be a copy for a test, which must not touch the live sites. So these writes suspend its
    /// links to all other sites, unless an operator has restored it with <c>--replace-site</c>.
    /// </summary>
    /// <param name="stored">The identity from before the restore; null for a new site.</param>
    private IEnumerable<Operation> SuspendLinksIfRestored(IRowReader rows, OwnSite? stored)
    {
        var isRestored = stored is not null;
        var otherSites = SiteRow.ReadAll(rows).Others;
        var sitesToUpdate = isRestored ? otherSites : [];

        // The option is ignored if the site has writes that a merge could delete. The operator must first save those.
        var isReplacement =
            stored is { HasStrandedWrites: false } && SiteReplacement.IsConfirmed(_options.Data, _options.ClusterId);
        return sitesToUpdate.Select(site => (site with { IsSuspended = !isReplacement }).ToPut());
    }
}
