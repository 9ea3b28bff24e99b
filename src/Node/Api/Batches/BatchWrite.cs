using System.Text.Json;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Idempotency;

namespace RaftCluster.Node.Api;

/// <summary>
/// Runs a batch: many writes in one request, which are proposed together and in order. A batch is not atomic: each item
/// succeeds or fails by itself.
/// </summary>
internal static class BatchWrite
{
    public const int MaximumItems = 1024;

    /// <summary>Only from another site: a text for each item, with <see cref="BatchItem.Original"/> or empty.</summary>
    public const string OriginalsMember = "originals";

    private static readonly Decision _undecided = new(new Proposal.NotLeader(), Rejection: null);
    private static readonly TimeSpan _transferPollInterval = TimeSpan.FromMilliseconds(20);

    /// <summary>Parses the items from JSON that was already checked to be strict.</summary>
    /// <returns>The first error; null if all items are valid.</returns>
    public static ValidationError? Read(
        JsonElement json,
        int maxValueLength,
        out BatchItem[] items,
        bool isFromSite = false
    )
    {
        items = [];
        var reader = new ObjectReader(json);
        var list = reader.Optional("items");
        var originals = isFromSite ? reader.Optional(OriginalsMember) : null;
        reader.End();
        if (list is null)
        {
            reader.Fail("items", "is missing");
        }

        if (reader.Fault is { } fault)
        {
            return fault;
        }

        if (list!.Value.ValueKind != JsonValueKind.Array)
        {
            return new ValidationError("items", $"is {ColumnTypes.Describe(list.Value)}: an array is expected");
        }

        var count = list.Value.GetArrayLength();
        if (count is 0 or > MaximumItems)
        {
            return new ValidationError("items", $"has {count} items: 1 to {MaximumItems} are expected");
        }

        items = new BatchItem[count];
        var at = 0;
        foreach (var item in list.Value.EnumerateArray())
        {
            if (BatchItem.Read(item, JsonPaths.Item("items", at), maxValueLength, out items[at]) is { } itemError)
            {
                return itemError;
            }

            items[at].Number = at;
            items[at].Source = item;
            at++;
        }

        return originals is null || TryReadOriginals(originals.Value, items)
            ? null
            : new ValidationError(OriginalsMember, "must have a hash and a key, or an empty string, for each item");
    }

    private static bool TryReadOriginals(JsonElement originals, BatchItem[] items)
    {
        const int Digits = 2 * Hash128.Length;
        if (originals.ValueKind != JsonValueKind.Array || originals.GetArrayLength() != items.Length)
        {
            return false;
        }

        foreach (
            var (original, item) in originals
                .EnumerateArray()
                .Zip(items)
                .Where(static pair => pair.Second.Key is not null)
        )
        {
            if (
                original.ValueKind != JsonValueKind.String
                || original.GetString() is not { Length: > Digits } text
                || !text.Take(Digits).All(char.IsAsciiHexDigit)
                || CallerOptions.CheckIdempotencyKey(text[Digits..]) is not null
            )
            {
                return false;
            }

            item.Original = new(text[Digits..], Hash128.Read(Convert.FromHexString(text.AsSpan(0, Digits))));
        }

        return true;
    }

