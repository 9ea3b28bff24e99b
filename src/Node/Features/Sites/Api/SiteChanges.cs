using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Identity;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Serves one request of another site that pulls this cluster's changes (its link). The response is a page: a head with
/// this site's state, and either the changes since a revision (<see cref="FollowAsync"/>), or some rows of a table for
/// the initial copy or a comparison (<see cref="CopyAsync"/>).
/// </summary>
/// <param name="name">The name of the requesting site.</param>
/// <param name="id">Its id; 0 if not specified.</param>
/// <param name="firstId">The id that a restore keeps; null if not specified.</param>
/// <param name="accepted">
/// What it has sent in its header <c>Accept</c>. <c>Format</c> is its page format. <c>List</c>
/// identifies the list of this site's shared tables that it has cached, so that only changes to that list are sent;
/// null for none. <c>Options</c> says what else a page of changes may contain.
/// </param>
internal sealed class SiteChanges(
    RequestContext request,
    string name,
    ulong id,
    ulong? firstId,
    (byte Format, ulong? List, PageOptions Options) accepted
)
{
    /// <summary>
    /// The pause after writes that are irrelevant to the site, so that a busy cluster does not poll once per write.
    /// </summary>
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(15);

    /// <summary>
    /// How soon the long poll ends after a shared change that is not sent, such as one that came from the requesting
    /// site. That site must still learn that it has passed the revision, because a client's session there may wait for
    /// it (<c>IsAwaited</c>). Each response costs that site a log entry, so the delay lets one cover several such
    /// changes.
    /// </summary>
    private static readonly TimeSpan _awaitedDelay = TimeSpan.FromMilliseconds(100);

    private static readonly TimeSpan _confirmationTimeout = TimeSpan.FromSeconds(2);

    /// <summary>Responds with a page of a table as of a revision, or with a hash of its rows.</summary>
    /// <param name="after">The bookmark of the previous page; empty for the first page.</param>
    /// <param name="isDigest">Whether to send only the hash, for a comparison, which needs no lost versions.</param>
    public ValueTask CopyAsync(string table, long revision, byte[] after, bool isDigest) =>
        RespondAtAsync(
            table,
            revision,
            (_, builder) =>
                builder.ReadTablePage(table, revision, after, withLost: !isDigest) is not { } page ? null
                : isDigest ? page.ToDigest()
                : page
        );

    /// <summary>Responds with a page of the notices of revocations that were stored from a revision on.</summary>
    /// <param name="revision">A revision that this node must have applied.</param>
    public ValueTask ListRevocationsAsync(long from, long revision, byte[] after) =>
        RespondAtAsync(
            SystemTables.Revoked,
            revision,
            (rows, builder) => RevocationSync.ReadPage(rows, builder.Head, from, after)
        );

    private async ValueTask RespondAtAsync(
        string table,
        long revision,
        Func<IRowReader, SitePageBuilder, SitePage?> read
    )
    {
        // The revision may be one that another node has applied, and this one has not yet.
        if (!HasApplied(revision) && await ConfirmUpToDateAsync() is { } unconfirmed)
        {
            await request.RejectAsync(unconfirmed);
            return;
        }

        if (!HasApplied(revision))
        {
            await request.RejectAsync(Problem.Malformed("at", "at must not be a future revision"));
            return;
        }

        // Without a problem, a missing page means that the table is not shared with the requesting site.
        var (page, problem) = ReadPage(read);
        if (page is null)
        {
            await request.RejectAsync(problem ?? TableChecks.Absent(table, "copy"));
            return;
        }

        await RespondAsync(page);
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
        using var awaited = new CancellationTokenSource(Timeout.InfiniteTimeSpan, request.Node.Time);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(
            deadline.Token,
            awaited.Token,
            request.Aborted,
            request.Node.Health.Ending
        );
        var isLastPoll = request.Options.Wait == TimeSpan.Zero;
        var firstRequested = from;

        // The response stands for all polls together, so three fields of its head are collected across them:
        // - Moved: whether any revision did more than store the position of one of this site's own links.
        // - Before: the transaction before the first requested one, by which the requester notices a rollback here.
        // - IsAwaited: whether a client's session at the requester may be waiting for one of the revisions.
        var hasPassedWrite = false;
        var positionBeforeFirst = (LinkPosition?)null;
        var isAwaited = false;
        while (true)
        {
            // A node that is cut off from its cluster must not say that there is nothing new.
            if (isLastPoll && await ConfirmUpToDateAsync() is { } unconfirmed)
            {
                await request.RejectAsync(unconfirmed);
                return;
            }

            if (ReadLogPage(from, firstRequested, out var page, out var builder) is { } problem)
            {
                await request.RejectAsync(problem);
                return;
            }

            hasPassedWrite |= page.Head.Moved;
            if (from == firstRequested)
            {
                positionBeforeFirst = page.Head.Before;
            }

            if (isLastPoll || IsWorthSending(page, builder))
            {
                var head = page.Head with { Moved = hasPassedWrite, Before = positionBeforeFirst };
                page = page with { Head = head with { IsAwaited = isAwaited || head.IsAwaited } };
                await (builder.HasMoreChunks ? RespondInChunksAsync(page, builder) : RespondAsync(page));
                return;
            }

            if (page.Head.IsAwaited && !isAwaited)
            {
                isAwaited = true;
                awaited.CancelAfter(_awaitedDelay);
            }

            var hasSkippedRevisions = page.Head.Next > from;
            if (hasSkippedRevisions)
            {
                await Task.Delay(_pause, request.Node.Time, stop.Token)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

            // Wait for the next revision. If the wait ends without one, the next poll is the last.
            from = page.Head.Next;
            isLastPoll =
                stop.IsCancellationRequested
                || await request.Node.Gate.WaitForRevisionAsync(from, stop.Token) != ReadGateResult.Open;
        }
    }

    /// <summary>Whether to respond with a page now, instead of waiting for further revisions.</summary>
    private static bool IsWorthSending(SitePage page, SitePageBuilder builder)
    {
        var hasNews = builder.SawDefinitionChange || !page.Changes.IsEmpty;

        // Next is the revision to request next, or 0 if the requested one is compacted. Revision is the newest.
        var endsBeforeNewest = page.Head.Next <= page.Head.Revision;
        return hasNews || endsBeforeNewest;
    }

    private bool HasApplied(long revision) => request.Node.Store.Applied.Revision >= revision;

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
            : new Problem(ProblemCode.NotCaughtUp, "no leader could confirm that this node has the newest changes")
            {
                Retryable = true,
            };
    }

    private (SitePage? Page, Problem? Problem) ReadPage(Func<IRowReader, SitePageBuilder, SitePage?> read)
    {
        using var rows = request.ReadRows();
        if (CreateBuilder(rows, out var builder) is { } problem)
        {
            return (null, problem);
        }

        return (read(rows, builder), null);
    }

    /// <returns>Why the requesting site is not served; null if the page was read.</returns>
    private Problem? ReadLogPage(long from, long firstRequested, out SitePage page, out SitePageBuilder builder)
    {
        using var rows = request.ReadRows();
        if (CreateBuilder(rows, out builder) is { } problem)
        {
            page = null!;
            return problem;
        }

        page = builder.ReadLog(from);

        // KnownReturns lists when sites went back to their usual writer id after a restart. All sites pass that list
        // on, so that a site can detect that a merge would discard writes of its own. The head carries it only if it
        // has changed in the requested revisions. A link that starts or resumes (it then sets Echo) may have missed any
        // change, so it always gets the list.
        var unsentFrom = accepted.Options.Echo ? 0 : firstRequested;
        if (KnownReturns.ReadIfChanged(rows, unsentFrom) is { } returns)
        {
            page = page with { Head = page.Head with { Returns = returns } };
        }

        return null;
    }

    /// <returns>Why the requesting site is not served; null if the builder was created.</returns>
    private Problem? CreateBuilder(IRowReader rows, out SitePageBuilder builder)
    {
        builder = null!;
        if (OwnSite.Read(rows) is not { } localSite || SiteRow.Read(rows, name) is not { } site)
        {
            return NotLinkedError(rows);
        }

        if ((CheckIdentities(localSite, site) ?? CheckFormats(localSite)) is { } problem)
        {
            return problem;
        }

        builder = new SitePageBuilder(rows, request.Node.Definitions, localSite, site, id, request.Node.Consensus.Clock)
        {
            SendsDeltas = accepted.Options.Deltas,
            SendsEcho = accepted.Options.Echo,
        };
        return null;
    }

    private Problem NotLinkedError(IRowReader rows)
    {
        if (OwnSite.Read(rows)?.Name == name)
        {
            return new Problem(
                ProblemCode.Conflict,
                $"this cluster is called {name} itself: each site needs a name of its own"
            );
        }

        return SiteRemoval.Absent(name) with
        {
            Detail = $"it has no link to {name}: 'raftctl site add' links both directions",
        };
    }

    // Checks that both clusters are still the ones that were linked.
    private Problem? CheckIdentities(OwnSite localSite, SiteRow site)
    {
        // This site's identity was generated by another cluster, from whose backup this one was restored.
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
            return new Problem(ProblemCode.Conflict, ShareAdvice.OfSuspended(localSite));
        }

        // A site's id is 0 until the first contact. After that, another first id means another cluster of that name.
        if (site.Id != 0 && (firstId ?? site.FirstId) != site.FirstId)
        {
            return new Problem(
                ProblemCode.Conflict,
                $"{localSite.Name} knows another cluster as {name}. If that one is lost, "
                    + $"run 'raftctl site remove {name}' at {localSite.Name} and link the two again"
            );
        }

        // The requester reports its newest log position (its claim). That may show that it is not the real site, but a
        // cluster on a copy of that site's disks. Reading harms nobody, so a page is served while that check is still
        // pending.
        return request.Node.Get<SiteService>().Claims.Judge(site, accepted.Options.Claim) == ClaimVerdict.Copy
            ? new Problem(ProblemCode.Conflict, SiteClaims.Explain(site))
            : null;
    }

    private Problem? CheckFormats(OwnSite localSite)
    {
        if (accepted.Format < SiteFormat.Current)
        {
            return Problem.Malformed("Accept", SiteFormat.Refusal(name, accepted.Format));
        }

        // A follower does not wait for the merge rules: a leader of 0.8.0 adopts them only after the first pages.
        return localSite.Format < SiteFormat.Current || request.Node.Get<SiteService>().IsMigrating
            ? new Problem(
                ProblemCode.NotCaughtUp,
                $"the site {localSite.Name} has not switched to replication format {SiteFormat.Current} yet. If its "
                    + "leader runs 0.8.0, run 'raftctl upgrade finish' there"
            )
            {
                Retryable = true,
            }
            : null;
    }

    // Responds with a page whose last transaction is too long for one buffer.
    private ValueTask RespondInChunksAsync(SitePage page, SitePageBuilder builder)
    {
        // The remaining chunks are read into the buffer of the first changes, so those are copied.
        page = page with
        {
            Changes = page.Changes.ToArray(),
        };
        return RespondAsync(page, builder.ReadRest(request.Node.Store));
    }

    private ValueTask RespondAsync(SitePage page, IEnumerable<ReadOnlyMemory<byte>>? rest = null)
    {
        var sites = request.Node.Get<SiteService>();
        var head = page.Head with { Offer = sites.Offers.To(name) };

        // Omit the tables that the site has cached.
        head = accepted.List is { } cachedList ? sites.SentTableLists.ToDelta(name, cachedList, head) : head;
        // The head also reports how large a transaction this site's disks can take.
        head = head with
        {
            MaxWeight = DiskSpaceChecks.MaxMerge(request.Node),
        };
        return request.RespondAsync(new SitePageRead(page with { Head = head }, rest));
    }
}
