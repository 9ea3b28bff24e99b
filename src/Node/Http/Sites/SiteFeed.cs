using System.Buffers.Text;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consistency;
using RaftCluster.Node.Sites;
using RaftCluster.Node.Tables;

namespace RaftCluster.Node.Http.Sites;

/// <summary>
/// <c>GET /v1/sites/{name}/changes</c>: the site of this name asks for what it lacks. <c>from=REVISION</c> follows what is written, and waits for it
/// as long as <c>wait</c> says. <c>copy=TABLE&amp;at=REVISION&amp;after=PLACE</c> reads a table page by page.
/// </summary>
/// <param name="call">The request.</param>
/// <param name="name">The site that asks.</param>
/// <param name="id">Its id; 0 when it states none.</param>
/// <param name="lineage">Its first id; null when it states none.</param>
internal sealed class SiteFeed(Call call, string name, ulong id, ulong? lineage)
{
    /// <summary>The rest after writes that are not for the site, so that a busy cluster does not look once for each.</summary>
    private static readonly TimeSpan _rest = TimeSpan.FromMilliseconds(15);

    private static readonly TimeSpan _confirmation = TimeSpan.FromSeconds(2);

    /// <summary>Answers the request.</summary>
    public static ValueTask AnswerAsync(Call call)
    {
        var (copy, after, id, lineage) = (call.Query.Take("copy"), call.Query.Take("after") ?? "", call.Query.Take("id"), call.Query.Take("lineage"));
        var (from, at) = (Numbers.Read(call.Query.Take("from") ?? "1", 1, long.MaxValue), Numbers.Read(call.Query.Take("at") ?? "1", 1, long.MaxValue));
        var problem = SitePath.Read(call, out var name) ?? call.Query.RefuseRest("copy", "after", "from", "at", "id", "lineage")
            ?? Require(from is not null, "from", "a revision, from 1 on")
            ?? Require(at is not null, "at", "a revision, from 1 on")
            ?? Require(id is null || SiteIds.Read(id) is not null, "id", "16 hexadecimal digits")
            ?? Require(lineage is null || SiteIds.Read(lineage) is not null, "lineage", "16 hexadecimal digits")
            ?? Require(copy is null || TableNames.IsValid(copy), "copy", $"the name of a shared table: {TableNames.Form}")
            ?? Require(after.Length < 2048 && Base64.IsValid(after), "after", "the place at which the page before ended, in base64");
        var feed = new SiteFeed(call, name, SiteIds.Read(id) ?? 0, SiteIds.Read(lineage));
        return problem is not null ? call.RefuseAsync(problem)
            : copy is null ? feed.FollowAsync(from!.Value)
            : feed.CopyAsync(copy, at!.Value, Convert.FromBase64String(after));
    }

    private static Problem? Require(bool holds, string parameter, string form) => holds ? null : Problem.Malformed(parameter, $"{parameter} is {form}");

    private async ValueTask CopyAsync(string table, long revision, byte[] after)
    {
        SitePage? page = null;
        var problem = (call.Api.Store.Applied.Revision < revision ? await ConfirmAsync() : null)
            ?? Require(call.Api.Store.Applied.Revision >= revision, "at", "a revision that has happened")
            ?? Read(changes => page = changes.Copy(table, revision, after));
        await (page is null ? call.RefuseAsync(problem ?? TableChecks.Absent(table, "copy")) : ShowAsync(page));
    }

    private async ValueTask FollowAsync(long from)
    {
        using var deadline = Deadline.Start(call.Terms.Wait, call.Api.Time);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(deadline.Token, call.Aborted, call.Api.Health.Ending);
        var (isLast, moved, isDefined) = (call.Terms.Wait == TimeSpan.Zero, false, false);
        while (true)
        {
            // A node that is cut off from its cluster must not say that there is nothing new.
            SitePage page = null!;
            if (((isLast ? await ConfirmAsync() : null) ?? Read(changes => (page, isDefined) = (changes.Follow(from), changes.MetDefinition))) is { } problem)
            {
                await call.RefuseAsync(problem);
                return;
            }

            moved |= page.Head.Moved;
            if (isLast || isDefined || !page.Changes.IsEmpty || page.Head.Next <= page.Head.Revision)
            {
                await ShowAsync(page with { Head = page.Head with { Moved = moved } });
                return;
            }

            if (page.Head.Next > from)
            {
                await Task.Delay(_rest, call.Api.Time, stop.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

            from = page.Head.Next;
            isLast = stop.IsCancellationRequested || await call.Api.Gate.WaitForRevisionAsync(from, stop.Token) != Passage.Open;
        }
    }

    private async ValueTask<Problem?> ConfirmAsync()
    {
        using var limit = new CancellationTokenSource(_confirmation, call.Api.Time);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, call.Aborted, call.Api.Health.Ending);
        return await call.Api.Gate.ConfirmAsync(stop.Token) == Passage.Open
            ? null
            : new Problem(ProblemCode.NotCaughtUp, "no leader confirms that this node has the newest changes") { Retryable = true };
    }

    private Problem? Read(Action<SharedChanges> read)
    {
        using var rows = call.Api.Store.Read();
        if (OwnSite.Read(rows) is not { } own || SiteRow.Read(rows, name) is not { } site)
        {
            return OwnSite.Read(rows)?.Name == name
                ? new Problem(ProblemCode.Conflict, $"this cluster is called {name} itself: each site needs a name of its own")
                : SiteRemoval.Absent(name) with { Detail = $"it has no link to {name}: 'raftctl site add' links both directions" };
        }

        if (own.Cluster != call.Api.Options.ClusterId)
        {
            return new Problem(ProblemCode.NotCaughtUp, "this site was restored, and has no new id yet") { Retryable = true };
        }

        if (site.Id != 0 && (lineage ?? site.Lineage) != site.Lineage)
        {
            return new Problem(
                ProblemCode.Conflict, $"{own.Name} knows another cluster as {name}. If that one is lost, run 'raftctl site remove {name}' at {own.Name} and link the two anew");
        }

        read(new SharedChanges(rows, call.Api.Definitions, own, site, id, call.Api.Consensus.Clock));
        return null;
    }

    private async ValueTask ShowAsync(SitePage page)
    {
        call.SetHeaders(StatusCodes.Status200OK, page.Head.Revision);
        call.Response.ContentType = SitePage.ContentType;
        call.Response.Headers.CacheControl = "no-store";
        await call.EndAsync(page.ToArray());
    }
}
