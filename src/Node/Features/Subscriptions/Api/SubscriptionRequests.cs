using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>
/// Runs one request on a subscription, on the leader. It returns null to have the request tried again, and
/// <see cref="Result.Declined"/> for a failure that has changed nothing.
/// </summary>
internal delegate ValueTask<Result?> SubscriptionStep(Subscription subscription, CancellationToken cancellation);

/// <summary>
/// Handles requests about the status of subscriptions and their dead letters. They run on the leader, because only it
/// has the current progress.
/// </summary>
/// <remarks>
/// A deposed leader must not respond from its old state. So a request either saves to the log, which only the leader
/// can, or confirms the leadership with a round to the majority (<c>confirmsLeadership</c>). <c>Change</c> runs a
/// function on the subscription's ledger, its state in memory, under its lock.
/// </remarks>
internal static class SubscriptionRequests
{
    public const int MaxLetters = 1000;

    /// <summary>Lists the subscriptions that the caller may see.</summary>
    public static ValueTask ListAsync(RequestContext request) =>
        LeaderPath.RunAsync(request, (_, cancellation) => TryListAsync(request, cancellation));

    public static ValueTask GetAsync(RequestContext request, string name) =>
        RunAsync(
            request,
            name,
            async (subscription, cancellation) => await SaveAndGetStatusAsync(subscription, cancellation),
            confirmsLeadership: true,
            use: SubscriptionUse.Read
        );

    public static ValueTask PauseAsync(RequestContext request, string name) =>
        RunAsync(
            request,
            name,
            async (subscription, cancellation) =>
            {
                subscription.Ledger.Change(static ledger => ledger.PauseFor("it was paused on request"));
                return await SaveAndGetStatusAsync(subscription, cancellation);
            },
            confirmsLeadership: true
        );

    /// <summary>
    /// Resumes a paused subscription. It is rejected if history that it needs was dropped (the state <c>Lost</c>), or
    /// if its definition is no longer valid.
    /// </summary>
    public static ValueTask ResumeAsync(RequestContext request, string name) =>
        RunAsync(
            request,
            name,
            async (subscription, cancellation) =>
            {
                var current = await SaveAndGetStatusAsync(subscription, cancellation);
                if (current is { Status: { State: SubscriptionState.Lost } lost })
                {
                    return new Result.Declined(SubscriptionChecks.Lost(lost));
                }

                using (var rows = request.ReadRows())
                {
                    if (subscription.FindDefinitionError(rows) is { } fault)
                    {
                        return new Result.Declined(
                            new Problem(ProblemCode.Conflict, $"'{name}' can't be resumed: {fault}")
                        );
                    }
                }

                subscription.Ledger.Change(static ledger => ledger.Resume());
                return await SaveAndGetStatusAsync(subscription, cancellation);
            },
            confirmsLeadership: true
        );

    /// <summary>Delivers the dead letters again.</summary>
    public static ValueTask ReplayLettersAsync(RequestContext request, string name, ReadOnlyMemory<byte> body) =>
        RunAsync(
            request,
            name,
            async (subscription, cancellation) =>
                await subscription.Saver.ReplayLettersAsync(cancellation) switch
                {
                    true => await SaveAndGetStatusAsync(subscription, cancellation),
                    false => Overloaded(
                        "there is not enough memory for a replay, because the unfinished events of all subscriptions "
                            + "use it up"
                    ),
                    // The call was cancelled, or this node no longer serves the subscription. Try again.
                    null => (Result)new Result.Declined(),
                },
            body
        );

    public static ValueTask DiscardLettersAsync(RequestContext request, string name) =>
        RunAsync(
            request,
            name,
            async (subscription, cancellation) =>
                await subscription.Saver.DiscardLettersAsync(cancellation)
                    ? await SaveAndGetStatusAsync(subscription, cancellation)
                    : null
        );

    /// <summary>
    /// Lists a page of dead letters: at most <paramref name="max"/>, following the event id <paramref name="after"/>.
    /// </summary>
    public static async ValueTask ListLettersAsync(RequestContext request, string name, string? after, int max)
    {
        // The memory of the rendered events stays reserved until the response is sent.
        Reservation? memory = null;
        try
        {
            await RunAsync(
                request,
                name,
                (subscription, _) => new(Read(subscription)),
                confirmsLeadership: true,
                use: SubscriptionUse.Read
            );
        }
        finally
        {
            memory?.Dispose();
        }

        Result Read(Subscription subscription)
        {
            // Start just after the event "after", or without one, at the beginning.
            var from = default(EventPosition);
            return after is not null && subscription.Ids.Read(after, out from) is { } error
                ? new Result.Declined(Problem.Malformed("after", $"after {error}"))
                : ReadLetters(request.Node, subscription, from.Next, max, memory ??= subscription.Letters.Reserve());
        }
    }

