using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Features.Sites;

/// <content>
/// <see cref="HomeWrite"/> forwards a client's <c>request</c> to the row's home, the one site that may write it.
/// <c>_route</c> has the row's table, key and home, and <c>channel</c> talks to other sites and to the client. A row's
/// entity tag is its revision, which differs from site to site.
/// <para>
/// This part translates the request's entity tags and lease id to those of the home. The bridge is the id of the row's
/// version, which is the same at all sites. For example, the client sends <c>If-Match: 12</c>, and the local row at
/// revision 12 has the version id X. The home reports X at its revision 70, so it gets <c>If-Match: 70</c>.
/// </para>
/// </content>
internal sealed partial class HomeWrite
{
    /// <summary>Translates an <c>If-Match</c> or <c>If-None-Match</c> with local revisions.</summary>
    /// <returns>The condition to send to the home; or a rejection, if it can't hold or can't be checked.</returns>
    private async ValueTask<(Precondition When, Problem? Rejection)> TranslateConditionAsync(
        SiteRow site,
        Deadline deadline
    )
    {
        // The client may have its tag from a node that is ahead of this one.
        if (await request.Node.Gate.ConfirmAsync(deadline.Token) != ReadGateResult.Open)
        {
            return (default, NoLeaderConfirmed());
        }

        var (clusterRevision, localTag, localVersion) = FindVersion(_route.Key);
        var preconditionFailed = Rejections.Precondition(request.Options, clusterRevision, localTag);
        var isIfMatch = request.Options.When.Kind == PreconditionKind.RevisionIn;

        // If-Match accepts the tags that it lists, and If-None-Match accepts all others.
        var holdsHere = request.Options.When.Accepts(localTag);
        var listsLocalTag = isIfMatch ? holdsHere : !holdsHere;
        if (!listsLocalTag)
        {
            // The row has none of the tags, and no later version of it will. So the home need not be asked: If-Match
            // fails, and If-None-Match holds.
            return (Precondition.None, isIfMatch ? preconditionFailed : null);
        }

        var remote = await channel.QueryRowAsync(site, withVersion: true, deadline);
        if (remote.Outcome is not (HomeOutcome.Done or HomeOutcome.Absent))
        {
            return (default, NotDoneError(site, remote));
        }

        var homeHasSameVersion = remote.VersionId == localVersion;
        return (isIfMatch, homeHasSameVersion) switch
        {
            // The home checks its own tag again, because the row may change before the write arrives.
            (true, true) => (Precondition.RevisionIn(remote.RowRevision), null),
            // The home has another version than the one that the client has read.
            (true, false) => (default, ChangedAtHomeError(site)),
            // If-None-Match fails if the home has the listed version, and otherwise holds.
            (false, true) => (default, preconditionFailed),
            (false, false) => (Precondition.None, null),
        };
    }

    /// <summary>
    /// Translates the request's lease. Each site has its own lease for a row's <c>ttl</c>, and a client names it to
    /// keep that TTL. Only this lease has a counterpart at the home: the one that the same version is on there.
    /// </summary>
    /// <param name="homeCondition">The request's <c>If-Match</c>, already translated.</param>
    private async ValueTask<(long Lease, Problem? Rejection)> TranslateLeaseAsync(
        SiteRow site,
        Precondition homeCondition,
        Deadline deadline
    )
    {
        var remote = await channel.QueryRowAsync(site, withVersion: false, deadline);
        if (remote.Outcome is not (HomeOutcome.Done or HomeOutcome.Absent))
        {
            return (0, NotDoneError(site, remote));
        }

        // The two leases correspond only if both sites still have the version that the client has read.
        if (
            FindRow(_route.Key) is not { } row
            || !request.Options.When.Accepts(row.Revision)
            || !homeCondition.Accepts(remote.RowRevision)
        )
        {
            return (0, ChangedAtHomeError(site));
        }

        // channel.Lease is the lease that the request names. It must be the row's own, and the home's row must be on a
        // lease too (0 means none).
        return row.Lease == channel.Lease && remote.Lease != 0 ? (remote.Lease, null) : (0, ForeignLeaseError(site));
    }

    /// <summary>
    /// Reads this cluster's revision, the row's entity tag, and the id of its version. Without a row, the tag is 0 and
    /// the id is null.
    /// </summary>
    private (long ClusterRevision, long Tag, string? Version) FindVersion(byte[] key)
    {
        using var rows = request.ReadRows();
        var revision = rows.Position.Revision;
        if (
            key.Length == 0
            || rows.Get(_route.Table, key, revision) is not { } row
            || request.Node.Definitions.Find(rows, _route.Table, revision) is not { } table
        )
        {
            return (revision, 0, null);
        }

        var newest = SharedConflicts.Read(rows, table, key, SiteNames.Read(rows, table.Name)).Versions[0];
        return (revision, row.Revision, newest.Id);
    }

    private static Problem NoLeaderConfirmed() =>
        new(ProblemCode.NoLeader, "no leader could be confirmed in time; nothing was done") { Retryable = true };
}
