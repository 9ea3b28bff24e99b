using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>
/// Handles the requests of a subscription's workers. A worker claims events for a limited time (take), reports whether
/// they are done (settle), and may renew its claim (extend).
/// </summary>
internal static class WorkerRequests
{
    /// <summary>The maximum number of events in one claim.</summary>
    public const int MostEvents = 1000;

    /// <summary>Claims events, and waits for some if none is ready.</summary>
    /// <param name="request">The request.</param>
    /// <param name="name">The subscription.</param>
    /// <param name="most">The maximum number of events.</param>
    /// <param name="wait">How long to wait for the first.</param>
    /// <param name="recheck">
    /// Checks the caller's token again after a wait, and returns the error if it was revoked.
    /// </param>
    public static async ValueTask TakeAsync(
        RequestContext request, string name, int most, TimeSpan wait, Func<Problem?> recheck)
    {
        var node = request.Node;
var begun = request.Node.Time.GetTimestamp();
        // A forwarded request may have less time left. Reserve some to save the claim and send the response.
        var limit = request.Options.Wait - TimeSpan.FromTicks(
            Math.Min(TimeSpan.TicksPerSecond, request.Options.Wait.Ticks / 4));
        wait = wait < limit ? wait : limit;
        Delivery? claimed = null;
        try
        {
            // When the worker disconnects, a follower cancels the wait at the leader, or the next event would be
            // claimed for nobody.
            await SubscriptionRequests.RunAsync(request, name, StepAsync);
        }
        finally
        {
            claimed?.Dispose();
        }

        async ValueTask<Result?> StepAsync(Subscription found, CancellationToken cancellation)
        {
            if (RefusePush(found) is { } pushed)
            {
                return pushed;
            }

            found.Change(static ledger => ledger.NoteWorker());
            await found.CatchUpAsync(cancellation);
            while (!request.Aborted.IsCancellationRequested && !found.Over.IsCancellationRequested)
            {
                claimed?.Dispose();
                found.Change(static ledger => ledger.NoteWorker());
                if ((claimed = found.Claim(most)) is not null)
                {
                    return await HandOutAsync(found, claimed, cancellation);
                }

                if (found.IsLost && found.Survey() is { State: SubscriptionState.Lost } lost)
                {
                    return new Result.Refused(SubscriptionChecks.Lost(lost));
                }

                var left = wait - node.Time.GetElapsedTime(begun);
                if (left <= TimeSpan.Zero || node.Health.Ending.IsCancellationRequested)
                {
                    return new EventsTaken(Delivery: null, default, found.IsPaused);
                }

                using var timer = new CancellationTokenSource(left, node.Time);
                using var end = CancellationTokenSource.CreateLinkedTokenSource(
                    timer.Token, request.Aborted, node.Health.Ending);
                _ = await found.WaitAsync(end.Token);
                if ((recheck() ?? SubscriptionRequests.Authorize(request.Caller, found, isReadOnly: false))
                    is { } revoked)
                {
                    return new Result.Refused(revoked);
                }
            }

            return request.Aborted.IsCancellationRequested ? new Result.Abandoned() : null;
        }
    }

    /// <summary>Records a worker's results for the events of its claim.</summary>
    public static ValueTask SettleAsync(
        RequestContext request, string name, JsonElement json, ReadOnlyMemory<byte> body)
    {
        var reader = new ObjectReader(json);
        var claim = ReadClaim(reader);
        var verdicts = ReadVerdicts(reader, out var ids);
        reader.End();
        return reader.Fault is { } fault
            ? request.RefuseAsync(Refusals.OfInput(fault))
            : SubscriptionRequests.RunAsync(request, name, StepAsync, body);

        async ValueTask<Result?> StepAsync(Subscription found, CancellationToken cancellation)
        {
            if ((RefusePush(found) ?? RefuseUnknown(found, claim)) is { } refused)
            {
                return refused;
            }

            foreach (var (list, id) in ids)
            {
                if (found.Ids.Read(id, out _) is { } wrong)
                {
                    return new Result.Refused(Problem.Malformed(list, $"{id} in {list} {wrong}"));
                }
            }

            var open = 0;
            var foreign = found.Change(ledger =>
                verdicts.Find(verdict => verdict.IsDone && found.IsDead(ledger, verdict.Place))?.Place
                ?? ledger.Settle(claim, verdicts, out open));
            if (foreign is { } place)
            {
                return Conflict(
                    $"claim {claim} does not hold event {found.Ids.Of(place)}: the claim ran out, gave the event back, "
                    + "or never had it; nothing was settled");
            }

            request.MayBeDone = true;
            return await found.SaveAsync(cancellation) ? new ClaimKept(claim, open, Until: null) : null;
        }
    }

