using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Makes this site stamp its writes with a spare origin (writer id), from a restart of the complete cluster until it
/// has caught up with all other sites.
/// </summary>
/// <remarks>
/// A stamp claims to supersede all earlier writes of its origin. A starting cluster can't tell whether its folders were
/// rolled back, and under its usual origin it would replace the writes that it has lost without a conflict.
/// <para>
/// Example: site A writes a row, B receives that write, and the disks of A are rolled back to before it. Now A writes
/// the row again. Under the same origin, B would take the new write as the successor of the first, and drop the first.
/// Under a spare origin the two writes are concurrent, and the table's conflict rule applies.
/// </para>
/// <para>
/// The leader calls <see cref="AcquireAsync"/> and <see cref="ReleaseAsync"/> at each poll. On every node, writes wait
/// until <see cref="IsSafe"/> is true. They also wait a moment for the other sites, so with working links no row gets
/// the spare origin, and a home has its lost writes back before it decides.
/// </para>
/// </remarks>
/// <param name="local">This cluster.</param>
/// <param name="linkOf">The state of the link to a site; null for none.</param>
/// <param name="blocksHomes">Whether a home writes only once it has caught up, however long that takes.</param>
internal sealed class SpareOrigin(LocalSite local, Func<string, LinkState?> linkOf, bool blocksHomes)
{
    /// <summary>How long writes wait at most for a site that neither responds nor rejects the connection.</summary>
    private static readonly TimeSpan _maxWait = TimeSpan.FromSeconds(2);

    private readonly TaskCompletionSource _decided = new(TaskCreationOptions.RunContinuationsAsynchronously);

    // The cluster's clock and the applied revision when this node started.
    private readonly long _startTime = local.Now;
    private readonly long _startRevision = local.Store.Applied.Revision;

    /// <summary>The timestamp at which this node switched to the spare origin; null if it has not.</summary>
    private long? _acquiredAt;

    /// <summary>The term of a leader that was alive after this node's start. No restart lies within a term.</summary>
    private long _liveTerm = long.MaxValue;

    /// <summary>The last term in which this node has led, and has shown its decision.</summary>
    private long _shownTerm;

    /// <summary>Completes once a leader has decided under which origin the cluster writes.</summary>
    public Task Decided => _decided.Task;

    /// <summary>Whether writes are waiting for the first responses of the other sites.</summary>
    public bool IsWaitingForSites => _acquiredAt is not null && !Decided.IsCompleted;

    /// <summary>
    /// Whether the cluster's state version has spare origins. Below it, members of an older release would ignore one,
    /// so the site always writes under its usual origin.
    /// </summary>
    private bool IsSupported => Writable.At(local.Consensus.StateVersion).SpareOrigin;

    /// <summary>Whether writing is safe: no stamp could claim to supersede a lost write.</summary>
    public bool IsSafe()
    {
        if (Decided.IsCompleted || !IsSupported)
        {
            return true;
        }

        using var rows = local.Store.Read();

        // A leader decides in AcquireAsync. A follower knows that one has, once it sees a write from after its own
        // start. LedTerm is 0 on a node that does not lead.
        var isLeader = local.Consensus.LedTerm != 0;
        if (!isLeader && HasClusterContinued(rows))
        {
            _ = _decided.TrySetResult();
            return true;
        }

        // The decision is still open, so writes must wait, unless this cluster shares nothing.
        var isNoSite = rows.SizeOf(SystemTables.Sites).Rows == 0;
        return isNoSite;
    }

    /// <summary>
    /// Waits for a live leader. In an idle cluster no write follows this node's start, so only that leader's decision
    /// tells a rolling restart from a complete one. That is worth its cost only if a wrong guess blocks the homes.
    /// </summary>
    public async Task FindLiveLeaderAsync(CancellationToken stop)
    {
        if (blocksHomes && await local.Consensus.ConfirmLeadershipAsync(stop) is not null)
        {
            Volatile.Write(ref _liveTerm, local.Consensus.Leadership.Term);
        }
    }

    /// <summary>
    /// Rewrites the site's row once in each term, for <see cref="FindLiveLeaderAsync"/> on the followers. The leader
    /// must have called <see cref="AcquireAsync"/>.
    /// </summary>
    public async Task ShowDecisionAsync(CancellationToken stop)
    {
        var term = local.Consensus.LedTerm;
        if (blocksHomes && IsSupported && term != _shownTerm && FindRewrite() is { } rewrite)
        {
            await local.WriteOriginAsync(rewrite, stop);
            _shownTerm = term;
        }
    }

    /// <summary>Switches to a spare origin if this node is the first leader since the cluster started.</summary>
    public async Task AcquireAsync(CancellationToken stop)
    {
        if (Decided.IsCompleted)
        {
            return;
        }

        if (_acquiredAt is { } acquiredAt)
        {
            if (local.Time.GetElapsedTime(acquiredAt) >= _maxWait)
            {
                _ = _decided.TrySetResult();
            }

            return;
        }

        if (IsSupported)
        {
            // Apply the committed log first. It may add other sites that the rows on disk don't have yet, and without
            // any other site no spare origin would be chosen.
            await local.Consensus.WaitForAppliedAsync(local.Consensus.Status.CommitIndex, stop);
            if (FindAcquisition() is { } acquisition)
            {
                if (blocksHomes)
                {
                    await HomeManager.BlockWritesAsync(local, stop);
                }

                await local.WriteOriginAsync(acquisition, stop);
                _acquiredAt = local.Time.GetTimestamp();
                return;
            }
        }

        _ = _decided.TrySetResult();
    }

