using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>
/// Handles the requests of a subscription's workers. A worker claims events for a limited time (take), reports whether
/// they are done (settle), and may renew its claim (extend).
/// </summary>
/// <remarks>
/// Each request runs a step on the leader. A step returns null to be tried again after a save has failed.
/// <c>Change</c> runs a function under the subscription's lock on its ledger, which tracks its events and claims.
/// </remarks>
internal static class WorkerRequests
{
    public const int MaxEvents = 1000;

    /// <summary>Claims events, and waits for some if none is ready.</summary>
    /// <param name="recheck">
    /// Checks the caller's token again after a wait, and returns the error if it was revoked.
    /// </param>
    public static async ValueTask TakeAsync(
        RequestContext request,
        string name,
        int max,
        TimeSpan wait,
        Func<Problem?> recheck
    )
    {
        var node = request.Node;
        var started = request.Node.Time.GetTimestamp();
        wait = LimitWait(wait, timeout: request.Options.Wait);

        // The claimed events hold memory until the response is written, so they are disposed after the request.
        Delivery? claimed = null;
        try
        {
            await SubscriptionRequests.RunAsync(request, name, StepAsync, use: SubscriptionUse.Work);
        }
        finally
        {
            claimed?.Dispose();
        }

        async ValueTask<Result?> StepAsync(Subscription subscription, CancellationToken cancellation)
        {
            if (RejectIfWebhook(subscription) is { } webhookRejection)
            {
                return webhookRejection;
            }

            // A subscription with workers may use more memory, so record this one before CatchUpAsync reads the newest
            // events. That record expires, so each pass of the loop renews it.
            subscription.Ledger.Change(static ledger => ledger.RecordWorker());

            // The oldest events go first, so newer ones can't change a claim that is full without them.
            if (!subscription.Ledger.Use(ledger => ledger.HasReady && ledger.Window.Lanes.Ready >= max))
            {
                await subscription.Filler.CatchUpAsync(cancellation);
            }

            // Try to claim events, and wait for some until the time is up. Stop if the worker has disconnected, or the
            // next event would be claimed for nobody. A follower that forwarded the request passes that on.
            while (!request.Aborted.IsCancellationRequested && !subscription.Stopped.IsCancellationRequested)
            {
                // If the step is being tried again, an earlier attempt's events may still hold memory.
                claimed?.Dispose();
                subscription.Ledger.Change(static ledger => ledger.RecordWorker());
                claimed = subscription.Claim(max);
                if (claimed is not null)
                {
                    // The claim must be saved before the worker sees it.
                    return await HandOutAsync(subscription, claimed, cancellation);
                }

                // A lost subscription needs history that was dropped, so no event will come until it is replayed.
                if (subscription.Ledger.IsLost && subscription.GetStatus() is { State: SubscriptionState.Lost } lost)
                {
                    return new Result.Declined(SubscriptionChecks.Lost(lost));
                }

                var left = wait - node.Time.GetElapsedTime(started);
                // The time is up, or the node is about to exit: respond without events.
                if (left <= TimeSpan.Zero || node.Health.Ending.IsCancellationRequested)
                {
                    return new EventsTaken(Delivery: null, Until: default, subscription.IsPaused);
                }

                using var timer = new CancellationTokenSource(left, node.Time);
                using var end = CancellationTokenSource.CreateLinkedTokenSource(
                    timer.Token,
                    request.Aborted,
                    node.Health.Ending
                );
                _ = await subscription.WaitAsync(end.Token);
                var revoked =
                    recheck() ?? SubscriptionRequests.Authorize(request.Caller, subscription, SubscriptionUse.Work);
                if (revoked is not null)
                {
                    return new Result.Declined(revoked);
                }
            }

            // The worker is gone, and needs no response. Or this node has stopped serving the subscription: try again.
            return request.Aborted.IsCancellationRequested ? new Result.Abandoned() : new Result.Declined();
        }
    }

    /// <summary>Records a worker's results for the events of its claim.</summary>
    public static ValueTask SettleAsync(
        RequestContext request,
        string name,
        JsonElement json,
        ReadOnlyMemory<byte> body
    )
    {
        var reader = new ObjectReader(json);
        var claim = ReadClaim(reader);
        var input = VerdictsInput.Read(reader);
        var verdicts = input.Verdicts;
        reader.End();
        return reader.Fault is { } fault
            ? request.RejectAsync(Rejections.OfInput(fault))
            : SubscriptionRequests.RunAsync(request, name, StepAsync, body, use: SubscriptionUse.Work);

        async ValueTask<Result?> StepAsync(Subscription subscription, CancellationToken cancellation)
        {
            if ((RejectIfWebhook(subscription) ?? RejectUnknownClaim(subscription, claim)) is { } rejected)
            {
                return rejected;
            }

            // Reject the ids of another subscription. Read returns the error, or null.
            foreach (var (list, id) in input.Ids)
            {
                if (subscription.Ids.Read(id, out _) is { } error)
                {
                    return new Result.Declined(Problem.Malformed(list, $"{id} in {list} {error}"));
                }
            }

            // How many events the claim still holds afterwards.
            var open = 0;

            var unclaimed = subscription.Ledger.Change(ledger =>
                Settle(subscription, ledger, claim, verdicts, out open)
            );
            if (unclaimed is { } position)
            {
                return Conflict(
                    $"claim {claim} does not hold event {subscription.Ids.Of(position)}: the claim expired, released "
                        + "the event, or never had it; nothing was settled"
                );
            }

            return await subscription.Saver.SaveAsync(cancellation) ? new ClaimUpdated(claim, open, Until: null) : null;
        }
    }

