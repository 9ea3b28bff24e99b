using RaftCluster.Node.Api;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Runs one read or write of rows that have a home: a single site that may write them. If that is another site, the
/// request is sent there. Each site has its own revisions, which clients use as entity tags, so conditions are
/// translated to the home's. The response to a write waits until replication has brought it back, and carries its local
/// revision, so that the client can read its write and use the tag.
/// </summary>
/// <remarks>
/// Example: site A is a row's home. The row has the revision 70 at A, and 12 at B. A client writes at B with
/// <c>If-Match: 12</c>. B sends the write to A with <c>If-Match: 70</c>, waits until its link has applied the result as
/// revision 13, and responds with the tag 13.
/// <para>
/// This file has the main paths. <c>HomeWrite.Translation.cs</c> translates conditions and leases,
/// <c>HomeWrite.Retries.cs</c> finds the outcome of an earlier attempt, and <c>HomeWrite.Responses.cs</c> turns the
/// home's reply into the response.
/// </para>
/// </remarks>
/// <param name="request">
/// The request. Its rights must be checked already, because the home sees only this site's token.
/// </param>
/// <param name="channel">Sends the request and writes the response.</param>
/// <param name="isSingleRow">Whether the request is for one row rather than a transaction.</param>
internal sealed partial class HomeWrite(RequestContext request, HomeRoute route, IHomeChannel channel, bool isSingleRow)
{
    /// <summary>
    /// How long a request waits for replication from other sites (the link) before it continues without it.
    /// </summary>
    private static readonly TimeSpan _linkWait = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan _pollInterval = TimeSpan.FromMilliseconds(20);

    /// <summary>
    /// A condition that never holds. A write with it changes nothing, and reveals whether the site knows its
    /// idempotency key.
    /// </summary>
    private static readonly Precondition _impossibleCondition = Precondition.RevisionIn(long.MaxValue);

    /// <summary>
    /// Where the request must go, which is one of three: another site is the home, this site is, or no site can write
    /// the row now, and the route has a rejection. It is looked up again while this site catches up.
    /// </summary>
    private HomeRoute _route = route;

    /// <summary>Whether the request's condition names revisions, which mean nothing at another site.</summary>
    private bool HasEntityTags =>
        request.Options.When.Kind is PreconditionKind.RevisionIn or PreconditionKind.RevisionNotIn;

    /// <summary>The error for a home that can't serve the request now.</summary>
    public static Problem HomeUnavailableError(string why) => new(ProblemCode.NotHome, why) { Retryable = true };

    /// <summary>Rejects a lease of this cluster, which does not exist at the home.</summary>
    public static Problem ForeignLeaseError(SiteRow site) =>
        Problem.Malformed(
            "lease",
            $"the lease belongs to this cluster, but the row can be written only at the site {site.Name}: use ttl. To "
                + "keep the row's ttl, send the lease and the If-Match from the same read"
        );

    /// <summary>Serves a read that requires the row as its home has it.</summary>
    public async ValueTask ReadAsync()
    {
        using var deadline = request.StartDeadline();
        await WaitForCatchUpAsync(deadline);
        if (_route.Rejection is { } rejection)
        {
            await request.RejectAsync(rejection);
        }
        else if (_route.RemoteHome is not { } site)
        {
            await channel.RespondLocallyAsync();
        }
        else if (request.Options.Site == SiteChoice.Here)
        {
            // The client has forbidden sending the request to another site.
            await request.RejectAsync(HomeIsElsewhereError(site));
        }
        else
        {
            await ReadAtHomeAsync(site, deadline);
        }
    }

    /// <summary>Serves a write.</summary>
    /// <param name="keys">Its idempotency keys; null for none.</param>
    public async ValueTask WriteAsync(HomeIdempotencyKeys? keys)
    {
        using var deadline = request.StartDeadline();
        var checkedRoute = _route;
        await WaitForCatchUpAsync(deadline);
        if (_route.RemoteHome is not null && StoredBytes.AppliesTo(request))
        {
            // The caller's quota was checked only if the first route led to another site. Otherwise it must retry.
            _route = checkedRoute;
        }

        // Respond here if this site has stored an outcome under the idempotency key, or if the client forbids
        // forwarding the write.
        var hasLocalOutcome = keys?.WasDecidedLocally(request.Node) == true;
        var mustNotForward = request.Options.Site == SiteChoice.Here && !_route.IsLocal;
        if (hasLocalOutcome || mustNotForward)
        {
            await RespondLocallyAsync();
            return;
        }

        // The home sees only this site's token, so it can't notice that the caller's was revoked.
        if (_route.RemoteHome is not null && await Reauthorization.CheckAsync(request, deadline) is { } revoked)
        {
            await request.RejectAsync(revoked);
            return;
        }

        if (_route.RemoteHome is not null && !await LeaderChecks.TryBypassLogAsync(request))
        {
            await request.RespondAsync(new Result.NotLeader());
            return;
        }

        // A marker is stored here before a write with an idempotency key goes to another site. So finding one
        // (markerRevision is not null) means that this is a retry.
        var (markerRevision, rejection) = keys is null
            ? default
            : await keys.FindOrStoreMarkerAsync(request, _route, deadline);
        if (rejection is not null)
        {
            await request.RejectAsync(rejection);
            return;
        }

        // A site that was the home at an earlier attempt may have applied the write. Its outcome is the response then.
        if (markerRevision is { } since && await TryRespondFromFormerHomeAsync(since, deadline))
        {
            return;
        }

        if (_route.RemoteHome is { } site)
        {
            await WriteAtHomeAsync(site, keys, isRetry: markerRevision is not null, deadline);
        }
        else
        {
            await RespondLocallyAsync();
        }
    }

