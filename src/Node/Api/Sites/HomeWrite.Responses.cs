using RaftCluster.Node.Replication.Sites;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

// Turns the home's reply to a write into the client's response. The client needs a revision of this site, which exists
// only once the link has replicated the write back.
internal sealed partial class HomeWrite
{
    /// <summary>Responds to the client according to a site's reply to the write.</summary>
    /// <param name="site">The home, or a former home that has applied an earlier attempt.</param>
    /// <param name="reply">Its reply.</param>
    /// <param name="before">The local row just before the write was sent; null if there was none, or unknown.</param>
    /// <param name="deadline">The request's deadline.</param>
    private async ValueTask ConcludeAsync(SiteRow site, HomeReply reply, Row? before, Deadline deadline)
    {
        // IsRetryable means that the client has sent an idempotency key, so only then is a replay reported to it.
        request.IsReplayed = reply.IsReplayed && request.Options.IsRetryable;
        await (
            reply.Outcome switch
            {
                HomeOutcome.Unsent => request.RejectAsync(NotDone(site, reply)),
                HomeOutcome.Unanswered => request.RejectAsync(
                    OutcomeUnknown(
                        $"the write was sent to the site {site.Name}, and no response came",
                        request.Options.IsRetryable
                    )
                ),
                // The client's If-Match is translated to the home's revisions, which may differ between attempts. A
                // site of an older release (with the first page format) compares that translation, and so mistakes a
                // retry for another request with the same key. The first attempt may have been applied.
                HomeOutcome.KeyReused when HasEntityTags && site.Format < PageFormats.Second => request.RejectAsync(
                    OutcomeUnknown(
                        $"the site {site.Name} knows the write's key, and its version can't report the outcome",
                        isRetryable: false
                    )
                ),
                HomeOutcome.Done => RespondWhenReplicatedAsync(site, reply, before, deadline),
                _ => channel.RelayAsync(reply),
            }
        );
    }

    private async ValueTask RespondWhenReplicatedAsync(SiteRow site, HomeReply reply, Row? before, Deadline deadline)
    {
        // A request that wrote nothing has nothing to wait for.
        var replicated =
            reply.WrittenRevision == 0
                ? request.Node.Store.Applied.Revision
                : await WaitForReplicationAsync(site, reply.WrittenRevision, deadline);
        if (replicated is not { } arrivedRevision)
        {
            await request.RejectAsync(
                new Problem(
                    ProblemCode.DurabilityTimeout,
                    $"the write is applied at the site {site.Name}, and has not come here yet"
                )
                {
                    Outcome = ProblemOutcome.Applied,
                    Retryable = request.Options.IsRetryable,
                }
            );
            return;
        }

        // Never return the revision of a later write: the client's next If-Match would overwrite a value that it has
        // not read. If the row has changed again, return a revision that matches no row, so that such a write fails.
        var row = FindRow(reply.GeneratedKey ?? _route.Key);
        var isFromThisWrite = row is not null && await IsFromThisWriteAsync(site, reply, row, before, deadline);
        await channel.RespondToWriteAsync(reply, isFromThisWrite ? row!.Revision : arrivedRevision, row);
    }

    /// <summary>Whether the local row is the one that this request wrote, and not that of a later writer.</summary>
    private async ValueTask<bool> IsFromThisWriteAsync(
        SiteRow site,
        HomeReply written,
        Row row,
        Row? before,
        Deadline deadline
    )
    {
        // The key was generated, so the row is this write's if it was written only once.
        if (_route.Key.Length == 0)
        {
            return row.Version == 1;
        }

        // The row was written exactly once since the request was sent, so by this request. That does not follow for a
        // replayed write, which was applied before.
        if (row.Created == before?.Created && row.Version == before.Version + 1 && !written.IsReplayed)
        {
            return true;
        }

        // Otherwise the site must still have the row as this request wrote it.
        var isFormerHome = site.Name != _route.Site?.Name;
        var remote = await channel.QueryRowAsync(site, withVersion: isFormerHome, deadline);
        // A reply's Tag is the row's revision at that site; 0 if it has no such row.
        if (remote.Tag <= 0 || remote.Tag != written.Tag)
        {
            return false;
        }

        if (!isFormerHome)
        {
            return true;
        }

        // A former home does not know what the current home has written since, which may be here already. So the local
        // row must also be the very version that the former home has.
        var (_, localTag, localVersion) = FindVersion(_route.Key);
        return localTag == row.Revision && localVersion == remote.Version;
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
                    // The revision in which the link last stored its position.
                    return link.Revision;
                }

                nextRevision = rows.Position.Revision + 1;
            }

            _ = await request.Node.Gate.WaitForRevisionAsync(nextRevision, deadline.Token);
        }

        return null;
    }

    /// <summary>
    /// Whether the table's initial copy is complete, and the link still follows the table (otherwise <c>Here</c> is 0).
    /// Until then the link's position says nothing about this table.
    /// </summary>
    private bool FollowsTable(SiteRow link) => link.Copied.Any(copy => copy.Table == _route.Table && copy.Here != 0);
}
