using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Replication.Sites;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Api;

// Translates the numbers in a request, which are local to this site, to those of the home: entity tags and lease ids.
// The bridge is the id of the row's version, which is the same at all sites.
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
        var unmet = Rejections.Precondition(request.Options, clusterRevision, localTag);
        var isIfMatch = request.Options.When.Kind == PreconditionKind.RevisionIn;

        // Whether the header lists the row's local tag. If-Match accepts a listed tag, and If-None-Match rejects it.
        var namesLocalVersion = request.Options.When.Accepts(localTag) == isIfMatch;
        if (!namesLocalVersion)
        {
            // The row has none of the tags, and no later version of it will. So the home need not be asked: If-Match
            // fails, and If-None-Match holds.
            return (Precondition.None, isIfMatch ? unmet : null);
        }

        var remote = await channel.QueryRowAsync(site, withVersion: true, deadline);
        if (remote.Outcome is not (HomeOutcome.Done or HomeOutcome.Absent))
        {
            return (default, NotDone(site, remote));
        }

        var homeHasSameVersion = remote.Version == localVersion;
        return (isIfMatch, homeHasSameVersion) switch
        {
            // The home checks its own tag again, because the row may change before the write arrives.
            (true, true) => (Precondition.RevisionIn(remote.Tag), null),
            // The home has another version than the one that the client has read.
            (true, false) => (default, ChangedAtHome(site)),
            // If-None-Match fails if the home has the listed version, and otherwise holds.
            (false, true) => (default, unmet),
            (false, false) => (Precondition.None, null),
        };
    }

    /// <summary>
    /// Translates the request's lease. Each site has its own lease for a row's <c>ttl</c>, and a client names it to
    /// keep that TTL. Only this lease has a counterpart at the home: the one that the same version is on there.
    /// </summary>
    /// <param name="site">The home.</param>
    /// <param name="homeCondition">The request's <c>If-Match</c>, already translated.</param>
    /// <param name="deadline">The request's deadline.</param>
    private async ValueTask<(long Lease, Problem? Rejection)> TranslateLeaseAsync(
        SiteRow site,
        Precondition homeCondition,
        Deadline deadline
    )
    {
        var remote = await channel.QueryRowAsync(site, withVersion: false, deadline);
        if (remote.Outcome is not (HomeOutcome.Done or HomeOutcome.Absent))
        {
            return (0, NotDone(site, remote));
        }

        // The two leases correspond only if both sites still have the version that the client has read.
        if (
            FindRow(_route.Key) is not { } row
            || !request.Options.When.Accepts(row.Revision)
            || !homeCondition.Accepts(remote.Tag)
        )
        {
            return (0, ChangedAtHome(site));
        }

        // channel.Lease is the lease that the request names. It must be the row's own, and the home's row must be on a
        // lease too (0 means none).
        return row.Lease == channel.Lease && remote.Lease != 0 ? (remote.Lease, null) : (0, ForeignLease(site));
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