    /// <summary>
    /// Returns to the usual origin once this site has all that the others have. Lets writes pass once no link is still
    /// on its way there.
    /// </summary>
    public async Task ReleaseAsync(CancellationToken stop)
    {
        // The links are looked at first, so that one which catches up in between does not end the wait too early.
        var hasTriedAll = IsWaitingForSites && HasTriedAllSites();
        if (FindRelease() is { } release)
        {
            await local.WriteOriginAsync(release, stop);
        }

        if (hasTriedAll)
        {
            _ = _decided.TrySetResult();
        }
    }

    private Transaction? FindRewrite()
    {
        using var rows = local.Store.Read();
        return OwnSite.Read(rows)?.ToConditionalWrite(rows);
    }

    private bool HasTriedAllSites()
    {
        using var rows = local.Store.Read();
        return SiteRow
            .ReadAll(rows)
            .Others.All(site =>
                linkOf(site.Name) is { CaughtUpHead: not null } or { Fault.Reason: not LinkReason.Starting }
            );
    }

    /// <summary>The transaction that ends the use of a spare origin; null if there is none, or it must stay.</summary>
    private Transaction? FindRelease()
    {
        using var rows = local.Store.Read();
        if (OwnSite.Read(rows) is not { } self || self.Origin == self.UsualOrigin)
        {
            return null;
        }

        // Any linked site may have been added to a table by a change that this one has lost.
        var tables = SitePageBuilder.SharedTables(rows, local.Definitions).ToList();
        var hasHeardAll = SiteRow.ReadAll(rows).Others.All(site => linkOf(site.Name)?.CaughtUpHead is not null);
        if (!hasHeardAll || !tables.TrueForAll(table => HasAllWritesOf(table, self)))
        {
            return null;
        }

        // A changed definition may have dropped a site that was never heard. That site may return with lost writes of
        // the usual origin, so the spare one takes its place for good.
        var mayHaveDroppedSite = tables.Exists(table => WasRedefinedAfter(rows, table, self.SpareSince ?? 0));
        var usual = mayHaveDroppedSite ? self.Origin : self.UsualOrigin;
        var release = (self with { Origin = usual, UsualOrigin = usual, SpareSince = null }).ToConditionalWrite(rows);
        return !mayHaveDroppedSite && OriginReturn.Of(rows, self) is { } made
            ? KnownReturns.Read(rows).With([made]).AddTo(release)
            : release;
    }

    /// <summary>Blocking and unblocking a home also write the definition, but leave its edition as it is.</summary>
    private bool WasRedefinedAfter(IRowReader rows, Table table, long revision)
    {
        if (table.Revision <= revision)
        {
            return false;
        }

        var isRetained = revision >= Math.Max(1, rows.OldestRevision);
        var before = isRetained ? local.Definitions.Find(rows, table.Name, revision)?.Definition : null;
        var now = table.Definition;
        return before is null
            || before.Sharing with { IsHeld = now.Sharing.IsHeld } != now.Sharing
            || !before.Sites.SequenceEqual(now.Sites);
    }

    /// <summary>
    /// Whether all that a table's other sites have of it is here. A site without a link is unheard, so removing it
    /// proves nothing. A caught-up head lists only the tables that its link follows.
    /// </summary>
    private bool HasAllWritesOf(Table table, OwnSite self) =>
        table.Definition.Sites.All(site =>
            site == self.Name || linkOf(site)?.CaughtUpHead?.Tables.Any(remote => remote.Name == table.Name) == true
        );

    /// <summary>
    /// The transaction that switches to a new spare origin. Null if there is no other site, or if another leader has
    /// already decided, as when only this node has restarted.
    /// </summary>
    private Transaction? FindAcquisition()
    {
        using var rows = local.Store.Read();
        var (self, others) = SiteRow.ReadAll(rows);
        if (self is null || HasClusterContinued(rows))
        {
            return null;
        }

        if (others.IsEmpty && !SitePageBuilder.SharedTables(rows, local.Definitions).Any())
        {
            return null;
        }

#if CHAOS
        if (Mutant.Is(SiteMutants.NoSpareOrigin))
        {
            return null;
        }

#endif
        // Each start draws a new origin. No earlier one is safe to use again, because a rollback also erases the
        // knowledge of which ones have written since.
        ulong spare;
        do
        {
            spare = SiteIds.New(self.Name);
        } while (spare == self.Id || spare == self.Origin || spare == self.UsualOrigin);
        Invariant.Holds(SiteNames.AreOfOneSite(spare, self.Id), "a spare origin is another one of this site");
        var since = self.SpareSince ?? rows.Position.Revision;
        return (self with { Origin = spare, SpareSince = since }).ToConditionalWrite(rows);
    }

    /// <summary>Whether a leader has decided since this node started, or one that was still alive then.</summary>
    /// <remarks>
    /// Any write of another leader shows that. This leader's own jobs may write before it decides, so of its timeline
    /// only the site's row counts. The time is checked too, because a starting node applies entries from before.
    /// </remarks>
    private bool HasClusterContinued(IRowReader rows)
    {
        var revision = rows.Position.Revision;
        var ofOwnRow = rows.Get(SystemTables.Sites, OwnSite.Key, revision)?.Revision ?? 0;
        var decidedOn = rows.Timelines.Listed.LastOrDefault(timeline => timeline.First <= ofOwnRow);
        if (decidedOn.Id != 0 && decidedOn.Term >= Volatile.Read(ref _liveTerm))
        {
            return true;
        }

        if (rows.Timelines.Last is { Id: not 0 } last && last.Term == local.Consensus.LedTerm)
        {
            revision = Math.Max(last.First - 1, ofOwnRow);
        }

        return revision > _startRevision && LinkPosition.Of(rows, revision)?.Time > _startTime;
    }
}