    private static Problem HomeIsElsewhereError(SiteRow site) =>
        HomeUnavailableError($"the row can be written only at the site {site.Name}; nothing changed");

    private static Problem NotDoneError(SiteRow site, HomeReply reply) =>
        HomeUnavailableError($"the row can be written only at the site {site.Name}, {reply.Why}; nothing was done");

    private static Problem ChangedAtHomeError(SiteRow site) =>
        new(
            ProblemCode.PreconditionFailed,
            $"the row was written at the site {site.Name} since it was read; nothing changed",
            HeaderNames.IfMatch
        );

    private static Problem OutcomeUnknownError(string why, bool isRetryable) =>
        new(ProblemCode.CommitTimeout, $"{why}: it may or may not be applied")
        {
            Outcome = ProblemOutcome.Unknown,
            Retryable = isRetryable,
        };

    /// <summary>
    /// Serves the write locally. A site that may not write the row only replays a stored outcome. It rejects any other
    /// write before the log: the log would store the rejection under the idempotency key, where it outlasts its cause.
    /// </summary>
    private ValueTask RespondLocallyAsync()
    {
        request.AcceptOnlyReplay(_route.RemoteHome is { } site ? HomeIsElsewhereError(site) : _route.Rejection);
        return channel.RespondLocallyAsync();
    }

    /// <summary>
    /// Waits briefly while the route has a rejection that should end soon (<c>IsCatchingUp</c>). Either this site is
    /// the home, but must first catch up with the others, as after it has just received the table. Or it is still
    /// checking that a forwarded request comes from the site that it names.
    /// </summary>
    private async ValueTask WaitForCatchUpAsync(Deadline deadline)
    {
        var time = request.Node.Time;
        var started = time.GetTimestamp();
        // Stop before the deadline, so that the request still has time to be served.
        var reserve = _linkWait / 4;
        while (_route.IsCatchingUp && time.GetElapsedTime(started) < _linkWait && deadline.Remaining > reserve)
        {
            request.Node.Get<SiteService>().Wake();
            await Task.Delay(_pollInterval, time, request.Aborted);
            // A row that no longer has a home gets a route without a site, and is served locally.
            _route =
                HomeRouter.HomeOf(request, _route.Table, _route.Key)
                ?? new HomeRoute(_route.Table, _route.Key, DefinitionRevision: 0);
        }
    }

    /// <summary>
    /// Reads at the home. Once the home's version has arrived here, this cluster responds itself, because only its
    /// entity tags mean anything to the client.
    /// </summary>
    private async ValueTask ReadAtHomeAsync(SiteRow site, Deadline deadline)
    {
        var reply = await channel.SendAsync(site, Precondition.None, deadline);
        using var timeout = Deadline.Start(
            deadline.Remaining < _linkWait ? deadline.Remaining : _linkWait,
            request.Node.Time
        );
        var homeHasRow = reply.RowRevision > 0;
        if (reply.Outcome is HomeOutcome.Unsent or HomeOutcome.Unanswered)
        {
            await request.RejectAsync(NotDoneError(site, reply));
        }
        else if (homeHasRow && await WaitForReplicationAsync(site, reply.RowRevision, timeout) is not null)
        {
            // That revision has arrived here in time.
            await channel.RespondLocallyAsync();
        }
        else if (homeHasRow && request.Options.IfMatch is { Any: false })
        {
            // The If-Match lists entity tags of this site. None can match the home's version, which is not here yet.
            channel.ChargeRead();
            await request.RejectAsync(ChangedAtHomeError(site));
        }
        else
        {
            // There is no local revision to respond with, so the client gets the home's response without a tag.
            channel.ChargeRead();
            await channel.RelayAsync(reply);
        }
    }

