using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Replication.Sites;

namespace RaftCluster.Node.Api;

/// <summary>
/// Serves one request of another site's link to this cluster: either the changes since a revision, or a page of a table
/// for the initial copy or a comparison.
/// </summary>
/// <param name="request">The request.</param>
/// <param name="name">The name of the requesting site.</param>
/// <param name="id">Its id; 0 if not specified.</param>
/// <param name="lineage">Its first id, which a restore keeps; null if not specified.</param>
/// <param name="accepted">
/// The newest page format that it accepts; the id of the list of this site's shared tables that it has cached, so that
/// the list need not be sent again (null for none); and whether it accepts deltas in place of whole rows.
/// </param>
internal sealed class SiteChanges(
    RequestContext request,
    string name,
    ulong id,
    ulong? lineage,
    (byte Format, ulong? List, bool Deltas) accepted
)
{
    /// <summary>
    /// The pause after writes that are irrelevant to the site, so that a busy cluster does not poll once per write.
    /// </summary>
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(15);

    private static readonly TimeSpan _confirmationTimeout = TimeSpan.FromSeconds(2);

    /// <summary>The newest page format that both sites know.</summary>
    private byte Format => Math.Min(accepted.Format, PageFormats.OfNode(request.Node.Options.StateVersion));

    /// <summary>Responds with a page of a table as of a revision, or with a hash of its rows.</summary>
    /// <param name="table">The table.</param>
    /// <param name="revision">The revision to read at.</param>
    /// <param name="after">The key after which the page starts.</param>
    /// <param name="isDigest">Whether to send only the hash, which is enough for a comparison.</param>
    public async ValueTask CopyAsync(string table, long revision, byte[] after, bool isDigest)
    {
        SitePage? page = null;

        // The revision may be one that another node has applied, and this one has not yet.
        var problem = request.Node.Store.Applied.Revision < revision ? await ConfirmUpToDateAsync() : null;
        if (problem is null && request.Node.Store.Applied.Revision < revision)
        {
            problem = Problem.Malformed("at", "at is a revision that has happened");
        }

        problem ??= BuildPage(changes => page = changes.Copy(table, revision, after, withLost: !isDigest));
        await (
            page is null
                ? request.RejectAsync(problem ?? TableChecks.Absent(table, "copy"))
                : RespondAsync(isDigest ? page.ToDigest() : page)
        );
    }

    /// <summary>
    /// Responds with the changes from a revision on. If there are none, it waits for some (long polling).
    /// </summary>
    /// <remarks>
    /// Each round of the loop is one poll of the change log. Revisions that have nothing for the site are skipped, and
    /// the loop waits for the next one. The last poll, after the wait has run out, responds even without changes.
    /// </remarks>
    public async ValueTask FollowAsync(long from)
    {
        using var deadline = request.StartDeadline();
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(
            deadline.Token,
            request.Aborted,
            request.Node.Health.Ending
        );
        var isLastPoll = request.Options.Wait == TimeSpan.Zero;
        var hasPassedWrite = false;
        var firstRequested = from;
        var markBeforeFirst = (HistoryMark?)null;
        while (true)
        {
            SitePage page = null!;
            SitePageBuilder builder = null!;
            // A node that is cut off from its cluster must not say that there is nothing new.
            var problem = isLastPoll ? await ConfirmUpToDateAsync() : null;
            problem ??= BuildPage(changes =>
            {
                page = changes.ReadLog(from);
                builder = changes;
            });
            if (problem is not null)
            {
                await request.RejectAsync(problem);
                return;
            }

            // The head of the response must describe all polls together. Moved says that some poll passed a revision
            // which did more than store a link's position. Before is the mark of the transaction just before the first
            // requested revision, by which the site notices a rollback.
            hasPassedWrite |= page.Head.Moved;
            markBeforeFirst = from == firstRequested ? page.Head.Before : markBeforeFirst;
            var hasNews = builder.SawDefinitionChange || !page.Changes.IsEmpty;
            // Next is the revision to request next, and Revision is the newest. Next is 0 if the requested history was
            // compacted, which ends the loop too.
            var hasMoreRevisions = page.Head.Next <= page.Head.Revision;
            if (isLastPoll || hasNews || hasMoreRevisions)
            {
                page = page with { Head = page.Head with { Moved = hasPassedWrite, Before = markBeforeFirst } };
                await (builder.HasMoreChunks ? RespondInChunksAsync(page, builder) : RespondAsync(page));
                return;
            }

            var hasSkippedRevisions = page.Head.Next > from;
            if (hasSkippedRevisions)
            {
                await Task.Delay(_pause, request.Node.Time, stop.Token)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

            from = page.Head.Next;
            isLastPoll =
                stop.IsCancellationRequested
                || await request.Node.Gate.WaitForRevisionAsync(from, stop.Token) != ReadGateResult.Open;
        }
    }

    // Waits until the leader confirms that this node has applied all committed changes; returns the error if it does
    // not.
    private async ValueTask<Problem?> ConfirmUpToDateAsync()
    {
        using var limit = new CancellationTokenSource(_confirmationTimeout, request.Node.Time);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(
            limit.Token,
            request.Aborted,
            request.Node.Health.Ending
        );
        return await request.Node.Gate.ConfirmAsync(stop.Token) == ReadGateResult.Open
            ? null
            : new Problem(ProblemCode.NotCaughtUp, "no leader confirms that this node has the newest changes")
            {
                Retryable = true,
            };
    }

    // Checks that the requesting site is the linked one and may be served, and then calls the action with a page
    // builder.
    private Problem? BuildPage(Action<SitePageBuilder> read)
    {
        using var rows = request.ReadRows();
        if (OwnSite.Read(rows) is not { } localSite || SiteRow.Read(rows, name) is not { } site)
        {
            return OwnSite.Read(rows)?.Name == name
                ? new Problem(
                    ProblemCode.Conflict,
                    $"this cluster is called {name} itself: each site needs a name of its own"
                )
                : SiteRemoval.Absent(name) with
                {
                    Detail = $"it has no link to {name}: 'raftctl site add' links both directions",
                };
        }

        if (CheckIdentities(localSite, site) is { } problem)
        {
            return problem;
        }

        read(
            new SitePageBuilder(rows, request.Node.Definitions, localSite, site, id, request.Node.Consensus.Clock)
            {
                Format = Format,
                SendsDeltas = accepted.Deltas && Format >= PageFormats.Third,
            }
        );
        return null;
    }

    // Checks that both clusters are still the ones that were linked.
    private Problem? CheckIdentities(OwnSite localSite, SiteRow site)
    {
        // The local site row is from the backup of another cluster, and its id must not be used again.
        if (localSite.Cluster != request.Node.Options.ClusterId)
        {
            return new Problem(ProblemCode.NotCaughtUp, "this site was restored, and has no new id yet")
            {
                Retryable = true,
            };
        }

        // After a restore, the links stay suspended until an operator confirms that this cluster is that site.
        if (site.IsSuspended)
        {
            return new Problem(ProblemCode.Conflict, ShareAdvice.OfRestored(localSite.Name));
        }

        // A site's id is 0 until the first contact. After that, another lineage means another cluster of that name.
        if (site.Id != 0 && (lineage ?? site.Lineage) != site.Lineage)
        {
            return new Problem(
                ProblemCode.Conflict,
                $"{localSite.Name} knows another cluster as {name}. If that one is lost, "
                    + $"run 'raftctl site remove {name}' at {localSite.Name} and link the two again"
            );
        }

        return null;
    }

    // Responds with a page whose last transaction is too long for one buffer.
    private ValueTask RespondInChunksAsync(SitePage page, SitePageBuilder changes)
    {
        // The remaining chunks are read into the buffer of the first changes, so those are copied.
        page = page with
        {
            Changes = page.Changes.ToArray(),
        };
        var rest = changes.ReadRest(request.Node.Store);
        // A site that accepts only the first page format must see in the first byte whether it can read the complete
        // page. So the chunks are read once in advance: reading one raises RequiredFormat if it has a newer kind of
        // change. A page that is too new is sent with that format and without the rest, and the site rejects it.
        var isTooNew = Format < PageFormats.Second && rest.Any(_ => changes.RequiredFormat > Format);
        return isTooNew ? RespondAsync(page with { Format = changes.RequiredFormat }) : RespondAsync(page, rest);
    }

    private ValueTask RespondAsync(SitePage page, IEnumerable<ReadOnlyMemory<byte>>? rest = null)
    {
        // Omit the tables that the site has cached.
        var head =
            accepted.List is { } known && request.Node.Sites is { } sites
                ? sites.SentTableLists.ToDelta(name, known, page.Head)
                : page.Head;
        // From the third page format on, the head also reports how large a transaction this site's disks can take.
        head = Format >= PageFormats.Third ? head with { MaxWeight = DiskSpaceChecks.MaxMerge(request.Node) } : head;
        return request.RespondAsync(
            new Result.SitePageRead(page with { Head = head, Format = Math.Max(page.Format, Format) }, rest)
        );
    }
}
