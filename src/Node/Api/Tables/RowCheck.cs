using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Replication.Leaderless;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// Makes sure on the leader that all rows of a table fit a change of its columns, and patches those that need it. The
/// caller then proposes the definition, and calls <see cref="End"/>.
/// </summary>
/// <remarks>
/// Writes go on while the table is read, and the change log then gives the rows that they changed. For the last of
/// those, the table's writes are held. Storing the current definition again fails the writes that were prepared before
/// the hold, so that none can get between the check and the new definition. The hold is only in the leader's memory,
/// and so a failover leaves nothing behind.
/// </remarks>
internal sealed class RowCheck(RequestContext request, Table table, IReadOnlyList<ColumnCheck> checks)
{
    private static readonly TableSize _maxStep = new(Rows: 256, Bytes: 1 << 20);

    private readonly long _term = request.Node.Consensus.Leadership.Term;
    private readonly byte[] _name = Encoding.UTF8.GetBytes(table.Name);
    private long _definitionRevision = table.Revision;
    private long _checkedRevision;
    private bool _isAdmitted;

    // The first column in which a row needs a patch.
    private ColumnCheck? _patched;

    /// <summary>The rejection after which the caller starts again.</summary>
    public static Problem Outdated { get; } =
        new(ProblemCode.Conflict, "the table's definition kept changing; nothing was done") { Retryable = true };

    /// <summary>Whether the check is good for this definition. Another leader would not have held the writes.</summary>
    public bool Covers(Table? current) =>
        current?.Revision == _definitionRevision && request.Node.Consensus.Leadership.Term == _term;

    /// <returns>Why the definition can't change; null if it can.</returns>
    public async ValueTask<Decision?> RunAsync(Deadline deadline)
    {
        if (table.Definition.Leaderless is not null)
        {
            return await ReadReplicasAsync(deadline) is { } problem ? Reject(problem) : null;
        }

        _isAdmitted = await request.Node.Definitions.RowChecks.EnterAsync(table.Name, cost: 1, deadline.Token);
        if (!_isAdmitted || !IsCurrent())
        {
            return Reject(_isAdmitted ? Outdated : TookTooLong());
        }

        // The first pass changes nothing, so that a rejected definition leaves the rows alone.
        if (await PassAsync(patches: false, deadline) is { } unfit)
        {
            return unfit;
        }

        // No write gives a row a column that the table lacks.
        if (_patched is null && checks.All(static check => check.Error is null))
        {
            return null;
        }

        // A patch would undo concurrent writes at other sites.
        if (!table.Definition.Sites.IsEmpty)
        {
            return Reject(HasOldValues(_patched!));
        }

        // The second pass leaves few rows for the one that writes wait for.
        _checkedRevision = _patched is null ? _checkedRevision : 0;
        return await PassAsync(patches: true, deadline)
            ?? await PassAsync(patches: true, deadline)
            ?? await HoldWritesAsync(deadline)
            ?? await PassAsync(patches: true, deadline);
    }

    public void End()
    {
        if (_isAdmitted)
        {
            request.Node.Definitions.Hold(null);
            request.Node.Definitions.RowChecks.Leave(cost: 1);
        }
    }

    private static Decision Reject(Problem problem) => new(Proposal: null, problem);

    private static Problem HasOldValues(ColumnCheck check) =>
        new(
            ProblemCode.TableConflict,
            $"rows still have values of {check.After.Name} from before it was dropped, which only a table with one "
                + $"leader can {(check.StartsEmpty ? "erase" : "convert")}: choose another name, or send the whole "
                + "earlier definition to show them again",
            check.After.Name
        );

    private async ValueTask<Problem?> ReadReplicasAsync(Deadline deadline)
    {
        var majority = new RowOptions(R: RowOptions.Majority, Sloppy: false);
        for (KeyRange? rest = KeyRange.All; rest is { } range; )
        {
            var (page, refusal) = await request.Node.Leaderless!.Pages.ReadAsync(
                table,
                range,
                descending: false,
                majority,
                deadline.Token
            );
            if (refusal is not null)
            {
                return ReplicaRejections.Of(refusal);
            }

            foreach (var check in checks)
            {
                if (page!.Rows.Any(row => !check.Fits(row.Row.Value, out var patch) || patch is not null))
                {
                    return HasOldValues(check);
                }
            }

            rest = page!.Rest;
        }

        return null;
    }

