using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Replication.Sites;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Api;

/// <summary>
/// Runs one read or write of rows that have a home: a single site that may write them. If that is another site, the
/// request is sent there. Each site has its own revisions, which clients use as entity tags, so conditions are
/// translated to the home's. The response to a write waits until replication has brought it back, and carries its local
/// revision, so that the client can read its write and use the tag.
/// </summary>
/// <param name="request">
/// The request. Its rights must be checked already, because the home sees only this site's token.
/// </param>
/// <param name="route">Which site writes them.</param>
/// <param name="channel">Sends the request and writes the response.</param>
/// <param name="isSingleRow">Whether the request is for one row rather than a transaction.</param>
internal sealed class HomeWrite(RequestContext request, HomeRoute route, IHomeChannel channel, bool isSingleRow)
{
    /// <summary>How long a request waits for the link before it continues without it.</summary>
    private static readonly TimeSpan _linkWait = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan _pollInterval = TimeSpan.FromMilliseconds(20);

    /// <summary>
    /// A condition that never holds. A write with it changes nothing, and reveals whether the site knows its
    /// idempotency key.
    /// </summary>
    private static readonly Precondition _impossibleCondition = Precondition.RevisionIn(long.MaxValue);

    private HomeRoute _route = route;

    private bool HasEntityTags =>
        request.Options.When.Kind is PreconditionKind.RevisionIn or PreconditionKind.RevisionNotIn;

    /// <summary>The error for a home that can't serve the request now.</summary>
    public static Problem HomeUnavailable(string why) => new(ProblemCode.NotHome, why) { Retryable = true };