    /// <summary>On the leader: finds a subscription, checks the caller's access to it, and runs a step on it.</summary>
    /// <param name="confirmsLeadership">
    /// Whether the leader first confirms its leadership. A step that saves needs no separate confirmation.
    /// </param>
    /// <param name="use">What the step does, which decides who may request it.</param>
    public static ValueTask RunAsync(
        RequestContext request,
        string name,
        SubscriptionStep step,
        ReadOnlyMemory<byte> body = default,
        bool confirmsLeadership = false,
        SubscriptionUse use = SubscriptionUse.Manage
    )
    {
        var manager = request.Node.Get<SubscriptionManager>();
        return LeaderPath.RunAsync(request, DecideAsync, body);

        async ValueTask<Result?> DecideAsync(RequestContext context, CancellationToken cancellation)
        {
            // TryFind is false if this node no longer leads. For an unknown name, it is true and finds null.
            if (
                !await manager.LeadsAsync(confirmsLeadership, cancellation)
                || !manager.TryFind(name, out var subscription)
            )
            {
                return new Result.Declined();
            }

            var rejection = subscription is null
                ? SubscriptionChecks.Absent(name)
                : Authorize(context.Caller, subscription, use);
            var result = rejection is null ? await step(subscription!, cancellation) : new Result.Declined(rejection);
            if (result is Result.Declined({ }) && !confirmsLeadership)
            {
                // No save has proved the leadership. A deposed leader may lack a subscription that exists, for example.
                // So confirm it now, and send the rejection only if that succeeds.
                context.IsFresh = true;
                return await manager.LeadsAsync(confirms: true, cancellation) ? result : new Result.Declined();
            }

            // IsFresh makes the response report a staleness of zero, which only a confirmed leader may claim.
            context.IsFresh = confirmsLeadership && result is not (null or Result.Declined(null));
            return result;
        }
    }

    /// <summary>Checks that a caller may see a subscription, and use it so. Returns the error, or null.</summary>
    public static Problem? Authorize(Caller? caller, Subscription subscription, SubscriptionUse use) =>
        SubscriptionChecks.Authorize(caller, subscription.Definition)
        ?? SubscriptionChecks.AuthorizeUse(caller, subscription.Name, subscription.Definition, subscription.Owner, use);

    /// <returns>Null if this node no longer leads, or a save has failed, so that the request is tried again.</returns>
    private static async ValueTask<Result?> TryListAsync(RequestContext request, CancellationToken cancellation)
    {
        var manager = request.Node.Get<SubscriptionManager>();
        if (!await manager.LeadsAsync(confirms: true, cancellation))
        {
            return null;
        }

        var visible = manager
            .FindAll()
            .FindAll(subscription => SubscriptionChecks.Authorize(request.Caller, subscription.Definition) is null);
        var results = await Task.WhenAll(visible.Select(StatusOfAsync));

        // The list is fresh, that is, known to be the newest, if all were saved and this node still leads.
        var areAllSaved = results.All(static result => result is not null);
        request.IsFresh = areAllSaved && await manager.LeadsAsync(confirms: false, cancellation);
        if (!request.IsFresh)
        {
            return null;
        }

        var statuses = results.Select(static result => result!.Status);
        return new SubscriptionsListed([.. statuses.OrderBy(static status => status.Name, StringComparer.Ordinal)]);

        async Task<SubscriptionFound?> StatusOfAsync(Subscription subscription)
        {
            try
            {
                return await SaveAndGetStatusAsync(subscription, cancellation);
            }
            catch (Exception failure) when (TaskFailures.IsContained(failure))
            {
                // A subscription that can't be saved must not hide the others, or the reason of its own pause.
                _ = manager.Services.Failures.Report(subscription.Name, failure);
                return new(subscription.GetStatus());
            }
        }
    }

    private static Result.Declined Overloaded(string detail) =>
        new(new Problem(ProblemCode.Overloaded, detail) { Retryable = true });

    /// <summary>
    /// Returns the status after saving its position, so that no election rolls the reported position back; null if the
    /// save may have failed.
    /// </summary>
    private static async ValueTask<SubscriptionFound?> SaveAndGetStatusAsync(
        Subscription subscription,
        CancellationToken cancellation
    )
    {
        // First read the events of all applied revisions, so that the status includes them.
        await subscription.Filler.CatchUpAsync(cancellation);
        var status = subscription.GetStatus();
        return await subscription.Saver.SaveAsync(cancellation, savesPosition: true) ? new(status) : null;
    }

    private static Result ReadLetters(
        NodeServices node,
        Subscription subscription,
        EventPosition from,
        int max,
        Reservation memory
    )
    {
        var name = subscription.Name;
        var ids = subscription.Ids;
        using var rows = node.Store.Read();
        using var renderer = new EventRenderer(name, ids, rows, node.Definitions, memory);
        var items = new List<(string Id, DeadLetter Letter, byte[] Event)>();
        foreach (var letter in DeadLetters.Read(rows, name, from))
        {
            var isFull = items.Count == max || renderer.Bytes >= Subscription.BatchBytes;
            // The page ends when it is full, or when Render returns null for lack of memory (DeniedBytes). Render also
            // returns null if the letter's event is no longer stored, and that letter is skipped.
            if (!isFull && renderer.Render(letter) is { } json)
            {
                items.Add((ids.Of(letter.ToPosition()), letter, json));
            }
            else if (isFull || renderer.DeniedBytes > 0)
            {
                return items.Count > 0
                    ? new LettersListed(items, Next: items[^1].Id)
                    : Overloaded("events that are being delivered use all the memory for events");
            }
        }

        return new LettersListed(items, Next: null);
    }
}