    /// <summary>Renews a claim for its full duration.</summary>
    public static ValueTask ExtendAsync(
        RequestContext request,
        string name,
        JsonElement json,
        ReadOnlyMemory<byte> body
    )
    {
        var reader = new ObjectReader(json);
        var claim = ReadClaim(reader);
        reader.End();
        // A new leader also gives every claim its full duration, so nothing needs to be saved.
        return reader.Fault is { } fault
            ? request.RejectAsync(Rejections.OfInput(fault))
            : SubscriptionRequests.RunAsync(
                request,
                name,
                (subscription, _) => new(Extend(subscription)),
                body,
                confirmsLeadership: true,
                use: SubscriptionUse.Work
            );

        Result Extend(Subscription subscription)
        {
            if ((RejectIfWebhook(subscription) ?? RejectUnknownClaim(subscription, claim)) is { } rejected)
            {
                return rejected;
            }

            // Extend returns how many events the claim holds, which is 0 if it has ended.
            return subscription.Ledger.Change(ledger => ledger.Extend(claim)) is > 0 and var open
                ? new ClaimUpdated(claim, open, subscription.Definition.ClaimFor)
                : Conflict($"claim {claim} has ended: it expired, or all its events are settled");
        }
    }

    /// <summary>Applies all verdicts or none. The caller holds the ledger's lock.</summary>
    /// <returns>An event that the claim does not hold; null if the verdicts were applied.</returns>
    private static EventPosition? Settle(
        Subscription subscription,
        Ledger ledger,
        long claim,
        List<WorkerVerdict> verdicts,
        out int open
    )
    {
        open = 0;

        // An event that has become a dead letter can no longer be reported as done. The ledger has forgotten it, and
        // would accept the verdict as a repeated one.
        var dead = verdicts.Find(verdict => verdict.IsDone && subscription.Letters.IsDead(ledger, verdict.Position));
        return dead?.Position ?? ledger.Settle(claim, verdicts, out open);
    }

    /// <summary>
    /// Shortens the wait for events to fit the request's timeout. It leaves a quarter of that, at most a second, to
    /// save the claim and respond. So a timeout of 2 s allows a wait of 1.5 s.
    /// </summary>
    private static TimeSpan LimitWait(TimeSpan wait, TimeSpan timeout)
    {
        var maxWait = timeout - TimeSpan.FromTicks(Math.Min(TimeSpan.TicksPerSecond, timeout.Ticks / 4));
        return wait < maxWait ? wait : maxWait;
    }

    /// <summary>
    /// Saves a new claim, and returns its events. Returns null if the save failed, or the claim has ended meanwhile.
    /// </summary>
    private static async ValueTask<Result?> HandOutAsync(
        Subscription subscription,
        Delivery delivery,
        CancellationToken cancellation
    )
    {
        if (!await subscription.Saver.SaveAsync(cancellation))
        {
            subscription.Ledger.Change(ledger => ledger.Release(delivery.Claim));
            return null;
        }

        // The claim's time starts now. Extend returns how many events it holds. That is 0 if it expired during a slow
        // save, and another worker may have the events.
        return subscription.Ledger.Change(ledger => ledger.Extend(delivery.Claim)) > 0
            ? new EventsTaken(delivery, subscription.Definition.ClaimFor, IsPaused: false)
            : null;
    }

    private static long ReadClaim(ObjectReader reader)
    {
        var claim = reader.Integer("claim", min: 1, max: long.MaxValue);
        if (claim is null)
        {
            reader.Fail("claim", "is missing: specify the claim number that take returned");
        }

        return claim ?? 0;
    }

    private static Result.Declined? RejectIfWebhook(Subscription subscription) =>
        subscription.Definition.Push is null
            ? null
            : new(
                new Problem(
                    ProblemCode.Conflict,
                    $"subscription '{subscription.Name}' pushes its events to a webhook, so workers can't take them"
                )
            );

    // Claims are numbered in ascending order, so one beyond the last was never given.
    private static Result.Declined? RejectUnknownClaim(Subscription subscription, long claim) =>
        claim > subscription.Ledger.Change(static ledger => ledger.LastClaim)
            ? Conflict($"subscription '{subscription.Name}' has never issued claim {claim}")
            : null;

    private static Result.Declined Conflict(string detail) => new(new Problem(ProblemCode.Conflict, detail, "claim"));
}
