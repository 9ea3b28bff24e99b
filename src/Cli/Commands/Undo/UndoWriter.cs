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
    private const int Concurrency = 256;
    private const int BatchItems = 1_000;
    private const int BatchBytes = 3 << 20;
    private const string ChangedMeanwhile = "a client has written meanwhile";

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

    private ParallelOptions Concurrently =>
        new() { MaxDegreeOfParallelism = Concurrency, CancellationToken = context.Cancellation };

    /// <summary>The rows that hold each waiting row's values. It is first read once all waits are known.</summary>
    private ILookup<string, string> WaitsFor =>
        field ??= _waits.ToLookup(static wait => wait.Key, static wait => wait.Holder.Key);

    /// <summary>Writes nothing, and reports the rows that a unique index would reject.</summary>
    internal async Task PreviewAsync(IAsyncEnumerable<UndoStep> steps)
    {
        await Parallel.ForEachAsync(steps, Concurrently, (step, _) => FindWaitsAsync(step));
        RejectBlocked();
    }

    internal async Task WriteAsync(IAsyncEnumerable<UndoStep> steps)
    {
        await Parallel.ForEachAsync(steps, Concurrently, (step, stop) => WriteAsync(step, mayWait: true, stop));
        await Parallel.ForEachAsync(_waiting.Values, Concurrently, (step, _) => FindWaitsAsync(step));
        RejectBlocked();

        List<List<string>> groups = [];
        foreach (var group in WriteOrder.Groups(_waiting.Keys, WaitsFor))
        {
            if (FitsTransaction(group))
            {
                groups.Add(group);
            }
            else
            {
                groups.AddRange(await BreakCyclesAsync(group));
            }
        }

        await WriteGroupsAsync(groups);
    }

    private async ValueTask FindWaitsAsync(UndoStep step) =>
        (await _unique.FindHoldersAsync(step)).ForEach(holder => _waits.Enqueue((step.Key, holder)));

    /// <summary>Rejects the rows whose value stays with another row, and all rows that wait for those.</summary>
    private void RejectBlocked()
    {
        var blocked = WriteOrder
            .PostOrder(
                _waits.Where(wait => !_unique.IsReleased(wait.Holder)).Select(static wait => wait.Key),
                _waits.ToLookup(static wait => wait.Holder.Key, static wait => wait.Key)
            )
            .ToHashSet();
        var causes = _waits.Where(wait => !_unique.IsReleased(wait.Holder) || blocked.Contains(wait.Holder.Key));
        foreach (
            var (key, (index, holder)) in causes
                .OrderBy(wait => _unique.IsReleased(wait.Holder))
                .DistinctBy(static wait => wait.Key)
        )
        {
            _ = _waiting.TryRemove(key, out _);
            Reject(key, $"the row {UndoReport.Shown(holder)} already has the same value in the unique index {index}");
        }
    }

    /// <summary>Gives placeholders to the rows that an earlier row of their group waits for.</summary>
    /// <returns>A group for each row.</returns>
    private async Task<List<List<string>>> BreakCyclesAsync(List<string> group)
    {
        var places = group.Index().ToDictionary(static each => each.Item, static each => each.Index);
        var awaited = group.SelectMany((key, at) => WaitsFor[key].Where(other => places.GetValueOrDefault(other) > at));
        await Parallel.ForEachAsync(
            awaited.Distinct(),
            Concurrently,
            async (key, _) =>
            {
                var step = _waiting[key];
                var vacating = _unique.Vacating(step);

                // The new revision vouches for the whole row only if the old one still held.
                var result = await CommitAsync([vacating], byColumns: false);
                var revision = result.Succeeded ? result.Revision : step.Present!.Revision;
                if (
                    result.Succeeded
                    || (step.Patched is not null && (await CommitAsync([vacating], byColumns: true)).Succeeded)
                )
                {
                    _waiting[key] = step with
                    {
                        Present = step.Present! with { Value = vacating.Target!.Value, Revision = revision },
                    };
                }
            }
        );
        return group.ConvertAll(static key => new List<string> { key });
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
        catch (RaftClusterException tooSlow) when (tooSlow.Code == "too-large" && groups.Count == 1)
        {
            // Only the node knows whether a cycle fits into its --max-write-work.
            await WriteGroupsAsync(await BreakCyclesAsync(keys));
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
            && steps.Sum(static step => (6L * step.Key.Length) + step.Target?.Value.Length) <= BatchBytes;
    }

    private async ValueTask WriteAsync(UndoStep step, bool mayWait, CancellationToken stop)
    {
        try
        {
            if (!isConditional || step.Present is null)
            {
                await PutAsync(step.Target!, stop);
            }
            else if (!await TryCommitAsync([step]))
            {
                Reject(step.Key, ChangedMeanwhile);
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
    }

    // A row with a busy counter is never at the revision that was compared. Its patch requires only its own columns.
    private async Task<bool> TryCommitAsync(List<UndoStep> steps)
    {
        var isWritten =
            (
                steps is [var only] && live.Plan.HasColumns
                    ? await TrySendAsync(only)
                    : (await CommitAsync(steps, byColumns: false)).Succeeded
            )
            || (
                steps.Exists(static step => step.Patched is not null)
                && (await CommitAsync(steps, byColumns: true)).Succeeded
            );
        report.CountWritten(isWritten ? steps.Count : 0);
        return isWritten;
    }

    // A site forwards these requests to a row's home, but no transaction that names a revision.
    private async Task<bool> TrySendAsync(UndoStep step)
    {
        var (rows, stop) = (live.Cluster.Table(live.Plan.Table!), context.Cancellation);
        var options = new WriteOptions { When = Precondition.AtRevision(step.Present!.Revision) };
        return step switch
        {
            { Target: null } => await rows.DeleteAsync(step.Key, options, stop) is DeleteResult.Deleted,
            { Patched: not null } => await rows.PatchAsync(step.Key, step.ToPatch(), options, stop)
                is PutResult.Written,
            _ => await rows.PutAsync(step.Key, step.Target.Value, options with { Lease = step.Lease }, stop)
                is PutResult.Written,
        };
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
                { Patched: not null } => address.Patch(step.ToPatch()),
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
            _ = transaction.If(isConditional ? ConditionsOf(step, address, byColumns) : []).Then(write);
        }

        return transaction.CommitAsync(cancellation: context.Cancellation);
    }

    private Condition[] ConditionsOf(UndoStep step, RowAddress address, bool byColumns)
    {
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