    /// <summary>Checks the rows that have changed since the last pass.</summary>
    private async ValueTask<Decision?> PassAsync(bool patches, Deadline deadline)
    {
        var pace = request.BeginRead(checksWrite: true);
        var step = new List<Operation>();
        var bytes = 0L;
        try
        {
            using var rows = request.ReadRows();
            foreach (var row in ChangedRows(rows))
            {
                if (pace.ShouldYield)
                {
                    await pace.YieldAsync(request.Aborted);
                }

                if (deadline.IsExpired)
                {
                    return Reject(TookTooLong());
                }

                if (row is null)
                {
                    continue;
                }

                if (Check(row, out var patch) is { } unfit)
                {
                    return Reject(unfit);
                }

                if (patch is null || !patches)
                {
                    continue;
                }

                step.Add(patch);
                bytes += row.Key.Length + row.Value.Length;
                if (step.Count >= _maxStep.Rows || bytes >= _maxStep.Bytes)
                {
                    if (await ProposeAsync(step, deadline) is { } failed)
                    {
                        return failed;
                    }

                    step.Clear();
                    bytes = 0;
                }
            }

            _checkedRevision = rows.Position.Revision;
        }
        finally
        {
            await pace.EndAsync();
        }

        return step.Count == 0 ? null : await ProposeAsync(step, deadline);
    }

    private static Problem TookTooLong() =>
        new(
            ProblemCode.Overloaded,
            "the table's rows could not be checked in time, and its definition is unchanged: allow more with Raft-Wait"
        )
        {
            Retryable = true,
        };

    /// <summary>A null stands for any other change, so that the caller can yield its thread among those too.</summary>
    private IEnumerable<Row?> ChangedRows(IRowReader rows)
    {
        return _checkedRevision <= rows.OldestRevision
            ? rows.Range(table.Name, KeyRange.All, rows.Position.Revision)
            : FromChangeLog();

        IEnumerable<Row?> FromChangeLog()
        {
            using var changes = rows.Changes(new ChangePosition(_checkedRevision + 1));
            changes.ShowsRanges = true;
            while (changes.NextTransaction())
            {
                while (changes.NextChange())
                {
                    yield return changes.Table.SequenceEqual(_name) && changes.Kind != ChangeOperation.Clear
                        ? rows.Get(table.Name, changes.Key, rows.Position.Revision)
                        : null;
                }
            }
        }
    }

    /// <param name="patch">What makes the row fit, unless it has changed by then; null if it needs nothing.</param>
    private Problem? Check(Row row, out Operation? patch)
    {
        patch = null;
        List<(Column Column, byte[] Value)>? members = null;
        foreach (var check in checks)
        {
            if (!check.Fits(row.Value, out var value))
            {
                var key = Encoding.UTF8.GetString(row.Key.Span);
                var (path, detail, _) = check.Error!;
                return new Problem(ProblemCode.TableConflict, $"{path} {detail}; the row '{key}' does not fit", path);
            }

            if (value is not null)
            {
                _patched ??= check;
                (members ??= []).Add((check.After, value));
            }
        }

        patch = members is null ? null : PatchOf(row, members);
        return null;
    }

    private Operation.Choose PatchOf(Row row, List<(Column Column, byte[] Value)> members)
    {
        var patch = JsonText.Write(json =>
        {
            json.WriteStartObject();
            foreach (var (column, value) in members)
            {
                json.WritePropertyName(column.Utf8Name);
                json.WriteRawValue(value, skipInputValidation: true);
            }

            json.WriteEndObject();
        });
        return new Operation.Choose(
            If: [Condition.OnNumber(table.Name, row.Key, ConditionSubject.Revision, Comparison.Equal, row.Revision)],
            Then: [new Operation.Patch(table.Name, row.Key, patch, MustExist: false)],
            Else: []
        );
    }

    private ValueTask<Decision?> HoldWritesAsync(Deadline deadline)
    {
        request.Node.Definitions.Hold(table.Name);
        var same = DefinitionWriter.Stored(table.Definition);
        return ProposeAsync([new Operation.Put(SystemTables.Tables, _name, same, SystemTables.ContentType)], deadline);
    }

    private async ValueTask<Decision?> ProposeAsync(List<Operation> operations, Deadline deadline)
    {
        var required = new TableRequirement(table.Name, _definitionRevision);
        var step = new Step(this, new Transaction([required], If: [], Then: [.. operations], Else: []));
        var decision = await Proposals.DecideAsync(request, step, key: null, deadline);
        if (decision.Proposal is not Proposal.Done { Outcome: Outcome.Transacted done })
        {
            return decision;
        }

        _definitionRevision = operations is [Operation.Put] ? done.Revision : _definitionRevision;
        return null;
    }

    private bool IsCurrent()
    {
        using var rows = request.ReadRows();
        return Covers(request.Node.Definitions.Find(rows, table.Name, rows.Position.Revision));
    }

    private sealed class Step(RowCheck check, Transaction transaction) : Change
    {
        public override Plan Prepare(RequestContext request) =>
            check.IsCurrent() ? Plan.Propose(EntryCodec.EncodeTransaction(transaction)) : Plan.Reject(Outdated);
    }
}