    /// <summary>
    /// Proposes the items on this node, which leads. Their proposals are deferred: consensus collects them until
    /// <c>ProposeDeferred</c> is called, so that many items share one log entry.
    /// </summary>
    public static async Task<Decision[]> DecideAsync(RequestContext request, BatchItem[] items, Deadline deadline)
    {
        var decisions = new Task<Decision>[items.Length];

        // Some shared tables limit the elements in a row's sets and maps to MaxItems. A patch is checked against the
        // stored row, so the check misses what earlier, unapplied items of this batch add. PendingGrowth bounds that
        // error to a quarter of the limit. It counts bytes, because an element takes at least one.
        var growth = new PendingGrowth(request.Node, SharedLimits.MaxItems / 4);
        var parsedByEntry = 0L;
        for (var at = 0; at < items.Length; at++)
        {
            // Three kinds of items wait until all earlier ones are applied:
            // - one with which their entry would parse too much, so that other writes can run in between;
            // - a patch whose row has too many unapplied bytes (Add returns true);
            // - a large removal, which needs a log entry of its own, or an item that must wait for expired rows to be
            //   deleted. The later items then wait for it too.
            var isAlone = IsLargeRemoval(request, items[at]) || MeetsOverdueRows(request, items[at]);
            var parsed = items[at].Parsed?.Bytes ?? 0;
            parsedByEntry += parsed;
            if (growth.Add(items[at]) || isAlone || parsedByEntry > ParsedRows.MaxBytes)
            {
                parsedByEntry = parsed;
                request.Node.Consensus.ProposeDeferred();
                await Task.WhenAll(decisions[..at]);
            }

            var key = KeyOf(request, items[at]);
            decisions[at] = Proposals.DecideAsync(request, items[at], key, deadline, deferred: !isAlone).AsTask();
            if (isAlone)
            {
                await decisions[at];
            }
        }

        request.Node.Consensus.ProposeDeferred();
        // Wait for all items, because none may use this request's deadline after it is disposed.
        return await Task.WhenAll(decisions);
    }

    /// <summary>An item's idempotency key and fingerprint; null if it has no key.</summary>
    public static IdempotencyOptions? KeyOf(RequestContext request, BatchItem item) =>
        item.Key is { } name ? SiteAttempts.KeyOf(request, name, item.Hash, item.Original) : null;

    /// <summary>The highest revision among the outcomes; null when there is none.</summary>
    public static long? LatestRevision(Decision[] decisions)
    {
        long? latest = null;
        foreach (var decision in decisions)
        {
            if (
                decision.Proposal is Proposal.Done { Outcome.Revision: var revision }
                && (latest is null || revision > latest)
            )
            {
                latest = revision;
            }
        }

        return latest;
    }

    /// <summary>Runs a batch and responds: locally when this node leads, through the leader otherwise.</summary>
    public static async ValueTask RunAsync(RequestContext request, BatchItem[] items, byte[] body)
    {
        if (RequestAccess.CheckBatch(request, items) is { } forbidden)
        {
            await request.RejectAsync(forbidden);
            return;
        }

        if (Array.TrueForAll(items, static item => item.Key is not null))
        {
            request.AllowRetries(RetrySafety.KeysOfItems);
        }

        using var deadline = request.StartDeadline();
        var decisions = Array.ConvertAll(items, static _ => _undecided);
        var batch = new ForwardedItems(items, decisions, body);
        var result = await batch.RunAsync(request, deadline);
        var open = batch.Undecided;

        // Once an item is decided, no error may stand for the whole batch.
        if (open.Length == items.Length || result is Result.AlreadyResponded)
        {
            await request.RespondAsync(result);
            return;
        }

        if (open.Length > 0)
        {
            request.AbortIfDeposed();
        }

        await RespondAsync(request, items, decisions);
    }

    /// <summary>
    /// Interprets the decision on one item. There is neither a problem nor an outcome when the item is only on the
    /// leader's disk, as the durability <c>leader</c> allows.
    /// </summary>
    public static (Problem? Problem, Outcome? Outcome, bool IsReplayed) Conclude(
        RequestContext request,
        BatchItem item,
        Decision decision
    )
    {
        // A retry under the same idempotency key gets Replayed, which wraps the outcome of the first attempt.
        var done = (decision.Proposal as Proposal.Done)?.Outcome;
        var outcome = (done as Outcome.Replayed)?.First ?? done;
        var problem =
            decision.Rejection
            ?? Rejections.OfProposal(decision.Proposal!, item.Key is not null)
            ?? (outcome is null ? null : Rejections.Of(outcome, item, request.Options, request.Caller));
        return (problem, outcome, done is Outcome.Replayed);
    }

