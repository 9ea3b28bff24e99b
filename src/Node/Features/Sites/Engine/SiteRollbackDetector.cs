using System.Collections.Immutable;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Identity;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Detects that this site's disks have been swapped for another copy, and gives the site a new id. Without that, the
/// other sites would not fetch the revisions whose numbers this site uses again. The evidence is in the head of each
/// page (replication response) from another site, which reports what that site knows of this one.
/// <see cref="SiteLink"/> runs this when it checks a page's head. There are two cases:
/// <list type="bullet">
/// <item>A rollback: the disks are older, and the other site has transactions that this one has lost.</item>
/// <item>Stranded writes: the disks are newer. This site has meanwhile run on an older copy, which lacked some of the
/// writes here. A write counts as replacing all earlier writes of its row by the same origin (writer id). So a merge
/// would discard the writes here in favor of those made on the older copy, although nobody there has read them. This
/// case shows in the returns. A return (<see cref="OriginReturn"/>) is the change of a run (a start of the cluster)
/// from its temporary, spare origin back to the usual one. All sites keep a list of the returns, each with the revision
/// from which its run started.</item>
/// </list>
/// </summary>
/// <remarks>
/// Example: site B has applied the changes of A up to revision 100, and then the disks of A are rolled back to revision
/// 90. The next page from B confirms revision 100, which A does not have, or has written anew since. So A takes a new
/// id. The link at B then discards its position, and copies the tables of A again.
/// </remarks>
internal sealed class SiteRollbackDetector(LocalSite local)
{
    private static readonly TimeSpan _confirmationTimeout = TimeSpan.FromSeconds(10);

    /// <summary>The revision of this site that the last page confirmed, if that showed no rollback.</summary>
    private (long Confirmed, LinkPosition? Mark) _lastChecked;

    /// <summary>
    /// Gives this site a new id if a page shows that it was rolled back. The other sites then treat it like a restored
    /// one: they copy its tables again, and send back the writes that it has lost. Stranded writes also cause a new id,
    /// and suspend the links. A link calls this for each page of the log, before it applies the page.
    /// </summary>
    /// <param name="self">This site's identity when it sent the request.</param>
    /// <param name="head">
    /// The head of the other site's response. <c>Confirmed</c> is the last revision of this site that it has applied,
    /// and <c>ConfirmedMark</c> is that transaction's position. <c>IsIdRetired</c> says that it has seen this site
    /// replace the id in the request.
    /// </param>
    /// <returns>Whether this site has taken a new id, for either reason.</returns>
    /// <exception cref="LinkException">It could not be decided or recorded now. The link tries again.</exception>
    public async ValueTask<bool> TakeNewIdIfRolledBackAsync(OwnSite self, PageHead head, CancellationToken stop)
    {
        if (head.Returns is { } returns && await SuspendIfStrandedAsync(self, returns, stop))
        {
            return true;
        }

        // Most pages repeat the confirmation of the one before, which need not be checked again.
        var isAlreadyChecked = !head.IsIdRetired && _lastChecked == (head.Confirmed, head.ConfirmedMark);
        if (isAlreadyChecked || !ShowsLostTransaction(head))
        {
            _lastChecked = (head.Confirmed, head.ConfirmedMark);
            return false;
        }

        // A follower may have sent the other site a revision that this leader has yet to apply, so check again.
        await CatchUpAsync(stop);
        if (!ShowsLostTransaction(head))
        {
            return false;
        }

        await TakeNewIdAsync(BuildNewIdentity(self, isStranded: false), stop);
        return true;
    }

    /// <summary>
    /// Stores the returns in a head that are new here. If one strands writes, the site also takes a new id and suspends
    /// its links. A stored return is never judged again, so the links stay up once an operator has resumed them.
    /// </summary>
    /// <returns>Whether one of them has stranded writes of this site.</returns>
    private async Task<bool> SuspendIfStrandedAsync(
        OwnSite self,
        ImmutableArray<OriginReturn> shown,
        CancellationToken stop
    )
    {
        var (allReturns, newReturns) = FindNewReturns(shown);
        if (newReturns.Count == 0)
        {
            return false;
        }

        // This run has stored its own returns. So a new one with this site's name is from another run.
        var ofOtherRuns = newReturns.FindAll(one => SiteNames.AreOfOneSite(one.Origin, self.Id));
#if CHAOS
        ofOtherRuns = Mutant.Is(SiteMutants.OverlookStrandedWrites) ? [] : ofOtherRuns;
#endif
        if (ofOtherRuns.Count > 0)
        {
            await CatchUpAsync(stop);
            if (HasStrandedWrites(allReturns, ofOtherRuns))
            {
                // AddTo makes a transaction store the list of returns too.
                await TakeNewIdAsync(allReturns.AddTo(BuildNewIdentity(self, isStranded: true)), stop);
                return true;
            }
        }

        var storeReturns = allReturns.AddTo(new Transaction(Requires: [], If: [], Then: [], Else: []));
        _ = await local.ProposeAsync(storeReturns, stop);
        return false;
    }

