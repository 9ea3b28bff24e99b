using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// Verifies on the leader that all rows of a table fit a change of its columns, such as a new type, and patches the
/// rows whose values must be converted or erased. <see cref="TablePut"/> calls <see cref="RunAsync"/>, then proposes
/// the new definition, and finally calls <see cref="End"/>.
/// </summary>
/// <remarks>
/// Clients keep writing during most of the check, so it runs in passes:
/// <list type="number">
/// <item>Read all rows without changing any. A row that can't fit rejects the definition.</item>
/// <item>Patch the rows that need it. Then check the rows that were written meanwhile, found in the change log.</item>
/// <item>
/// Hold (pause) new writes to the table. Also store the old definition again: every write requires the definition's
/// revision for which it was prepared, so that fails the writes which are already on their way.
/// </item>
/// <item>Check the last few changed rows. No write can now come between this check and the new definition.</item>
/// </list>
/// The hold is only in the leader's memory, so a failover leaves nothing behind.
/// </remarks>
/// <param name="checks">One for each column that depends on the rows.</param>
internal sealed class RowCheck(RequestContext request, Table table, IReadOnlyList<ColumnCheck> checks)
{
    private static readonly TableSize _maxStep = new(Rows: 256, Bytes: 1 << 20);

    private readonly long _term = request.Node.Consensus.Leadership.Term;
    private readonly byte[] _name = Encoding.UTF8.GetBytes(table.Name);

    // The revision of the old definition. It rises when the hold stores that definition again.
    private long _definitionRevision = table.Revision;

    // All rows are checked as of this revision. With 0, the next pass reads the whole table.
    private long _checkedRevision;

    // Whether it has its turn. A node runs one check at a time.
    private bool _isAdmitted;

    // The first column in which a row needs a patch.
    private ColumnCheck? _patched;

    /// <summary>
    /// The rejection that makes the caller run a new check, because there is none for the current definition.
    /// </summary>
    public static Problem Outdated { get; } =
        new(ProblemCode.Conflict, "the table's definition kept changing; nothing was done") { Retryable = true };

    /// <summary>
    /// Whether a hidden value that the change would show is erased, unless its column was only omitted and need not
    /// start empty. Any other such value rejects the change.
    /// </summary>
    public bool MayErase { get; init; }

    /// <summary>The columns in which rows had values to erase.</summary>
    public SortedSet<string> Erased { get; } = new(StringComparer.Ordinal);

    /// <summary>
    /// Whether this check is still valid: the table's definition is unchanged, and so is the Raft term. Another leader
    /// would not have held the writes.
    /// </summary>
    public bool Covers(Table? current) =>
        current?.Revision == _definitionRevision && request.Node.Consensus.Leadership.Term == _term;

    /// <summary>Runs all passes. The table's writes may be held afterwards, until <see cref="End"/>.</summary>
    /// <returns>Why the definition can't change; null if it can.</returns>
    public async ValueTask<Decision?> RunAsync(Deadline deadline, bool isDryRun = false)
    {
        if (table.Definition.Leaderless is not null)
        {
            return
                await request.Node.Leaderless!.CheckRowsAsync(table, RejectUnlessAllFit, deadline.Token) is { } problem
                ? Reject(problem)
                : null;
        }

        // This only reads, and holds no writes, so it need not wait for the checks of other tables.
        var isShared = !table.Definition.Sites.IsEmpty;
        if (isShared && checks.All(static check => check is ColumnCheck.SumLimit))
        {
            return await PassAsync(patches: false, deadline);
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

        // Nothing needs a patch, and the checks only look for leftover values of dropped columns. A concurrent write
        // can't add such a value, so no further pass is needed. A table that is shared with other clusters (sites) has
        // only such checks.
        if (_patched is null && (isShared || checks.All(static check => check.OnlyPatches)))
        {
            return null;
        }

        // A shared table can't be patched, because that would undo the other sites' concurrent writes.
        if (isShared)
        {
            return Reject(HasOldValues(_patched!));
        }

        if (isDryRun)
        {
            return null;
        }

        // Steps 2 to 4 of the list above. If rows need a patch, the first of these passes reads the whole table again
        // (revision 0). The second catches up with concurrent writes, so that few rows remain for the last, during
        // which writes wait. Each call returns null if it succeeds.
        _checkedRevision = _patched is null ? _checkedRevision : 0;
        return await PassAsync(patches: true, deadline)
            ?? await PassAsync(patches: true, deadline)
            ?? await HoldWritesAsync(deadline)
            ?? await PassAsync(patches: true, deadline);
    }

    /// <summary>Releases the table's writes, and lets the next check run.</summary>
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
                + $"leader can {(check is ColumnCheck.Conversion { Before: null } ? "convert" : "erase")}: choose "
                + "another name, or send the whole earlier definition to show them again",
            check.After.Name
        );