    /// <summary>Sends the write to its home, with the condition and the lease translated, and responds.</summary>
    /// <param name="isRetry">Whether an earlier attempt may have been sent.</param>
    private async ValueTask WriteAtHomeAsync(SiteRow site, HomeIdempotencyKeys? keys, bool isRetry, Deadline deadline)
    {
        // A local lease can be translated only if an If-Match ties it to the row's current version.
        if (channel.Lease != 0 && request.Options.When.Kind != PreconditionKind.RevisionIn)
        {
            await request.RejectAsync(ForeignLeaseError(site));
            return;
        }

        // Translate the condition, and then the lease (0 for none). Each translation may reject the write instead.
        var (when, rejection) = HasEntityTags
            ? await TranslateConditionAsync(site, deadline)
            : (request.Options.When, null);
        var lease = 0L;
        if (rejection is null && channel.Lease != 0)
        {
            (lease, rejection) = await TranslateLeaseAsync(site, when, deadline);
        }

        if (rejection is null)
        {
            var rowBefore = FindRow(_route.Key);
            var reply = await SendAsync(site, when, lease, deadline);
            await WithdrawIfAsync(reply.IsDeclined, keys);
            await (
                reply.IsDeclined && keys?.HasReceipts(request.Node) == true
                    ? RespondLocallyAsync()
                    : RespondFromReplyAsync(site, reply, rowBefore, deadline)
            );
        }
        else if (
            rejection.Code == ProblemCode.PreconditionFailed
            && (isRetry || keys?.MayHaveMoved(request.Node) == true)
        )
        {
            await ReplayOrRejectAsync(site, keys, rejection, deadline);
        }
        else
        {
            await WithdrawIfAsync(rejection.Retryable, keys);
            await request.RejectAsync(rejection);
        }
    }

    /// <summary>
    /// A home that lacks a change of the table, such as a new column, may take a valid write for invalid. The write is
    /// then sent again once that change has arrived there.
    /// </summary>
    private async ValueTask<HomeReply> SendAsync(SiteRow site, Precondition when, long lease, Deadline deadline)
    {
        var wasBehind = LacksChangeOfTable(site);
        var reply = await channel.SendAsync(site, when, deadline, lease);
        if (!wasBehind || reply is not { IsInvalid: true, IsReplayed: false })
        {
            return reply;
        }

        using var limit = Deadline.Start(
            deadline.Remaining / 2 < _linkWait ? deadline.Remaining / 2 : _linkWait,
            request.Node.Time
        );
        while (LacksChangeOfTable(site))
        {
            if (limit.IsExpired)
            {
                return new HomeReply(HomeOutcome.Unsent, "which has not received the table's latest change yet");
            }

            await Task.Delay(_pollInterval, request.Node.Time, request.Aborted);
        }

        return await channel.SendAsync(site, when, deadline, lease);
    }

    private bool LacksChangeOfTable(SiteRow site)
    {
        using var rows = request.ReadRows();
        return request.Node.Definitions.Find(rows, _route.Table, rows.Position.Revision)
                is { Definition: { Sharing.Changes: not null } definition }
            && request
                .Node.Get<SiteService>()
                .LinkOf(site.Name)
                ?.AdvertisedTables.FirstOrDefault(table => table.Name == _route.Table)
                is { } advertised
            && DefinitionChanges.AreMissing(definition, advertised.Changes);
    }

    /// <summary>
    /// A retry's condition may fail only because its own first attempt has changed the row. To find out, the write is
    /// sent to the home all the same, with a condition that never holds. A home that has applied the first attempt
    /// replays that outcome. Any other reports the condition as unmet, and the rejection stands.
    /// </summary>
    private async ValueTask ReplayOrRejectAsync(
        SiteRow site,
        HomeIdempotencyKeys? keys,
        Problem rejection,
        Deadline deadline
    )
    {
        var rowBefore = FindRow(_route.Key);
        var reply = await channel.SendAsync(site, _impossibleCondition, deadline);
        await WithdrawIfAsync(reply.IsDeclined, keys);
        if (reply.Outcome == HomeOutcome.Unmet)
        {
            await request.RejectAsync(rejection);
        }
        else
        {
            await RespondFromReplyAsync(site, reply, rowBefore, deadline);
        }
    }

    /// <summary>This comes before the response, which lets the client retry.</summary>
    private ValueTask WithdrawIfAsync(bool isDeclined, HomeIdempotencyKeys? keys) =>
        isDeclined && keys is not null ? keys.WithdrawAsync(request.Node) : default;

    /// <summary>The local row; null if there is none, or the request is not for one known key.</summary>
    private Row? FindRow(byte[] key)
    {
        using var rows = request.ReadRows();
        return isSingleRow && key.Length > 0 ? rows.Get(_route.Table, key, rows.Position.Revision) : null;
    }
}