    /// <returns>The stored returns united with those in the head; and those of them that are not stored yet.</returns>
    private (KnownReturns All, List<OriginReturn> New) FindNewReturns(ImmutableArray<OriginReturn> shown)
    {
        using var rows = local.Store.Read();
        var stored = KnownReturns.Read(rows);
        var united = stored.With(shown);
        return (united, [.. united.All.Except(stored.All)]);
    }

    private bool HasStrandedWrites(KnownReturns allReturns, List<OriginReturn> ofOtherRuns)
    {
        using var rows = local.Store.Read();

        // Only a write that all sites have confirmed is safe. If just one site has it, a write of the other run may
        // have replaced it there since.
        var confirmedByAll = SiteRow.ReadAll(rows).Others.Min(static site => (long?)site.Confirmed) ?? 0;

        // The list of returns is capped for each origin. So the oldest one in a full list may hide earlier ones that
        // were dropped, and those may have stranded writes too (mayHideEarlier).
        return ofOtherRuns.Exists(one =>
            one.StrandsWrites(rows, local.Definitions, confirmedByAll, mayHideEarlier: allReturns.MayLackEarlier(one))
        );
    }

    /// <summary>Waits until this node has applied all that its own cluster has committed.</summary>
    private async Task CatchUpAsync(CancellationToken stop)
    {
        using var limit = new TimeLimit(_confirmationTimeout, local.Time, stop);
        if (await ReadBarrier.WaitAsync(local.Consensus, limit.Token) is null)
        {
            throw new LinkException(LinkReason.Here, "this cluster can't commit writes at the moment");
        }
    }

    private async Task TakeNewIdAsync(Transaction newIdentity, CancellationToken stop)
    {
        // This site may have lost the latest versions of the rows that only it may write (whose home it is). Block
        // their writes first, because once the id is new, no page shows the rollback any more.
        await HomeManager.BlockWritesAsync(local, stop);
        _ = await local.ProposeAsync(newIdentity, stop);
    }

    /// <summary>The transaction that gives this site a new id, and records when it noticed the rollback.</summary>
    private Transaction BuildNewIdentity(OwnSite self, bool isStranded)
    {
        using var rows = local.Store.Read();
        if (OwnSite.Read(rows) is not { } current || current.Id != self.Id)
        {
            // The link to a third site has noticed the same rollback.
            throw new LinkException(LinkReason.Starting, "this site has taken a new id meanwhile");
        }

        var identity = WithNewId(current, self.Name) with { HasStrandedWrites = isStranded };
        var write = identity.ToConditionalWrite(rows);

        // With stranded writes, the same transaction must suspend the links. The other sites would otherwise copy the
        // tables as soon as they see the new id.
        var sitesToSuspend = isStranded ? SiteRow.ReadAll(rows).Others : [];
        var suspensions = sitesToSuspend.Select(static site => (site with { IsSuspended = true }).ToPut());
        return write with { Then = [.. write.Then, .. suspensions] };
    }

    /// <summary>The identity as after a restore. <c>SetBackTime</c> raises the warning for operators.</summary>
    private OwnSite WithNewId(OwnSite current, string name)
    {
        // OwnSite.For recognizes a restore by a stored cluster id that differs from the current one. Any other value
        // will do, and the result has the current one again.
        var otherCluster = ~current.Cluster;
        var asIfRestored = current with { Cluster = otherCluster, SetBackTime = local.Now };
        return OwnSite.For(name, cluster: current.Cluster, known: asIfRestored);
    }

    /// <summary>Whether the other site knows of a transaction of this site that is missing here.</summary>
    private bool ShowsLostTransaction(PageHead head)
    {
        using var rows = local.Store.Read();
        var hasLostChangeOfId = head.IsIdRetired;
        var lacksConfirmedRevision = head.Confirmed > rows.Position.Revision;

        // This site may also have written the confirmed revision anew, which only the mark can show.
        return hasLostChangeOfId || lacksConfirmedRevision || head.ConfirmedMark?.IsLostIn(rows) == true;
    }
}
