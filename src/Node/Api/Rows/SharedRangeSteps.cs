using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// Removes a large range of a table that several clusters (sites) share, in steps of one revision each. Every deleted
/// row leaves a tombstone that is replicated, so one revision for all of them would hold up the writes of every site.
/// </summary>
internal sealed class SharedRangeSteps(string table, KeyRange range)
{
    /// <summary>A range up to this size is removed in one revision.</summary>
    private static readonly TableSize _maxWithoutSteps = new(Rows: 10_000, Bytes: 16 << 20);

    private static readonly TableSize _step = new(Rows: 1_000, Bytes: 4 << 20);

    /// <summary>How many rows the steps before the last one have removed.</summary>
    private long _removed;

    /// <summary>Whether the range needs steps: its table is shared, and it is too large for one revision.</summary>
    public bool AreNeeded(RequestContext request)
    {
        using var rows = request.ReadRows();
        return request.Node.Definitions.Find(rows, table, rows.Position.Revision) is { Definition.Sites.IsEmpty: false }
            && EndOf(rows, range, _maxWithoutSteps) is not null;
    }

    /// <summary>Proposes the steps. Only the last one stores its outcome under the request's idempotency key.</summary>
    public async ValueTask<Decision> RunAsync(RequestContext request, IdempotencyOptions? key, Deadline deadline)
    {
        // Bring this node's rows up to date, and look for an outcome that is stored under the key. A retry gets that
        // outcome, because it must not remove what was written since the first attempt.
        if (await Proposals.CatchUpAsync(request, key, deadline) is { } finalDecision)
        {
            return finalDecision;
        }

        if (CheckHomes(request) is { } notHome)
        {
            return new Decision(Proposal: null, notHome);
        }

        var rest = range;
        for (var isFirst = true; ; isFirst = false)
        {
            var stepEnd = EndOfStep(request, rest);

            // Each step gets the request's full timeout, so that a long range is not left half removed.
            using var limit = request.StartDeadline();
            var isLast = stepEnd is null;
            var step = new RangeWrite(table, rest with { End = stepEnd ?? rest.End })
            {
                IsStep = true,
                EarlierRows = isLast ? _removed : 0,
            };
            var decision = await Proposals.DecideAsync(request, step, isLast ? key : null, limit);
            var result = step.ResultOf(request, decision);
            if (result is Result.Rejected { Problem: var problem })
            {
                // After the first step some rows are gone, so the error must not claim that nothing was done.
                return isFirst || problem.Outcome == ProblemOutcome.Applied
                    ? decision
                    : new Decision(Proposal: null, PartlyRemoved(problem));
            }

            if (isLast)
            {
                return decision;
            }

            if (decision.Proposal is Proposal.Done && result is Result.RangeDeleted deleted)
            {
                _removed += deleted.Count;
            }

            rest = rest with { Start = stepEnd!.Value };
        }
    }

    /// <summary>Rejects a range with a row of another home, which would otherwise fail only its own step.</summary>
    private Problem? CheckHomes(RequestContext request)
    {
        using var rows = request.ReadRows();
        var (revision, self) = (rows.Position.Revision, OwnSite.Read(rows)?.Name);
        var homes = request.Node.Definitions.Find(rows, table, revision)?.Definition.Homes ?? [];

        // The home changes only where a prefix begins or ends, so the first row after each such key is enough.
        var starts = homes
            .Select(static home => KeyRange.Prefix(Encoding.UTF8.GetBytes(home.Prefix)))
            .SelectMany(static keys => new[] { keys.Start, keys.End })
            .Select(key => key.Span.SequenceCompareTo(range.Start.Span) > 0 ? key : range.Start)
            .Select(start => range with { Start = start })
            .Where(static keys => keys.End.IsEmpty || keys.Start.Span.SequenceCompareTo(keys.End.Span) < 0)
            .Distinct();
        foreach (var row in starts.SelectMany(keys => rows.Range(table, keys, revision).Take(1)))
        {
            if (HomeDefinition.SiteOf(homes, row.Key.Span) is { } home && home != self)
            {
                return new Problem(
                    ProblemCode.NotHome,
                    $"row '{Encoding.UTF8.GetString(row.Key.Span)}' of {table} is written at the site {home} alone; "
                        + "nothing changed"
                )
                {
                    Revision = revision,
                    Retryable = true,
                };
            }
        }

        return null;
    }

    /// <summary>Where the next step ends; null for the last step, which removes all the rest.</summary>
    private ReadOnlyMemory<byte>? EndOfStep(RequestContext request, KeyRange rest)
    {
        using var rows = request.ReadRows();
        return EndOf(rows, rest, _step);
    }

    private Problem PartlyRemoved(Problem why) =>
        why with
        {
            Outcome = ProblemOutcome.Unknown,
            Detail = $"the range is removed in steps, and {_removed} rows are gone. The next step failed: {why.Detail}",
        };

    /// <summary>
    /// The first key after the rows that reach the given size; null when the range is no larger than that.
    /// </summary>
    private ReadOnlyMemory<byte>? EndOf(IRowReader rows, KeyRange keys, TableSize maxSize)
    {
        var size = default(TableSize);
        foreach (var row in rows.Range(table, keys, rows.Position.Revision))
        {
            if (size.Rows >= maxSize.Rows || size.Bytes >= maxSize.Bytes)
            {
                return row.Key.ToArray();
            }

            size += new TableSize(1, row.Key.Length + row.Value.Length);
        }

        return null;
    }
}
