using RaftCluster.Node.Api;

namespace RaftCluster.Node.Features.Sites;

/// <content>
/// <see cref="HomeWrite"/> forwards a client's <c>request</c> to the row's home, the one site that may write it.
/// <c>_route</c> has the row's table, key and home, and <c>channel</c> talks to other sites and to the client. A row's
/// entity tag is its revision, which differs from site to site.
/// <para>
/// This part finds the outcome of an earlier attempt after the home has changed. For example, the first attempt is
/// applied at site A, but its response is lost, and then B becomes the home. B does not know the idempotency key, and
/// would apply the retry a second time. So the retry goes to A first.
/// </para>
/// </content>
internal sealed partial class HomeWrite
{
    /// <summary>Queries each former home, and responds if one has the outcome or can't be asked.</summary>
    /// <param name="since">The local revision at which the first attempt was sent.</param>
    /// <returns>Whether a response was sent. If not, no former home has applied the write.</returns>
    private async ValueTask<bool> TryRespondFromFormerHomeAsync(long since, Deadline deadline)
    {
        foreach (var name in HomeIdempotencyKeys.FormerHomes(request.Node, _route, since))
        {
            var sent = $"an earlier attempt of the write was sent to the site {name}";
            if (FindSite(name) is not { } site)
            {
                await request.RejectAsync(
                    OutcomeUnknownError($"{sent}, which is no longer linked", isRetryable: false)
                );
                return true;
            }

            // The query is the write itself: a site that knows its idempotency key replays the outcome. Local entity
            // tags (revisions) mean nothing there and could match by chance, so they are replaced by a condition that
            // never holds.
            var when = HasEntityTags ? _impossibleCondition : request.Options.When;
            var reply = await channel.SendAsync(site, when, deadline);
            // That site may have applied the write and can't say so now. The current home must not apply it again.
            if (reply.Outcome is HomeOutcome.Unsent or HomeOutcome.Unanswered or HomeOutcome.Unavailable)
            {
                await request.RejectAsync(OutcomeUnknownError($"{sent}, {reply.Why}", isRetryable: true));
                return true;
            }

            if (HasDecided(reply))
            {
                await RespondFromReplyAsync(site, reply, before: null, deadline);
                return true;
            }
        }

        return false;
    }

    /// <summary>Whether a former home's reply is final, so that the write must not go to the current home.</summary>
    private static bool HasDecided(HomeReply reply) =>
        reply.Outcome switch
        {
            // The site knows the idempotency key from a different request, which is the client's error.
            HomeOutcome.KeyReused => true,
            // The site did not write the row, so the current home may.
            HomeOutcome.NotHome => false,
            // The reply is final if the site has replayed the earlier outcome. It also is if the query, being the write
            // itself, was applied just now, because that site still counts itself as the home.
            _ => reply.IsReplayed || reply.WrittenRevision > 0,
        };

    private SiteRow? FindSite(string name)
    {
        using var rows = request.ReadRows();
        return SiteRow.Read(rows, name);
    }
}
