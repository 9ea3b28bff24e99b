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
/// The leader calls <see cref="AcquireAsync"/> and <see cref="ReleaseAsync"/> at each poll. On every node, writes of
/// shared rows wait until <see cref="IsSafe"/> is true.
/// </para>
/// </remarks>
/// <param name="local">This cluster.</param>
internal sealed class SpareOrigin(LocalSite local)
{
    private readonly TaskCompletionSource _decided = new(TaskCreationOptions.RunContinuationsAsynchronously);

    // The cluster's clock and the applied revision when this node started.
    private readonly long _startTime = local.Now;
    private readonly long _startRevision = local.Store.Applied.Revision;

    /// <summary>Completes once a leader has decided under which origin the cluster writes.</summary>
    public Task Decided => _decided.Task;

    /// <summary>
    /// Whether the cluster's state version has spare origins. Below it, members of an older release would ignore one,
    /// so the site always writes under its usual origin.
    /// </summary>
    private bool IsSupported => local.Consensus.StateVersion >= EntryFormats.OfSpareOrigin;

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

    /// <summary>Switches to a spare origin if this node is the first leader since the cluster started.</summary>
    public async Task AcquireAsync(CancellationToken stop)
    {
        if (Decided.IsCompleted)
        {
            return;
        }

        if (IsSupported)
        {
            // Apply the committed log first. It may add other sites that the rows on disk don't have yet, and without
            // any other site no spare origin would be chosen.
            await local.Consensus.WaitForAppliedAsync(local.Consensus.Status.CommitIndex, stop);
            if (FindAcquisition() is { } acquisition)
            {
                await local.WriteOriginAsync(acquisition, stop);
            }
        }

        _ = _decided.TrySetResult();
    }

    /// <summary>Returns to the usual origin once no other site has a write that this one has lost.</summary>
    /// <param name="caughtUpHead">
    /// Returns the head of a site's last page, if all its changes up to there have arrived; otherwise null.
    /// </param>
    /// <param name="stop">Cancels the wait.</param>
    public async Task ReleaseAsync(Func<string, PageHead?> caughtUpHead, CancellationToken stop)
    {
        Transaction release;
        using (var rows = local.Store.Read())
        {
            // The site's own row has its usual origin in Id, and the spare one in Origin, which is null for none.
            if (OwnSite.Read(rows) is not { Origin: not null } self)
            {
                return;
            }

            // Any other site may have a write that this one has lost, until all its changes have arrived.
            if (SiteRow.ReadAll(rows).Others.Any(site => caughtUpHead(site.Name) is null))
            {
                return;
            }

            // The transaction writes the row, unless it has changed since it was read.
            release = (self with { Origin = null }).ToConditionalWrite(rows);
        }

        await local.WriteOriginAsync(release, stop);
    }

    /// <summary>
    /// The transaction that switches to a new spare origin. Null if there is no other site, or if another leader has
    /// already decided, as when only this node has restarted.
    /// </summary>
    private Transaction? FindAcquisition()
    {
        using var rows = local.Store.Read();
        var (self, others) = SiteRow.ReadAll(rows);
        if (self is null || others.IsEmpty || HasClusterContinued(rows))
        {
            return null;
        }

        // Each start draws a new origin. No earlier one is safe to use again, because a rollback also erases the
        // knowledge of which ones have written since. OriginLimit bounds what that adds to the rows' version vectors.
        ulong spare;
        do
        {
            spare = SiteIds.New(self.Name);
        } while (spare == self.Id || spare == self.Origin);
        Invariant.Holds(SiteNames.AreOfOneSite(spare, self.Id), "a spare origin is another one of this site");
        return (self with { Origin = spare }).ToConditionalWrite(rows);
    }

    /// <summary>Whether another leader has written since this node started, and so has already decided.</summary>
    /// <remarks>
    /// A higher revision alone does not show that, because a starting node also applies entries from before its start.
    /// So the time of the last transaction, which its <see cref="HistoryMark"/> has, is checked too.
    /// </remarks>
    private bool HasClusterContinued(IRowReader rows) =>
        rows.Position.Revision > _startRevision && HistoryMark.Of(rows, rows.Position.Revision)?.Time > _startTime;
}
