using System.Text.Json;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Shared;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// Gives a table the columns and indexes that it lacks. Usually it lacks none, and any node responds as to a read.
/// Otherwise the leader makes one change at a time, and plans again after each. Concurrent requests need no lock: each
/// change is made by one of them, and the others then find it.
/// </summary>
internal sealed class TableEnsure(WantedTable wanted, bool isDryRun, ReadOnlyMemory<byte> body) : GatedRead
{
    private static readonly TimeSpan _firstPause = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan _maxPause = TimeSpan.FromMilliseconds(400);

    // A longer build is left to the next request, so that no caller keeps this one open.
    private static readonly TimeSpan _maxBuildWait = TimeSpan.FromSeconds(5);

    private readonly List<SchemaChange> _changes = [];
    private readonly List<string> _warnings = [.. wanted.Requested.Warnings];
    private bool _isCreated;

    public override ReadOnlyMemory<byte> Body => body;

    public override Problem? Authorize(RequestContext request, Caller caller) =>
        new TableLookup(wanted.Name).Authorize(request, caller.AsReader());

    public override ValueTask RespondAsync(RequestContext request, IRowReader view)
    {
        // A stale replica may confirm a table for a caller that accepts stale reads, but it must not reject one.
        using (view)
        {
            if (PlanIn(request, view) is { Rejection: null, Changes: [], Building: [] } complete)
            {
                return request.RespondAsync(ResultOf(complete));
            }
        }

        // Requests for a table without a leader use this node's definition.
        request.AwaitsLocalApply = true;
        return LeaderPath.RunAsync(request, RunOnLeaderAsync, body);
    }

    private static Problem? CheckAdmin(RequestContext request) => request.Caller?.Require(Right.Admin);

    private EnsurePlan PlanIn(RequestContext request, IRowReader view) =>
        new(request.Node, view, wanted, mayChange: CheckAdmin(request) is null);

    private TableEnsured ResultOf(EnsurePlan plan) =>
        new(
            plan.Revision,
            _isCreated,
            [.. _changes, .. plan.Changes],
            plan.Union.Kept,
            [.. _warnings.Union(plan.Warnings)],
            plan.Building
        );

    private async ValueTask<Result?> RunOnLeaderAsync(RequestContext request, CancellationToken cancellation)
    {
        using var deadline = request.StartDeadline();
        using var withRequest = deadline.ExpireWith(cancellation);

        // Each change must be applied before the next is planned.
        if (request.Options.Durability == Durability.Leader)
        {
            request.Options.Durability = Durability.Quorum;
        }

        var result = await ReadAdmission.CatchUpAsync(request, deadline) is { } stale
            ? new Result.Rejected(stale)
            : await (isDryRun ? RehearseAsync(request, deadline) : ChangeAsync(request, deadline));
        return result switch
        {
            Result.Rejected({ Outcome: ProblemOutcome.Unknown } unknown) => new Result.Rejected(
                unknown with
                {
                    Retryable = true,
                }
            ),
            Result.Rejected(var problem) when _changes.Count > 0 => new Result.Rejected(
                problem with
                {
                    Detail = $"{problem.Detail} (the earlier steps stay: {Describe(_changes)})",
                    Outcome = problem.Retryable ? ProblemOutcome.Unknown : ProblemOutcome.Applied,
                }
            ),
            _ => _changes.Count > 0 ? result : EarlierEffects.None(result),
        };
    }

    private static string Describe(List<SchemaChange> changes) =>
        string.Join(", ", changes.Select(static change => $"{change.Kind} {change.Name}"));