    /// <summary>Rejects a lease of this cluster, which does not exist at the home.</summary>
    public static Problem ForeignLease(SiteRow site) =>
        Problem.Malformed(
            "lease",
            $"lease is of this cluster, and the row is written at the site {site.Name}: use ttl. "
                + $"To keep the row's ttl, "
                + "send the lease and the If-Match of one read"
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
        else if (_route.Site is not { } site)
        {
            await channel.RespondLocallyAsync();
        }
        else if (request.Options.Site == SiteChoice.Here)
        {
            await request.RejectAsync(HomeIsElsewhere(site));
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
        await WaitForCatchUpAsync(deadline);
        // This site responds if it has the outcome of an earlier attempt, or if the client forbids sending the request
        // elsewhere.
        if (keys?.WasDecidedHere(request.Node) == true || (request.Options.Site == SiteChoice.Here && !_route.IsLocal))
        {
            await RespondLocallyAsync();
            return;
        }

        // A marker from an earlier attempt means that the write may have been applied at a site that was the home then.
        var (markerRevision, rejection) = keys is null
            ? default
            : await keys.FindOrStoreMarkerAsync(request, _route, deadline);
        if (rejection is not null)
        {
            await request.RejectAsync(rejection);
            return;
        }

        if (markerRevision is { } since && await TryFormerHomesAsync(since, deadline))
        {
            return;
        }

        if (_route.Site is { } site)
        {
            await WriteAtHomeAsync(site, isRetry: markerRevision is not null, deadline);
        }
        else
        {
            await RespondLocallyAsync();
        }
    }

    private static Problem HomeIsElsewhere(SiteRow site) =>
        HomeUnavailable($"the row is written at the site {site.Name} alone; nothing changed");

    private static Problem NotDone(SiteRow site, HomeReply reply) =>
        HomeUnavailable($"the row is written at the site {site.Name}, {reply.Why}; nothing was done");

    private static Problem OutcomeUnknown(string why, bool isRetryable) =>
        new(ProblemCode.CommitTimeout, $"{why}: it may or may not be applied")
        {
            Outcome = ProblemOutcome.Unknown,
            Retryable = isRetryable,
        };

    /// <summary>
    /// Serves the write locally. If this site is not the home, the write is rejected before it reaches the log: a
    /// rejection by the log would be stored under the idempotency key, and outlast its cause.
    /// </summary>
    private ValueTask RespondLocallyAsync()
    {
        request.RejectionUnlessReplayed = _route.Site is { } site ? HomeIsElsewhere(site) : _route.Rejection;
        return channel.RespondLocallyAsync();
    }

    /// <summary>
    /// Waits briefly while this site catches up with the others, as it does after it has just received a table, instead
    /// of rejecting the request.
    /// </summary>
    private async ValueTask WaitForCatchUpAsync(Deadline deadline)
    {
        var time = request.Node.Time;
        var started = request.Node.Time.GetTimestamp();
        while (_route.IsCatchingUp && time.GetElapsedTime(started) < _linkWait && deadline.Remaining > _linkWait / 4)
        {
            request.Node.Sites?.Wake();
            await Task.Delay(_pollInterval, time, request.Aborted);
            _route =
                RequestRouter.HomeOf(request, _route.Table, _route.Key) ?? new HomeRoute(_route.Table, _route.Key, 0);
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
        if (reply.Outcome is HomeOutcome.Unsent or HomeOutcome.Unanswered)
        {
            await request.RejectAsync(NotDone(site, reply));
        }
        else if (reply.Tag > 0 && await WaitForReplicationAsync(site, reply.Tag, timeout) is not null)
        {
            await channel.RespondLocallyAsync();
        }
        else if (reply.Tag > 0 && request.Options.IfMatch is { Any: false })
        {
            // The home has a version that is not here yet, so no entity tag from this site can match it.
            await request.RejectAsync(ChangedAtHome(site));
        }
        else
        {
            await channel.RelayAsync(reply);
        }
    }

    /// <summary>Queries the former homes, to which earlier attempts may have gone.</summary>
    /// <returns>Whether a response was sent.</returns>
    private async ValueTask<bool> TryFormerHomesAsync(long since, Deadline deadline)
    {
        foreach (var name in HomeIdempotencyKeys.FormerHomes(request.Node, _route, since))
        {
            var sent = $"an earlier try of the write was sent to the site {name}";
            if (FindSite(name) is not { } site)
            {
                await request.RejectAsync(OutcomeUnknown($"{sent}, which is linked no longer", isRetryable: false));
                return true;
            }

            var reply = await channel.SendAsync(
                site,
                HasEntityTags ? _impossibleCondition : request.Options.When,
                deadline
            );
            if (reply.Outcome is HomeOutcome.Unsent or HomeOutcome.Unanswered or HomeOutcome.Unavailable)
            {
                await request.RejectAsync(OutcomeUnknown($"{sent}, {reply.Why}", isRetryable: true));
                return true;
            }

            // A site of an older version stores its rejection of this very query under the key.
            var mayBeFromThisQuery = reply.Outcome == HomeOutcome.Unmet && site.Format < PageFormats.Second;
            var hasOutcome = reply.IsReplayed || reply.WrittenRevision > 0;
            var hasDecided = hasOutcome && reply.Outcome != HomeOutcome.NotHome && !mayBeFromThisQuery;
            if (reply.Outcome == HomeOutcome.KeyReused || hasDecided)
            {
                await ConcludeAsync(site, reply, before: null, deadline);
                return true;
            }
        }

        return false;
    }

    private async ValueTask WriteAtHomeAsync(SiteRow site, bool isRetry, Deadline deadline)
    {
        // A local lease can be translated only if an If-Match ties it to the row's current version.
        if (channel.Lease != 0 && request.Options.When.Kind != PreconditionKind.RevisionIn)
        {
            await request.RejectAsync(ForeignLease(site));
            return;
        }

        var (when, rejection) = HasEntityTags
            ? await TranslateConditionAsync(site, deadline)
            : (request.Options.When, null);
        var lease = 0L;
        if (rejection is null && channel.Lease != 0)
        {
            (lease, rejection) = await TranslateLeaseAsync(site, when, deadline);
        }

        if (rejection is not null && !(isRetry && rejection.Code == ProblemCode.PreconditionFailed))
        {
            await request.RejectAsync(rejection);
            return;
        }

        // A retry's condition may fail because its own first attempt was applied. Only the home knows, so it is
        // queried.
        var before = FindRow(_route.Key);
        var reply = await channel.SendAsync(site, rejection is null ? when : _impossibleCondition, deadline, lease);
        await (
            rejection is not null && reply.Outcome == HomeOutcome.Unmet
                ? request.RejectAsync(rejection)
                : ConcludeAsync(site, reply, before, deadline)
        );
    }

    /// <summary>
    /// Translates the request's condition, whose entity tags are this cluster's revisions, to the home's revisions.
    /// Returns an error if it can't hold.
    /// </summary>
    private async ValueTask<(Precondition When, Problem? Refusal)> TranslateConditionAsync(
        SiteRow site,
        Deadline deadline
    )
    {
        // The client may have its tag from a node that is ahead of this one.
        if (await request.Node.Gate.ConfirmAsync(deadline.Token) != ReadGateResult.Open)
        {
            return (
                default,
                new Problem(ProblemCode.NoLeader, "no leader could be confirmed in time; nothing was done")
                {
                    Retryable = true,
                }
            );
        }

        var (revision, tag, version) = FindVersion(_route.Key);
        var unmet = Rejections.Precondition(request.Options, revision, tag);
        var wantsMatch = request.Options.When.Kind == PreconditionKind.RevisionIn;
        if (request.Options.When.Accepts(tag) != wantsMatch)
        {
            // The row has none of the tags, and no later version of it will.
            return (Precondition.None, wantsMatch ? unmet : null);
        }

        // The client's tag names the local version. The condition then depends on whether the home still has the same
        // one.
        var remote = await channel.QueryRowAsync(site, withVersion: true, deadline);
        if (remote.Outcome is not (HomeOutcome.Done or HomeOutcome.Absent))
        {
            return (default, NotDone(site, remote));
        }

        return (wantsMatch, IsSame: remote.Version == version) switch
        {
            (true, true) => (Precondition.RevisionIn(remote.Tag), null),
            (true, false) => (default, ChangedAtHome(site)),
            (false, true) => (default, unmet),
            (false, false) => (Precondition.None, null),
        };
    }

    /// <summary>
    /// Each site has its own lease for a row's <c>ttl</c>. Finds the home's lease id, if the request names the lease
    /// that the row has here.
    /// </summary>
    private async ValueTask<(long Lease, Problem? Refusal)> TranslateLeaseAsync(
        SiteRow site,
        Precondition when,
        Deadline deadline
    )
    {
        var remote = await channel.QueryRowAsync(site, withVersion: false, deadline);
        if (remote.Outcome is not (HomeOutcome.Done or HomeOutcome.Absent))
        {
            return (0, NotDone(site, remote));
        }

        if (
            FindRow(_route.Key) is not { } row
            || !request.Options.When.Accepts(row.Revision)
            || !when.Accepts(remote.Tag)
        )
        {
            return (0, ChangedAtHome(site));
        }

        return row.Lease == channel.Lease && remote.Lease != 0 ? (remote.Lease, null) : (0, ForeignLease(site));
    }

    // Responds to the client according to the home's reply to a write.
    private async ValueTask ConcludeAsync(SiteRow site, HomeReply reply, Row? before, Deadline deadline)
    {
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
        // not read.
        var row = FindRow(reply.GeneratedKey ?? _route.Key);
        var isFromThisWrite = row is not null && await IsFromThisWriteAsync(site, reply, row, before, deadline);
        await channel.RespondToWriteAsync(reply, isFromThisWrite ? row!.Revision : arrivedRevision, row);
    }

    /// <summary>Whether the row here is the one that this request wrote, and not that of a later writer.</summary>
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

        // The row was written exactly once since the request was sent.
        if (row.Created == before?.Created && row.Version == before.Version + 1 && !written.IsReplayed)
        {
            return true;
        }

        // Otherwise the home must still have the row as this request wrote it. A former home may lack a later write
        // that is here already, so its version must also be the local one.
        var isFormer = site.Name != _route.Site?.Name;
        var remote = await channel.QueryRowAsync(site, withVersion: isFormer, deadline);
        if (remote.Tag <= 0 || remote.Tag != written.Tag)
        {
            return false;
        }

        if (!isFormer)
        {
            return true;
        }

        var here = FindVersion(_route.Key);
        return here.Tag == row.Revision && here.Version == remote.Version;
    }

    /// <summary>Waits until this site has replicated another site's changes up to a revision.</summary>
    /// <returns>A local revision that includes them and is no row's entity tag; null on timeout.</returns>
    private async ValueTask<long?> WaitForReplicationAsync(SiteRow site, long revision, Deadline deadline)
    {
        while (!deadline.IsExpired)
        {
            long next;
            using (var rows = request.Node.Store.Read())
            {
                // The link's position counts only if it follows this table, that is, its initial copy is complete.
                if (
                    SiteRow.Read(rows, site.Name) is { } now
                    && now.Position >= revision
                    && now.Copied.Any(copy => copy.Table == _route.Table && copy.Here != 0)
                )
                {
                    return now.Revision;
                }

                next = rows.Position.Revision + 1;
            }

            _ = await request.Node.Gate.WaitForRevisionAsync(next, deadline.Token);
        }

        return null;
    }

    private static Problem ChangedAtHome(SiteRow site) =>
        new(
            ProblemCode.PreconditionFailed,
            $"the row was written at the site {site.Name} since; nothing changed",
            HeaderNames.IfMatch
        );

    /// <summary>
    /// Returns this cluster's revision, the row's revision, and the version's id, which is the same at all sites.
    /// </summary>
    private (long Revision, long Tag, string? Version) FindVersion(byte[] key)
    {
        using var rows = request.Node.Store.Read();
        var revision = rows.Position.Revision;
        return
            key.Length > 0
            && rows.Get(_route.Table, key, revision) is { } row
            && request.Node.Definitions.Find(rows, _route.Table, revision) is { } table
            ? (
                revision,
                row.Revision,
                SharedConflicts.Read(rows, table, key, SiteNames.Read(rows, table.Name)).Versions[0].Id
            )
            : (revision, 0, null);
    }

    private Row? FindRow(byte[] key)
    {
        using var rows = request.Node.Store.Read();
        return isSingleRow && key.Length > 0 ? rows.Get(_route.Table, key, rows.Position.Revision) : null;
    }

    private SiteRow? FindSite(string name)
    {
        using var rows = request.Node.Store.Read();
        return SiteRow.Read(rows, name);
    }
}
