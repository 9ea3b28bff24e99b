using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consistency;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Sites;

/// <summary>Notices that this site went back in time: another one has transactions of it that it has lost.</summary>
/// <param name="local">This cluster.</param>
internal sealed class OwnHistory(LocalSite local)
{
    private static readonly TimeSpan _confirmation = TimeSpan.FromSeconds(10);

    private (long, HistoryMark?) _checked;

    /// <summary>
    /// Draws a new id if the site was set back, as after a restore. The others then compare all tables with it.
    /// </summary>
    /// <param name="own">This site, as it asked.</param>
    /// <param name="head">What the other site answered.</param>
    /// <param name="stop">Gives up.</param>
    /// <returns>Whether it was set back.</returns>
    public async ValueTask<bool> RecoverAsync(OwnSite own, PageHead head, CancellationToken stop)
    {
        if ((head.IsIdRetired != true && _checked == (head.Confirmed, head.Mark)) || !IsLost(head))
        {
            _checked = (head.Confirmed, head.Mark);
            return false;
        }

        // A follower may have told the other site of a revision that this leader has yet to apply.
        using var limit = new TimeLimit(_confirmation, local.Time, stop);
        _ = await ReadBarrier.WaitAsync(local.Consensus, limit.Token)
            ?? throw new LinkFault(LinkReason.Here, "this cluster commits no writes now");
        if (!IsLost(head))
        {
            return false;
        }

        Transaction naming;
        using (var rows = local.Store.Read())
        {
            if (OwnSite.Read(rows) is not { } present || present.Id != own.Id)
            {
                throw new LinkFault(LinkReason.Starting, "this site has taken a new id meanwhile");
            }

            var former = present with { Cluster = ~present.Cluster, SetBackTime = local.Now };
            naming = OwnSite.For(own.Name, present.Cluster, former).ToReplace(rows);
        }

        await HomeKeeper.HoldAsync(local, stop);
        _ = await local.ProposeAsync(naming, stop);
        return true;
    }

    private bool IsLost(PageHead head)
    {
        using var rows = local.Store.Read();
        return head.IsIdRetired == true
            || head.Confirmed > rows.Position.Revision
            || (head.Mark is { } mark && HistoryMark.Differ(mark, HistoryMark.Of(rows, mark.Revision)));
    }
}