    /// <returns>Null if this node no longer leads.</returns>
    private async Task<Result?> ChangeAsync(RequestContext request, Deadline deadline)
    {
        // Half of the time is left for the response, which may have to pass another node.
        var reserve = TimeSpan.FromTicks(
            Math.Max(deadline.Remaining.Ticks / 2, (deadline.Remaining - _maxBuildWait).Ticks)
        );
        for (var pauses = 0; ; )
        {
            EnsurePlan plan;
            using (var view = request.ReadRows())
            {
                plan = PlanIn(request, view);
            }

            if (plan.Rejection is { } rejection)
            {
                return new Result.Rejected(rejection);
            }

            if (plan.Changes is [])
            {
                var pause = Backoff.Of(pauses++, _firstPause, _maxPause);
                if (plan.Building is [] || deadline.Remaining - pause < reserve || deadline.IsExpired)
                {
                    return ResultOf(plan);
                }

                await Task.Delay(pause, request.Node.Time);
            }
            else if (CheckAdmin(request) is { } forbidden)
            {
                return new Result.Rejected(
                    forbidden with
                    {
                        Detail = $"{forbidden.Detail}, for these changes: {Describe(plan.Changes)}",
                    }
                );
            }
            else if (await StepAsync(request, plan, deadline) is (null or Result.Rejected) and var failure)
            {
                return failure;
            }
        }
    }

    /// <summary>
    /// Stores the definition, or else the first missing index. An index's id is a revision of its own.
    /// </summary>
    private async Task<Result?> StepAsync(RequestContext request, EnsurePlan plan, Deadline deadline)
    {
        var union = new UnionWrite(wanted);
        Write write = plan.Union.Changes is [] ? new IndexWrite(plan.MissingIndexes[0].Define) : union;
        var decision = await write.DecideAsync(request, key: null, deadline);
        if (ReferenceEquals(decision.Rejection, UnionWrite.Needless))
        {
            return new Result.Retry();
        }

        var result = decision.Proposal is Proposal.NotLeader ? null : write.ResultOf(request, decision);
        if (result is Result.TableDefined defined)
        {
            _isCreated |= defined.Version == 1;
            _changes.AddRange(union.Changes);
            _warnings.AddRange(defined.Notes.Warnings);
        }
        else if (result is IndexFound found && found.IsNew == plan.MissingIndexes[0].IsNew)
        {
            _changes.Add(plan.MissingIndexes[0].Change);
        }

        return result;
    }

    /// <summary>Lists the changes. For an administrator, it also checks that the rows allow them.</summary>
    private async Task<Result?> RehearseAsync(RequestContext request, Deadline deadline)
    {
        using var view = request.ReadRows();
        var plan = PlanIn(request, view);
        var problem = plan.Rejection;
        if (problem is null && CheckAdmin(request) is null)
        {
            problem = await new UnionWrite(wanted).RehearseAsync(request, deadline);
            problem = ReferenceEquals(problem, UnionWrite.Needless) ? null : problem;
            foreach (var (_, index, _) in plan.MissingIndexes)
            {
                problem ??= await DuplicateSearch.FindAsync(request, view, wanted.Name, index) is [var keys, ..]
                    ? EnsurePlan.Unbuildable(index.Name, "two rows have the same values", keys)
                    : null;
            }
        }

        return problem is null ? ResultOf(plan) : new Result.Rejected(problem);
    }

    /// <summary>Stores the union of the wanted definition and the one that the table has by then.</summary>
    private sealed class UnionWrite(WantedTable wanted) : TablePut(wanted.Name, wanted.Requested, isForced: false)
    {
        public static Problem Needless { get; } =
            new(ProblemCode.Conflict, "another request has already made this change");

        public List<SchemaChange> Changes { get; private set; } = [];

        protected override bool Ensures => true;

        protected override Problem? Specify(Table? existing, ref RequestedDefinition requested)
        {
            var union = wanted.UnionWith(existing, mayChange: true);
            (Changes, requested) = (union.Changes, wanted.Requested);
            if (union.Conflict is not null || Changes is [])
            {
                return union.Conflict is null ? Needless : TableConflict(union.Conflict);
            }

            if (existing is null)
            {
                return null;
            }

            // Two valid definitions can have an invalid union, such as one with too many columns.
            using var json = JsonDocument.Parse(DefinitionWriter.ForCaller(union.Definition), StrictJson.Options);
            var error = RequestedDefinition.Read(TableName, json.RootElement, union.Definition, out requested);
            requested = requested with { IsEnsure = true };
            return TableConflict(error);
        }
    }
}

internal sealed record TableEnsured(
    long Revision,
    bool IsCreated,
    IReadOnlyList<SchemaChange> Changes,
    IReadOnlyList<string> Kept,
    IReadOnlyList<string> Warnings,
    IReadOnlyList<string> Building
) : Result;