    /// <summary>The rows of a table without a leader can't be patched, so they must fit as they are.</summary>
    private Problem? RejectUnlessAllFit(IEnumerable<ReadOnlyMemory<byte>> values) =>
        checks.FirstOrDefault(check => values.Any(value => !check.Fits(value, out var patch) || patch is not null))
            is { } failed
            ? HasOldValues(failed)
            : null;

    /// <summary>
    /// Checks the rows that have changed since the last pass, and with <paramref name="patches"/> patches them in
    /// batches. Returns the failure, or null.
    /// </summary>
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

                if (Check(rows, row, out var patch) is { } unfit)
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
            "the table's rows could not be checked in time, and its definition is unchanged: allow more time with "
                + "Raft-Wait"
        )
        {
            Retryable = true,
        };

    /// <summary>
    /// The rows that were written after <c>_checkedRevision</c>; all rows if the change log does not reach back that
    /// far. It yields null for a delete or for another table's change, so that the caller can pause among those too.
    /// </summary>
    private IEnumerable<Row?> ChangedRows(IRowReader rows)
    {
        var at = rows.Position.Revision;
        return _checkedRevision <= rows.OldestRevision ? rows.Range(table.Name, KeyRange.All, at) : FromChangeLog();

        IEnumerable<Row?> FromChangeLog()
        {
            using var changes = rows.Changes(new ChangePosition(_checkedRevision + 1));
            changes.ShowsRanges = true;
            while (changes.NextTransaction())
            {
                while (changes.NextChange())
                {
                    yield return changes.Table.SequenceEqual(_name) && changes.Kind != ChangeOperation.Clear
                        ? rows.Get(table.Name, changes.Key, at)
                        : null;
                }
            }
        }
    }

    /// <summary>Applies all checks to one row. Returns the error if it does not fit, and otherwise null.</summary>
    /// <param name="patch">What makes the row fit, unless it has changed by then; null if it needs nothing.</param>
    private Problem? Check(IRowReader rows, Row row, out Operation? patch)
    {
        patch = null;
        List<(Column Column, byte[] Value)>? members = null;
        foreach (var check in checks)
        {
            if (!check.RowFits(rows, table.Name, row, out var value))
            {
                var key = Encoding.UTF8.GetString(row.Key.Span);
                var (path, detail, _) = check.Error!;
                return new Problem(ProblemCode.TableConflict, $"{path} {detail}; the row '{key}' does not fit", path);
            }

            var name = check.After.Name;
            var isFirstErasure = value is not null && ColumnCheck.Erases(value) && Erased.Add(name);
            if (isFirstErasure && MustKeepValues(check))
            {
                return new Problem(
                    ProblemCode.TableConflict,
                    $"rows have hidden values of a former column {name}, which the wider column would show: "
                        + "drop any index on it, and widen it with 'raftctl table add-column'",
                    name
                );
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

    private bool MustKeepValues(ColumnCheck check) =>
        !MayErase
        || (
            check is not ColumnCheck.EmptyStart && table.Definition.FindFormer(check.After.Name) is { IsOmitted: true }
        );

    /// <summary>
    /// Builds a patch that applies only if the row is unchanged. A row that a client has written meanwhile is checked
    /// again in the next pass.
    /// </summary>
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

    /// <summary>Step 3: pauses new writes, and stores the old definition again to fail those on their way.</summary>
    private ValueTask<Decision?> HoldWritesAsync(Deadline deadline)
    {
        request.Node.Definitions.Hold(table.Name);
        var same = DefinitionWriter.Stored(table.Definition);
        return ProposeAsync([new Operation.Put(SystemTables.Tables, _name, same, SystemTables.ContentType)], deadline);
    }

    /// <summary>Commits operations if the definition is unchanged. Returns the failure, or null.</summary>
    private async ValueTask<Decision?> ProposeAsync(List<Operation> operations, Deadline deadline)
    {
        var required = new TableRequirement(table.Name, _definitionRevision);
        var step = new Step(this, new Transaction([required], If: [], Then: [.. operations], Else: []));
        var decision = await Proposals.DecideAsync(request, step, key: null, deadline);
        var mayBeApplied = decision.Proposal is Proposal.Unknown or Proposal.Done { Outcome: Outcome.Transacted };
        if (mayBeApplied && operations is not [Operation.Put])
        {
            request.RecordStep();
        }

        if (decision.Proposal is not Proposal.Done { Outcome: Outcome.Transacted done })
        {
            return decision;
        }

        // The only put is that of HoldWritesAsync, which gives the definition a new revision.
        _definitionRevision = operations is [Operation.Put] ? done.Revision : _definitionRevision;
        return null;
    }

    private bool IsCurrent()
    {
        using var rows = request.ReadRows();
        return Covers(request.Node.Definitions.Find(rows, table.Name, rows.Position.Revision));
    }

    /// <summary>One transaction of the check. It is proposed only while the check is still valid.</summary>
    private sealed class Step(RowCheck check, Transaction transaction) : Change
    {
        public override Plan Prepare(RequestContext request) =>
            check.IsCurrent() ? Plan.Propose(EntryCodec.EncodeTransaction(transaction)) : Plan.Reject(Outdated);
    }
}
