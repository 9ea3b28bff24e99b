using RaftCluster.Node.Api;
using RaftCluster.Shared;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <content>
/// <see cref="HomeWrite"/> forwards a client's <c>request</c> to the row's home, the one site that may write it.
/// <c>_route</c> has the row's table, key and home, and <c>channel</c> talks to other sites and to the client. A row's
/// entity tag is its revision, which differs from site to site.
/// <para>
/// This part turns the home's reply to a write into the client's response. The client needs a revision of this site,
/// which exists only once the link has replicated the write back. For example, the home applies the write as its
/// revision 70. This site waits until its link has passed 70, finds the row at its own revision 13, and returns 13.
/// </para>
/// </content>
internal sealed partial class HomeWrite
{
    /// <summary>Responds to the client according to a site's reply to the write.</summary>
    /// <param name="site">The home, or a former home that has applied an earlier attempt.</param>
    /// <param name="before">The local row just before the write was sent; null if there was none, or unknown.</param>
    private async ValueTask RespondFromReplyAsync(SiteRow site, HomeReply reply, Row? before, Deadline deadline)
    {
        // IsRetryable means that the client has sent an idempotency key, so only then is a replay reported to it.
        if (reply.IsReplayed && request.Options.IsRetryable)
        {
            request.RecordStoredOutcome();
        }

        await (
            reply.Outcome switch
            {
                HomeOutcome.Unsent => request.RejectAsync(NotDoneError(site, reply)),
                HomeOutcome.Unanswered => request.RejectAsync(
                    OutcomeUnknownError(
                        $"the write was sent to the site {site.Name}, and no response came",
                        request.Options.IsRetryable
                    )
                ),
                HomeOutcome.Done => RespondWhenReplicatedAsync(site, reply, before, deadline),
                // The site has rejected the request, as for a missing row or an unmet condition.
                _ => channel.RelayAsync(reply),
            }
        );
    }

    /// <summary>Waits until a write that the site has applied is here too, and responds with its local tag.</summary>
    private async ValueTask RespondWhenReplicatedAsync(SiteRow site, HomeReply reply, Row? before, Deadline deadline)
    {
        // WrittenRevision is 0 for a transaction or a batch that wrote nothing. Its response has no row's tag.
        var replicated =
            reply.WrittenRevision == 0
                ? request.Node.Store.Applied.Revision
                : await WaitForReplicationAsync(site, reply.WrittenRevision, deadline);
        if (replicated is not { } arrivedRevision)
        {
            await request.RejectAsync(NotReplicatedYetError(site));
            return;
        }

        // The client uses the revision in its next If-Match. Say this write arrives as revision 13, and another
        // client's as 14. Returning 14 would let the client overwrite a value that it has not read. It then gets
        // arrivedRevision instead, which matches no row, so that such an If-Match fails.
        var row = FindRow(reply.GeneratedKey ?? _route.Key);
        var isFromThisWrite = row is not null && await IsFromThisWriteAsync(site, reply, row, before, deadline);
        await channel.RespondToWriteAsync(reply, isFromThisWrite ? row!.Revision : arrivedRevision, row);
    }

    private Problem NotReplicatedYetError(SiteRow site) =>
        new(
            ProblemCode.DurabilityTimeout,
            $"the write is applied {MatchedPhrases.AtSite} {site.Name}, but has not been replicated to this site yet"
        )
        {
            Outcome = ProblemOutcome.Applied,
            Retryable = request.Options.IsRetryable,
        };

    /// <summary>Whether the local row is the one that this request wrote, and not that of a later writer.</summary>
    private async ValueTask<bool> IsFromThisWriteAsync(
        SiteRow site,
        HomeReply written,
        Row row,
        Row? before,
        Deadline deadline
    )
    {
        // A row's Version counts its writes. With a generated key, this request was the first.
        var isKeyGenerated = _route.Key.Length == 0;
        if (isKeyGenerated)
        {
            return row.Version == 1;
        }

        // A single write since the request was sent must be this one, unless this one was applied earlier and replayed.
        var wasWrittenOnceSince = row.Created == before?.Created && row.Version == before.Version + 1;
        if (wasWrittenOnceSince && !written.IsReplayed)
        {
            return true;
        }

        // Otherwise ask the site whether it still has the row as this request wrote it. Revision 0 means no row.
        var isFormerHome = site.Name != _route.RemoteHome?.Name;
        var remote = await channel.QueryRowAsync(site, withVersion: isFormerHome, deadline);
        var isUnchangedThere = remote.RowRevision > 0 && remote.RowRevision == written.RowRevision;
        if (!isUnchangedThere)
        {
            return false;
        }

        // A former home does not know what the current home has written since, which may be here already.
        return !isFormerHome || HasVersionId(row, remote.VersionId);
    }

    /// <summary>Whether a local row is still current, and its version has this id, the same at all sites.</summary>
    private bool HasVersionId(Row row, string? versionId)
    {
        var (_, localTag, localVersionId) = FindVersion(_route.Key);
        return localTag == row.Revision && localVersionId == versionId;
    }

    /// <summary>Waits until this site has replicated another site's changes up to a revision.</summary>
    /// <returns>A local revision that includes them and is no row's entity tag; null on timeout.</returns>
    private async ValueTask<long?> WaitForReplicationAsync(SiteRow site, long revision, Deadline deadline)
    {
        while (!deadline.IsExpired)
        {
            long nextRevision;
            using (var rows = request.ReadRows())
            {
                if (SiteRow.Read(rows, site.Name) is { } link && link.Position >= revision && FollowsTable(link))
                {
                    // The revision in which the link last stored its position. Each replicated transaction gets a
                    // revision of its own, so no row of the table has this one.
                    return link.Revision;
                }

                nextRevision = rows.Position.Revision + 1;
            }

            _ = await request.Node.Gate.WaitForRevisionAsync(nextRevision, deadline.Token);
        }

        return null;
    }

    /// <summary>
    /// Whether the table's initial copy is complete, and the link still follows the table (otherwise <c>LocalBase</c>
    /// is 0). Until then the link's position says nothing about this table.
    /// </summary>
    private bool FollowsTable(SiteRow link) =>
        link.Copied.Any(copy => copy.Table == _route.Table && copy.LocalBase != 0);
}
