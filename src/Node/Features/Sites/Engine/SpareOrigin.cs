using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Step 2 of the protection against rolled-back disks: makes this site stamp its writes with a spare origin (writer
/// id), from a restart of the complete cluster until it has caught up with all other sites. Step 1 detects that restart
/// (<see cref="RestartEvidence"/>), and step 3 records the return to the usual origin (<see cref="OriginReturn"/>).
/// </summary>
/// <remarks>
/// Each write of a shared row has a stamp: its time and its origin. Other sites take a write to replace all earlier
/// writes of that row by the same origin. A starting cluster can't tell whether its disks were rolled back. Under its
/// usual origin, it would then silently replace writes that it has lost and never read.
/// <para>
/// Example: site A writes a row, B receives that write, and the disks of A are rolled back to before it. Now A writes
/// the row again. Under the same origin, B would take the new write as the successor of the first, and drop the first.
/// Under a spare origin the two writes are concurrent, and the table's conflict rule applies.
/// </para>
/// <para>
/// The site's own row (<see cref="OwnSite"/>) has the <c>Origin</c> in use, the <c>UsualOrigin</c>, and the revision of
/// the switch, <c>SpareSince</c>. At each poll the leader calls <see cref="AcquireAsync"/>, <see cref="ReleaseAsync"/>
/// and <see cref="ShowChoiceAsync"/>, in that order. Writes wait for <see cref="IsSafe"/> on every node, which passes
/// through the <see cref="Stage"/>s once after its start.
/// </para>
/// </remarks>
/// <param name="linkOf">The state of the link to a site; null for none.</param>
internal sealed class SpareOrigin(LocalSite local, Func<string, LinkState?> linkOf)
{
    /// <summary>How long writes wait at most for a site that neither responds nor rejects the connection.</summary>
    private static readonly TimeSpan _maxWait = TimeSpan.FromSeconds(2);

    private readonly TaskCompletionSource _writesMayPass = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly RestartEvidence _restart = new(local.Now, local.Store.Applied.Revision);

    /// <summary>The timestamp at which this node switched to the spare origin; null if it has not.</summary>
    private long? _switchedAt;

    private enum Stage
    {
        /// <summary>
        /// Writes wait. This ends when the node finds that a leader has chosen the origin, or when it leads and chooses
        /// one itself.
        /// </summary>
        Undecided,

        /// <summary>
        /// This node has chosen a spare origin as the leader. Writes wait a moment for the other sites. If those
        /// respond, the site has its lost writes and its usual origin back before any client writes.
        /// </summary>
        Switched,

        /// <summary>Writes pass, under whichever origin the site's row names. This stage is final.</summary>
        Decided,
    }

    public Task WritesMayPass => _writesMayPass.Task;

    public bool IsWaitingForSites => Current == Stage.Switched;

    private Stage Current =>
        WritesMayPass.IsCompleted ? Stage.Decided
        : _switchedAt is null ? Stage.Undecided
        : Stage.Switched;

    /// <summary>Whether clients may write, because the origin for the time since this start is chosen.</summary>
    public bool IsSafe()
    {
        if (Current == Stage.Decided)
        {
            return true;
        }

        using var rows = local.Store.Read();

        // A leader changes its stage in AcquireAsync. LedTerm is 0 on a node that does not lead.
        var isLeader = local.Consensus.LedTerm != 0;
        if (!isLeader && HasClusterContinued(rows))
        {
            BecomeDecided();
            return true;
        }

        // Writes must wait, unless this cluster shares nothing.
        var isNoSite = rows.SizeOf(SystemTables.Sites).Rows == 0;
        return isNoSite;
    }

    /// <summary>
    /// If this node is the first leader since the cluster started, it blocks this site's homes and switches to a spare
    /// origin.
    /// </summary>
    public async Task AcquireAsync(CancellationToken stop)
    {
        if (Current == Stage.Decided)
        {
            return;
        }

        // Once it has switched, only the timeout is left to check.
        if (_switchedAt is { } switchedAt)
        {
            if (local.Time.GetElapsedTime(switchedAt) >= _maxWait)
            {
                BecomeDecided();
            }

            return;
        }

        // Apply the committed log first. It may add other sites that the rows on disk don't have yet, and without any
        // other site no spare origin would be chosen.
        await local.Consensus.WaitForAppliedAsync(local.Consensus.Status.CommitIndex, stop);
        if (BuildSwitchToSpare() is not { } switchToSpare)
        {
            BecomeDecided();
            return;
        }

        // The site can't know whether it was rolled back or failed over, so another site may have granted its keys.
        await HomeManager.BlockWritesAsync(local, stop);
        _ = await local.ProposeAsync(switchToSpare, stop);
        BecomeSwitched();
    }

    /// <summary>
    /// Returns to the usual origin once this site has all that the others have. It also lets the waiting writes pass
    /// once every link has either caught up or failed.
    /// </summary>
    public async Task ReleaseAsync(CancellationToken stop)
    {
        // Check the links before trying to release. In the other order, a link could catch up between the two steps,
        // and the waiting writes would needlessly pass under the spare origin.
        var endsWait = IsWaitingForSites && HasEachLinkCaughtUpOrFailed();
        if (BuildEndOfSpare() is { } release)
        {
            _ = await local.ProposeAsync(release, stop);
        }

        if (endsWait)
        {
            BecomeDecided();
        }
    }

    /// <summary>
    /// Rewrites the site's row once in each term, to show that this leader has chosen its origin and its run. In an
    /// idle cluster, no other write would tell a restarted node that the rest kept running, and it would block the
    /// site's homes once it leads.
    /// </summary>
    public Task ShowChoiceAsync(CancellationToken stop)
    {
        var term = local.Consensus.LedTerm;
        using var rows = local.Store.Read();
        if (term == 0 || OwnSite.Read(rows) is not { } self || self.RunTerm == term)
        {
            return Task.CompletedTask;
        }

        var run = _restart.LiveRunOf(self) ?? SiteIds.New(self.Name);
        return local.ProposeAsync((self with { Run = run, RunTerm = term }).ToConditionalWrite(rows), stop);
    }

    /// <summary>
    /// Runs once at the start. It finds the current leader's term, by which this node recognizes the write of that
    /// leader's <see cref="ShowChoiceAsync"/>.
    /// </summary>
    public async Task FindLiveLeaderAsync(CancellationToken stop)
    {
        if (await local.Consensus.ConfirmLeadershipAsync(stop) is not null)
        {
            _restart.OnLeaderConfirmed(local.Consensus.Leadership.Term);
        }
    }

    /// <inheritdoc cref="RestartEvidence.LiveRunOf"/>
    public ulong? ReadLiveRun()
    {
        using var rows = local.Store.Read();
        return _restart.LiveRunOf(OwnSite.Read(rows));
    }

    private void BecomeSwitched()
    {
        Expect.That(_switchedAt is null, "a node switches to a spare origin once after its start");
        _switchedAt = local.Time.GetTimestamp();
    }

    private void BecomeDecided() => _writesMayPass.TrySetResult();

    private bool HasClusterContinued(IRowReader rows) =>
        _restart.Find(rows, local.Consensus.LedTerm) != RestartEvidence.Kind.None;

    /// <summary>
    /// The transaction that switches to a new spare origin. Null if there is no other site, or if only this node has
    /// restarted.
    /// </summary>
    private Transaction? BuildSwitchToSpare()
    {
        using var rows = local.Store.Read();
        var (self, others) = SiteRow.ReadAll(rows);
        if (self is null || HasClusterContinued(rows))
        {
            return null;
        }

        if (others.IsEmpty && !local.Definitions.Shared(rows).Any())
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
        // knowledge of which ones have written since. The site's id was its first origin.
        ulong spare;
        do
        {
            spare = SiteIds.New(self.Name);
        } while (spare == self.Id || spare == self.Origin || spare == self.UsualOrigin);
        Expect.That(SiteNames.AreOfOneSite(spare, self.Id), "a spare origin is another one of this site");
        var since = self.SpareSince ?? rows.Position.Revision;
        return (self with { Origin = spare, SpareSince = since }).ToConditionalWrite(rows);
    }

    /// <summary>
    /// A link has a <c>CaughtUpHead</c> once it has reached the other site's newest revision.
    /// </summary>
    private bool HasEachLinkCaughtUpOrFailed()
    {
        using var rows = local.Store.Read();
        return SiteRow
            .ReadAll(rows)
            .Others.All(site =>
                linkOf(site.Name) is { } link && (link.CaughtUpHead is not null || link.HasFailed(site))
            );
    }

    /// <summary>The transaction that ends the use of a spare origin; null if there is none, or it must stay.</summary>
    private Transaction? BuildEndOfSpare()
    {
        using var rows = local.Store.Read();
        if (OwnSite.Read(rows) is not { } self || self.Origin == self.UsualOrigin)
        {
            return null;
        }

        // Wait for every linked site, even one that shares no table: the rollback may have erased the change that
        // shared one with it.
        var tables = local.Definitions.Shared(rows).ToList();
        var hasCaughtUpWithAll = SiteRow.ReadAll(rows).Others.All(site => linkOf(site.Name)?.CaughtUpHead is not null);
        if (!hasCaughtUpWithAll || !tables.TrueForAll(table => HasAllWritesOf(table, self)))
        {
            return null;
        }

        // A table that was redefined since the switch may have lost a site with which this one never caught up. That
        // site may come back with lost writes of the usual origin, so that origin is never safe again. The spare one
        // takes its place.
        var mayHaveDroppedSite = tables.Exists(table => WasRedefinedAfter(rows, table, self.SpareSince ?? 0));
        if (mayHaveDroppedSite)
        {
            return (self with { UsualOrigin = self.Origin, SpareSince = null }).ToConditionalWrite(rows);
        }

        // The same transaction records the return to the usual origin. If newer disks of this site turn up later, they
        // learn from that record that their unreplicated writes are at risk (see OriginReturn).
        var release = (self with { Origin = self.UsualOrigin, SpareSince = null }).ToConditionalWrite(rows);
        return OriginReturn.Of(rows, self) is { } originReturn
            ? KnownReturns.Read(rows).With([originReturn]).AddTo(release)
            : release;
    }

    /// <summary>
    /// Whether a table's sites or sharing may have changed after a revision. Blocking and unblocking its homes
    /// (<c>Sharing.IsHeld</c>) also write the definition, and don't count.
    /// </summary>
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
    /// Whether this site has caught up with every other site of a table. It is false while one of them has no link, so
    /// removing a link does not end the wait. <c>CaughtUpHead</c> lists the tables whose changes have all arrived.
    /// </summary>
    private bool HasAllWritesOf(Table table, OwnSite self) =>
        table.Definition.Sites.All(site =>
            site == self.Name || linkOf(site)?.CaughtUpHead?.Tables.Any(remote => remote.Name == table.Name) == true
        );
}