    /// <summary>
    /// Proposes the items once the write throttle admits them. If it does not in time, all are rejected as overloaded.
    /// </summary>
    public static ValueTask<Decision[]> DecideThrottledAsync(
        RequestContext request,
        BatchItem[] items,
        int bytes,
        Deadline deadline
    ) =>
        request.Node.WriteThrottle.RunAsync(
            request,
            bytes,
            () => DecideAsync(request, items, deadline),
            () => Array.ConvertAll(items, static _ => new Decision(new Proposal.Overloaded(), Rejection: null)),
            deadline
        );

    /// <summary>
    /// Waits for the end of a leadership transfer that has interrupted a forwarded batch. The forwarding node can take
    /// over the remainder only once the term is over.
    /// </summary>
    /// <returns>Whether this node accepts writes again, in time.</returns>
    public static async ValueTask<bool> ResumesLeadingAsync(RequestContext request, Deadline deadline)
    {
        var consensus = request.Node.Consensus;
        while (
            request.Origin is { Attempt: not 0 } origin
            && consensus.LedTerm == origin.Term
            && !deadline.IsExpired
            && !request.Node.Health.Ending.IsCancellationRequested
        )
        {
            await consensus.WaitForChangeAsync(
                consensus.Leadership.Leader,
                _transferPollInterval,
                CancellationToken.None
            );
            if (await consensus.LeadsSoonAsync(deadline.Token))
            {
                return !deadline.IsExpired;
            }
        }

        return false;
    }

    /// <summary>Stores the decisions on the items that were tried.</summary>
    /// <returns>The items to try again. None may overtake an earlier item, or follow a later one.</returns>
    public static BatchItem[] Record(RequestContext request, Decision[] all, BatchItem[] tried, Decision[] decisions)
    {
        List<BatchItem> open = [];
        var isInDoubt = false;
        for (var at = 0; at < tried.Length; at++)
        {
            all[tried[at].Number] = decisions[at];
            isInDoubt |= decisions[at].Proposal is Proposal.Unknown;
            if (decisions[at].Proposal is Proposal.NotLeader)
            {
                open.Add(tried[at]);
            }
            else if (decisions[at].Proposal is Proposal.Done or Proposal.Accepted)
            {
                foreach (var item in open)
                {
                    all[item.Number] = decisions[at].Proposal is Proposal.Done later
                        ? DecideOvertaken(request, item, later)
                        : _undecided;
                }

                open.Clear();
            }
        }

        return isInDoubt ? [] : [.. open];
    }

    /// <summary>
    /// Decides an item that is missing from the log, and can't be sent again because a later one is committed. It may
    /// be invalid, or the retry of an applied write, which the local rows show once they include the later item.
    /// </summary>
    private static Decision DecideOvertaken(RequestContext request, BatchItem item, Proposal.Done later)
    {
        using var rows = request.ReadRows();
        if (rows.Position.Index < later.Index)
        {
            return _undecided;
        }

        if (KeyOf(request, item) is { } key && rows.FindReplay(key) is { } stored)
        {
            return new Decision(later with { Outcome = stored }, Rejection: null);
        }

        return Proposals.Prepare(request, item).Rejection is { } invalid ? new(Proposal: null, invalid) : _undecided;
    }

    private static bool IsLargeRemoval(RequestContext request, BatchItem item) =>
        item.RemovesMany
        && item.Prepare(request) is { Rejection: null } plan
        && request.Node.WriteMemoryLimits.IsLarge(request.Node.Store, plan.Transaction);

    private static bool MeetsOverdueRows(RequestContext request, BatchItem item) =>
        request.Node.Leases.Overdue is { MayAffectAny: true } overdue
        && Proposals.Prepare(request, item) is { Rejection: null } plan
        && overdue.MayAffect(plan.Transaction);

    private static ValueTask RespondAsync(RequestContext request, BatchItem[] items, Decision[] decisions)
    {
        // An item that went through the log proves that the response is not stale.
        request.IsFresh = Array.Exists(decisions, decision => decision.Proposal is Proposal.Done);
        return request.RespondAsync(
            new Result.Batched(LatestRevision(decisions) ?? request.Node.Store.Applied.Revision, items, decisions)
        );
    }
}
