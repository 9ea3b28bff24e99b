using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Detects that this site was rolled back: another site has transactions from it that it no longer has itself.
/// </summary>
/// <remarks>
/// Example: site B has applied the changes of A up to revision 100, and then the disks of A are rolled back to revision
/// 90. The next page from B confirms revision 100, which A does not have, or has on another timeline. So A takes a new
/// id. The link at B then discards its position, and copies the tables of A again.
/// </remarks>
/// <param name="local">This cluster.</param>
internal sealed class SiteRollbackDetector(LocalSite local)
{
    private static readonly TimeSpan _confirmationTimeout = TimeSpan.FromSeconds(10);

    /// <summary>The confirmation in the last page that showed no rollback.</summary>
    private (long Confirmed, LinkPosition? Mark) _lastChecked;

    /// <summary>
    /// Gives this site a new id if a page shows that it was rolled back. The other sites then treat it like a restored
    /// one: they copy its tables again, and send back the writes that it has lost. If that could
    /// delete writes which only this site has, it also suspends its links.
    /// </summary>
    /// <param name="self">This site's identity when it sent the request.</param>
    /// <param name="other">The local row about the other site.</param>
    /// <param name="head">
    /// The head of the other site's response. <c>Confirmed</c> is the last revision of this site that it has applied,
    /// and <c>ConfirmedMark</c> is that transaction's position. <c>IsIdRetired</c> says that it has seen this site
    /// replace the id in the request; an older release sends null.
    /// </param>
    /// <returns>Whether it was rolled back.</returns>
    /// <exception cref="LinkException">It could not be decided or recorded now. The link tries again.</exception>
    public async ValueTask<bool> TakeNewIdIfRolledBackAsync(
        OwnSite self,
        SiteRow other,
        PageHead head,
        CancellationToken stop
    )
    {
        // Most pages repeat the confirmation of the one before, which need not be checked again.
        var isAlreadyChecked = head.IsIdRetired != true && _lastChecked == (head.Confirmed, head.ConfirmedMark);
        if (isAlreadyChecked || !ShowsLostTransaction(head))
        {
            _lastChecked = (head.Confirmed, head.ConfirmedMark);
            return false;
        }

        // A follower may have sent the other site a revision that this leader has yet to apply. So catch up, and check
        // again.
        using var limit = new TimeLimit(_confirmationTimeout, local.Time, stop);
        if (await ReadBarrier.WaitAsync(local.Consensus, limit.Token) is null)
        {
            // No majority has confirmed the leader in time.
            throw new LinkException(LinkReason.Here, "this cluster commits no writes now");
        }

        if (!ShowsLostTransaction(head))
        {
            return false;
        }

        var newIdentity = BuildNewIdentity(self, other, head);

        // This site may have lost the latest versions of the rows whose home it is, so their writes must wait until it
        // has caught up. Block them first: once the id is new, no page shows the rollback any more.
        await HomeManager.BlockWritesAsync(local, stop);
        _ = await local.ProposeAsync(newIdentity, stop);
        return true;
    }

    /// <summary>The transaction that gives this site a new id, and records when it noticed the rollback.</summary>
    private Transaction BuildNewIdentity(OwnSite self, SiteRow other, PageHead head)
    {
        using var rows = local.Store.Read();
        if (OwnSite.Read(rows) is not { } current || current.Id != self.Id)
        {
            // The link to a third site has noticed the same rollback.
            throw new LinkException(LinkReason.Starting, "this site has taken a new id meanwhile");
        }

        // A new id is generated below only if the stored cluster id differs from the current one, as after a
        // restore. Inverting the stored one's bits makes it differ. SetBackTime raises the warning for operators.
        var asIfRestored = current with
        {
            Cluster = ~current.Cluster,
            SetBackTime = local.Now,
        };

        var isStranded = (head.Returns ?? []).Any(one => one.StrandsWritesOf(rows, current, other.Confirmed));
        var identity = OwnSite.For(self.Name, cluster: current.Cluster, known: asIfRestored);

        // The transaction writes the site's row, unless that has changed since it was read. It must suspend the links
        // too, because the other sites copy the tables as soon as they see the new id.
        var write = (identity with { HasStrandedWrites = isStranded }).ToConditionalWrite(rows);
        var suspended = isStranded ? SiteRow.ReadAll(rows).Others : [];
        var suspensions = suspended.Select(static site => (site with { IsSuspended = true }).ToPut());
        return write with { Then = [.. write.Then, .. suspensions] };
    }

    /// <summary>Whether the other site knows of a transaction of this site that is missing here.</summary>
    private bool ShowsLostTransaction(PageHead head)
    {
        using var rows = local.Store.Read();

        // The lost transaction may be the one that replaced this site's id. Not every confirmation has a position.
        return head.IsIdRetired == true
            || head.Confirmed > rows.Position.Revision
            || head.ConfirmedMark?.IsLostIn(rows) == true;
    }
}
