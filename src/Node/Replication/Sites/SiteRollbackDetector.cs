using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Detects that this site was rolled back: another site has transactions from it that it no longer has itself.
/// </summary>
/// <remarks>
/// Example: site B has applied the changes of A up to revision 100, and then the disks of A are rolled back to revision
/// 90. The next page from B confirms revision 100, which A does not have, or has with another time. So A takes a new
/// id. The link at B then discards its position, and copies the tables of A again.
/// </remarks>
/// <param name="local">This cluster.</param>
internal sealed class SiteRollbackDetector(LocalSite local)
{
    private static readonly TimeSpan _confirmationTimeout = TimeSpan.FromSeconds(10);

    private (long Confirmed, HistoryMark? Mark) _lastChecked;

    /// <summary>
    /// Takes a new id if this site was rolled back, as after a restore. The other sites then compare all tables with
    /// it.
    /// </summary>
    /// <param name="self">This site's identity when it sent the request.</param>
    /// <param name="head">The other site's response.</param>
    /// <param name="stop">Cancels the wait.</param>
    /// <returns>Whether it was rolled back.</returns>
    public async ValueTask<bool> RecoverAsync(OwnSite self, PageHead head, CancellationToken stop)
    {
        // Most pages repeat the confirmation of the one before, which need not be checked again.
        var isAlreadyChecked = head.IsIdRetired != true && _lastChecked == (head.Confirmed, head.Mark);
        if (isAlreadyChecked || !ShowsLostTransaction(head))
        {
            _lastChecked = (head.Confirmed, head.Mark);
            return false;
        }

        // A follower may have sent the other site a revision that this leader has yet to apply. So catch up, and check
        // again.
        using var limit = new TimeLimit(_confirmationTimeout, local.Time, stop);
        _ =
            await ReadBarrier.WaitAsync(local.Consensus, limit.Token)
            ?? throw new LinkException(LinkReason.Here, "this cluster commits no writes now");
        if (!ShowsLostTransaction(head))
        {
            return false;
        }

        var newIdentity = BuildNewIdentity(self);
        // First block the writes to the rows whose home this site is, because it may have lost their latest versions.
        await HomeManager.BlockWritesAsync(local, stop);
        _ = await local.ProposeAsync(newIdentity, stop);
        return true;
    }

    /// <summary>The transaction that gives this site a new id, and records when it noticed the rollback.</summary>
    private Transaction BuildNewIdentity(OwnSite self)
    {
        using var rows = local.Store.Read();
        if (OwnSite.Read(rows) is not { } current || current.Id != self.Id)
        {
            // The link to a third site has noticed the same rollback.
            throw new LinkException(LinkReason.Starting, "this site has taken a new id meanwhile");
        }

        // OwnSite.For generates a new id only if the stored cluster id differs from the current one, as after a
        // restore. Inverting the stored one's bits makes it differ.
        var asIfRestored = current with
        {
            Cluster = ~current.Cluster,
            SetBackTime = local.Now,
        };
        return OwnSite.For(self.Name, current.Cluster, asIfRestored).ToReplace(rows);
    }

    // Whether the other site knows a later id of this site (IsIdRetired; null from a site that is too old to report
    // it), a later revision, or another transaction at the same revision.
    private bool ShowsLostTransaction(PageHead head)
    {
        using var rows = local.Store.Read();
        return head.IsIdRetired == true
            || head.Confirmed > rows.Position.Revision
            || (head.Mark is { } mark && HistoryMark.Differ(mark, HistoryMark.Of(rows, mark.Revision)));
    }
}
