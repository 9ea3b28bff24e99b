using System.Collections.Concurrent;
using System.Text.Json;
using System.Text.Json.Nodes;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// Writes the steps of <c>raftctl undo</c>. A row whose unique value is taken waits until the others are written. The
/// waiting rows are then sorted, so that each follows the row that holds its value.
/// </summary>
/// <param name="context">The command.</param>
/// <param name="live">The live table.</param>
/// <param name="table">Its definition, also if it was only just created.</param>
/// <param name="report">Gets the results.</param>
/// <param name="isConditional">Whether a write requires that its row is still as it was compared.</param>
internal sealed class UndoWriter(
    CommandContext context,
    UndoSource live,
    TableDefinition table,
    UndoReport report,
    bool isConditional
)
{
    internal const int BatchBytes = 3 << 20;

    private const int Concurrency = 256;
    private const int BatchItems = 1_000;
    private const string ChangedMeanwhile = "a client has written it meanwhile";

    private readonly UniqueValues _unique = new(live, context.Cancellation);
    private readonly ConcurrentDictionary<string, UndoStep> _waiting = new();
    private readonly ConcurrentQueue<(string Key, (string Index, string Key) Holder)> _waits = new();
    private readonly RowImport _import = new(
        context,
        live.Cluster,
        live.Plan with
        {
            KeepsExisting = isConditional && table.Leaderless is null,
        }
    );

    /// <summary>Whether a concurrent write to any column keeps a row from being reverted.</summary>
    internal bool KeepsWritten { get; init; }

    private ParallelOptions Concurrently =>
        new() { MaxDegreeOfParallelism = Concurrency, CancellationToken = context.Cancellation };

    /// <summary>The rows that hold each waiting row's values. It is first read once all waits are known.</summary>
    private ILookup<string, string> WaitsFor =>
        field ??= _waits.ToLookup(static wait => wait.Key, static wait => wait.Holder.Key);

    /// <summary>Writes nothing, and reports the rows that a unique index would reject.</summary>
    internal async Task PreviewAsync(IAsyncEnumerable<UndoStep> steps)
    {
        var claims = new UniqueClaims(table);
        await Parallel.ForEachAsync(steps, Concurrently, (step, _) => FindWaitsAsync(step, claims));
        var blocked = FindBlocked([]);
        HashSet<string> losers = [];
        foreach (var (index, keys) in claims.Collisions)
        {
            var rivals = keys.FindAll(key => !blocked.Contains(key) && !losers.Contains(key));
            rivals.Sort(StringComparer.Ordinal);
            foreach (var key in rivals.Skip(1))
            {
                _ = losers.Add(key);
                Reject(
                    key,
                    $"the row {UndoReport.Shown(rivals[0])} would get the same value in the unique index {index}, "
                        + "so one of the two is rejected"
                );
            }
        }

        _ = RejectLargeCycles(_waiting.Keys.Except(FindBlocked(losers)), losers);
        RejectBlocked(losers);
    }

    internal async Task WriteAsync(IAsyncEnumerable<UndoStep> steps)
    {
        await Parallel.ForEachAsync(steps, Concurrently, (step, stop) => WriteAsync(step, mayWait: true, stop));
        await Parallel.ForEachAsync(_waiting.Values, Concurrently, (step, _) => FindWaitsAsync(step));
        RejectBlocked([]);
        await WriteGroupsAsync(RejectLargeCycles(_waiting.Keys, []));
    }

    private async ValueTask FindWaitsAsync(UndoStep step, UniqueClaims? claims = null)
    {
        foreach (var holder in await _unique.FindHoldersAsync(step, claims))
        {
            _waits.Enqueue((step.Key, holder));

            // A preview needs the sizes of the waiting rows.
            _waiting[step.Key] = step;
        }
    }

    /// <summary>Sorts the waiting rows into groups, and returns those that a transaction can hold.</summary>
    private List<List<string>> RejectLargeCycles(IEnumerable<string> keys, HashSet<string> rejected)
    {
        List<List<string>> groups = [];
        foreach (var group in WriteOrder.Groups(keys, WaitsFor))
        {
            var waiting = group.FindAll(_waiting.ContainsKey);
            if (waiting.Count > 1 && !FitsTransaction(waiting))
            {
                RejectCycle(waiting);
                rejected.UnionWith(waiting);
            }
            else
            {
                groups.Add(waiting);
            }
        }

        return groups;
    }

    private void RejectCycle(List<string> group)
    {
        var reason =
            $"{group.Count} rows exchange unique values, and do not fit in one transaction: stop the table's writers, "
            + "and drop its unique indexes until the undo is done";
        group.ForEach(key => Reject(key, reason));
    }

    /// <summary>The rejected rows, those whose value stays with another row, and all that wait for either.</summary>
    private HashSet<string> FindBlocked(HashSet<string> rejected) =>
        [
            .. WriteOrder.PostOrder(
                _waits.Where(wait => !_unique.IsReleased(wait.Holder)).Select(static wait => wait.Key).Concat(rejected),
                _waits.ToLookup(static wait => wait.Holder.Key, static wait => wait.Key)
            ),
        ];

    private void RejectBlocked(HashSet<string> rejected)
    {
        var blocked = FindBlocked(rejected);
        var causes = _waits.Where(wait => !_unique.IsReleased(wait.Holder) || blocked.Contains(wait.Holder.Key));
        foreach (
            var (key, (index, holder)) in causes
                .OrderBy(wait => _unique.IsReleased(wait.Holder))
                .ExceptBy(rejected, static wait => wait.Key)
        )
        {
            Reject(key, $"the row {UndoReport.Shown(holder)} already has the same value in the unique index {index}");
            _ = _waiting.TryRemove(key, out _);
        }
    }

    /// <summary>
    /// Writes groups in their order, in one transaction. If that is too large or fails, it halves them.
    /// </summary>
    private async Task WriteGroupsAsync(List<List<string>> groups)
    {
        var keys = groups.SelectMany(static group => group).ToList();
        if (keys is [var only])
        {
            await WriteAsync(_waiting[only], mayWait: false, context.Cancellation);
            return;
        }

        var reason = ChangedMeanwhile;
        try
        {
            if (
                keys.Count == 0
                || (FitsTransaction(keys) && await TryCommitAsync(keys.ConvertAll(key => _waiting[key])))
            )
            {
                return;
            }
        }
        catch (RaftClusterException tooLarge) when (tooLarge.Code == "too-large" && groups.Count == 1)
        {
            // Only the node knows the sizes of the stored rows that a cycle patches.
            RejectCycle(keys);
            return;
        }
        catch (RaftClusterException unfit) when (IsRowError(unfit))
        {
            reason = unfit.Problem?.Detail ?? unfit.Message;
        }

        if (groups.Count == 1)
        {
            keys.ForEach(key => Reject(key, reason));
            return;
        }

        await WriteGroupsAsync(groups[..(groups.Count / 2)]);
        await WriteGroupsAsync(groups[(groups.Count / 2)..]);
    }

    private bool FitsTransaction(List<string> keys)
    {
        var steps = keys.ConvertAll(key => _waiting[key]);
        return steps.Sum(static step => 1L + (step.Patched?.Count ?? 0)) <= BatchItems
            && steps.Sum(static step => (6L * step.Key.Length) + (step.SetSteps?.Length ?? step.Target?.Value.Length))
                <= BatchBytes;
    }

    private async ValueTask WriteAsync(UndoStep step, bool mayWait, CancellationToken stop)
    {
        try
        {
            if (step.Present is null || !(isConditional || step.IsPatch))
            {
                await PutAsync(step.Target!, stop);
            }
            else if (!await TryCommitAsync([step]))
            {
                await OnRefusedAsync(step, ChangedMeanwhile);
            }
        }
        catch (UniqueViolationException) when (mayWait)
        {
            _waiting[step.Key] = step;
        }
        catch (RaftClusterException unfit) when (IsRowError(unfit))
        {
            // One such row must not keep the others from coming back.
            Reject(step.Key, unfit.Problem?.Detail ?? unfit.Message);
        }
    }

    // An unconditional patch fails only if its row is gone.
    private async Task OnRefusedAsync(UndoStep step, string reason)
    {
        if (isConditional)
        {
            Reject(step.Key, reason);
        }
        else
        {
            await PutAsync(step.Target!, context.Cancellation);
        }
    }

    private async Task PutAsync(ImportedRow row, CancellationToken stop)
    {
        // A row that a client has created since the comparison stays. A table without a leader takes no condition for
        // that, so there the row is read again.
        var isTaken =
            isConditional
            && table.Leaderless is not null
            && (await live.Cluster.Table(live.Plan.Table!).GetAsync(row.Key, cancellation: stop)).Row is not null;
        if (
            !isTaken
            && await _import.PutAsync(row.Key, row, () => stop.IsCancellationRequested) is not PutResult.Refused
        )
        {
            report.CountWritten(1);
        }
        else
        {
            Reject(row.Key, ChangedMeanwhile);
        }
    }

    // A row with a busy counter is never at the revision that was compared. Its patch requires only its own columns.
    private bool MayIgnoreOtherColumns(UndoStep step) => step.Patched is not null && !KeepsWritten;

    private async Task<bool> TryCommitAsync(List<UndoStep> steps)
    {
        var written =
            steps is [var only] && live.Plan.HasColumns
                ? await TrySendAsync(only)
                : RevisionOf(await CommitAsync(steps, byColumns: false));
        if (written is null && steps.Exists(MayIgnoreOtherColumns))
        {
            written = RevisionOf(await CommitAsync(steps, byColumns: true));
        }

        if (written is not { } revision)
        {
            return false;
        }

        foreach (var step in steps)
        {
            if (await TryRemoveExpiryAsync(step, revision))
            {
                report.CountWritten(1);
            }
            else
            {
                await OnRefusedAsync(step, "the row changed before its expiry could be removed");
            }
        }

        return true;
    }

    // Unlike the put for which it stands, a patch keeps the row's lease.
    private async Task<bool> TryRemoveExpiryAsync(UndoStep step, long revision) =>
        step is not { SetSteps: not null, Lease: null, Present.Lease: not null }
        || await live
            .Cluster.Table(live.Plan.Table!)
            .TouchAsync(step.Key, Timeout.InfiniteTimeSpan, At(revision), context.Cancellation) is PutResult.Written;

    private WriteOptions At(long revision) =>
        new() { When = isConditional ? Precondition.AtRevision(revision) : Precondition.None };

    private static long? RevisionOf(TransactionResult result) => result.Succeeded ? result.Revision : null;

    // A site forwards these requests to a row's home, but no transaction that names a revision.
    private async Task<long?> TrySendAsync(UndoStep step)
    {
        var (rows, stop) = (live.Cluster.Table(live.Plan.Table!), context.Cancellation);
        var options = At(step.Present!.Revision);
        if (step.Target is null)
        {
            return (await rows.DeleteAsync(step.Key, options, stop) as DeleteResult.Deleted)?.Revision;
        }

        try
        {
            var result = step.IsPatch
                ? await rows.PatchAsync(step.Key, step.ToPatch(), options, stop)
                : await rows.PutAsync(step.Key, step.Target.Value, options with { Lease = step.Lease }, stop);
            return (result as PutResult.Written)?.Revision;
        }
        catch (RaftClusterException tooLong) when (tooLong.Code is "too-large" && step.SetSteps is not null)
        {
            // The steps are longer than their row, and a transaction may have a longer body.
            return RevisionOf(await CommitAsync([step], byColumns: false));
        }
    }

    private Task<TransactionResult> CommitAsync(List<UndoStep> steps, bool byColumns)
    {
        var transaction = live.Cluster.Transaction();
        foreach (var step in steps)
        {
            var address = RowAddress.In(live.Plan.Table!, step.Key);
            Operation write = step switch
            {
                { Target: null } => address.Delete(),
                { IsPatch: true } => address.Patch(step.ToPatch()),
                { Target: var row } => address.Put(
                    row.Value,
                    new()
                    {
                        ContentType = row.ContentType,
                        TimeToLive = live.Plan.TimeToLiveOf(row),
                        Lease = step.Lease,
                    }
                ),
            };
            _ = transaction.If(ConditionsOf(step, address, byColumns)).Then(write);
        }

        return transaction.CommitAsync(cancellation: context.Cancellation);
    }

    private Condition[] ConditionsOf(UndoStep step, RowAddress address, bool byColumns)
    {
        if (!isConditional)
        {
            return step.IsPatch ? [address.Exists()] : [];
        }

        if (!byColumns || step is not { Patched: { } names, Present.Created: { } created })
        {
            return [address.AtRevision(step.Present?.Revision ?? 0)];
        }

        var row = new RowColumns(step.Present.Value);
        return
        [
            table.Home is null ? address.Created(Comparison.Equal, created) : address.Exists(),
            .. names.Select(name => address.Column(name, Comparison.Equal, NodeOf(row[name]))),
        ];

        static JsonNode? NodeOf(JsonElement value) =>
            value.ValueKind is JsonValueKind.Undefined ? null : JsonNode.Parse(value.GetRawText());
    }

    private static bool IsRowError(RaftClusterException failure) =>
        failure.Code is "malformed" or "unique-violation" or "too-large" or "absent" or "conflict-open";

    private void Reject(string key, string reason) => report.Rejected.Enqueue(new(key, reason));
}