    /// <summary>Renews a claim for its full duration.</summary>
    public static ValueTask ExtendAsync(
        RequestContext request, string name, JsonElement json, ReadOnlyMemory<byte> body)
    {
        var reader = new ObjectReader(json);
        var claim = ReadClaim(reader);
        reader.End();
        // A new leader also gives every claim its full duration, so nothing needs to be saved.
        return reader.Fault is { } fault
            ? request.RefuseAsync(Refusals.OfInput(fault))
            : SubscriptionRequests.RunAsync(request, name, (found, _) => new(Extend(found)), body, proves: true);

        Result Extend(Subscription found)
        {
            if ((RefusePush(found) ?? RefuseUnknown(found, claim)) is { } refused)
            {
                return refused;
            }

            return found.Change(ledger => ledger.Extend(claim)) is > 0 and var open
                ? new ClaimKept(claim, open, found.Definition.ClaimFor)
                : Conflict($"claim {claim} has ended: it ran out, or all its events are settled");
        }
    }

    private static async ValueTask<Result?> HandOutAsync(
        Subscription subscription, Delivery delivery, CancellationToken cancellation)
    {
        if (!await subscription.SaveAsync(cancellation))
        {
            subscription.Change(ledger => ledger.Release(delivery.Claim));
            return null;
        }

        // The claim's time starts now. If it expired during a slow save, another worker may have the events.
        return subscription.Change(ledger => ledger.Extend(delivery.Claim)) > 0
            ? new EventsTaken(delivery, subscription.Definition.ClaimFor, IsPaused: false)
            : null;
    }

    private static long ReadClaim(ObjectReader reader)
    {
        var claim = reader.Whole("claim", 1, long.MaxValue);
        if (claim is null)
        {
            reader.Fail("claim", "is missing: the number that take has answered with");
        }

        return claim ?? 0;
    }

    /// <summary>
    /// Reads the lists <c>done</c>, <c>release</c> and <c>again</c>. Only the leader can check that their ids belong to
    /// this subscription.
    /// </summary>
    private static List<Verdict> ReadVerdicts(ObjectReader reader, out List<(string List, string Id)> ids)
    {
        var stated = ids = [];
        var verdicts = new List<Verdict>();
        var named = new Dictionary<EventPlace, string>();
        foreach (var list in (string[])["done", "release"])
        {
            _ = SubscriptionInput.Texts(reader, list, MostEvents, id =>
            {
                var wrong = ReadId(id, list, out var place);
                verdicts.Add(new Verdict(place, IsDone: list == "done") { IsReleased = list == "release" });
                return wrong;
            });
        }

        foreach (var (at, json) in SubscriptionInput.Items(reader, "again", MostEvents).Index())
        {
            var item = new ObjectReader(json);
            if (ReadId(item.Text("id") ?? "", "again", out var place) is { } wrong)
            {
                item.Fail("id", wrong);
            }

            var after = SubscriptionInput.Time(item, "after", TimeSpan.Zero, Ledger.LongestPause);
            verdicts.Add(new Verdict(place, IsDone: false, after, item.Text("why")));
            item.End();
            if (item.Fault is { } fault)
            {
                reader.Fail(fault.In(Places.Item("again", at)));
            }
        }

        return verdicts;

        string? ReadId(string id, string list, out EventPlace place)
        {
            stated.Add((list, id));
            return EventIds.Parse(id, out place)
                ?? (named.TryAdd(place, list) || named[place] == list ? null : $"is in {named[place]} too");
        }
    }

    private static Result.Refused? RefusePush(Subscription subscription) => subscription.Definition.Push is null
        ? null
        : new(new Problem(
            ProblemCode.Conflict, $"subscription '{subscription.Name}' pushes its events: it has no workers"));

    private static Result.Refused? RefuseUnknown(Subscription subscription, long claim) =>
        claim > subscription.Change(static ledger => ledger.LastClaim)
            ? Conflict($"subscription '{subscription.Name}' has never given claim {claim}")
            : null;

    private static Result.Refused Conflict(string detail) => new(new Problem(ProblemCode.Conflict, detail, "claim"));
}
