using RaftCluster.Node.Http.Access;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http.Transactions;

/// <summary><c>POST /v1/txn</c>: operations that happen together or not at all, in one revision.</summary>
internal sealed class Transact(TransactionInput input) : Write
{
    /// <summary>Answers the request.</summary>
    public static async ValueTask AnswerAsync(Call call)
    {
        var problem = call.Query.RefuseRest() ?? (DeleteRange.Conditions(call.Terms) is { } header
            ? Problem.Malformed(header, $"{header} is about one row; a transaction has conditions of its own")
            : null);
        JsonRequest? request = null;
        if (problem is null)
        {
            (problem, request) = await JsonRequest.ReadAsync(call, RequestBody.Longest, JsonRequest.Types);
        }

        using (request)
        {
            TransactionInput? input = null;
            if (problem is null && TransactionInput.Read(request!.Json, call.Api.Options.MaxValue, out input) is { } fault)
            {
                problem = JsonRequest.Refuse(fault);
            }

            problem ??= Authorization.OfTransaction(call, input!);

            await (problem is not null ? call.RefuseAsync(problem)
                : TransactionRead.IsOne(call, input!) ? TransactionRead.AnswerAsync(call, input!, request!.Body)
                : Writes.AnswerAsync(call, new Transact(input!), request!.Body));
        }
    }

    private bool _isOlder;

    /// <inheritdoc/>
    public override Plan Prepare(Call call)
    {
        using var rows = call.Api.Store.Read();
        return Bind(call, input, rows, out var transaction) is { } problem ? Plan.Refuse(problem)
            : Plan.Propose(!_isOlder && Clear(call, transaction) is { } clearing ? EntryCodec.EncodeTransaction(clearing) : EntryCodec.EncodeTransaction(transaction));
    }

    /// <inheritdoc/>
    public override bool TryOlder() => !_isOlder && (_isOlder = true);

    /// <summary>The same as a clearing, when many rows are removed at its end: nobody waits for these then. Null for all others.</summary>
    private static Clearing? Clear(Call call, Transaction transaction)
    {
        if (transaction.Then is not [.. var first, Operation.DeleteRange last] || !first.All(operation => operation is Operation.Get or Operation.Range))
        {
            return null;
        }

        var range = new KeyRange(last.Start, last.End);
        return RangeRemoval.Measure(call.Api.Store, last.Table, range) is { } known
            ? new Clearing(transaction with { Then = [.. first] }, last.Table, range, known)
            : null;
    }

    /// <summary>Binds a transaction to its tables as they stand here, and to this moment.</summary>
    public static Plan Prepare(Call call, TransactionInput input)
    {
        using var rows = call.Api.Store.Read();
        return Bind(call, input, rows, out var transaction) is { } problem
            ? Plan.Refuse(problem)
            : Plan.Propose(EntryCodec.EncodeTransaction(transaction));
    }

    /// <summary>Binds a transaction to its tables as they stand in a view of the rows, and to this moment.</summary>
    public static Problem? Bind(Call call, TransactionInput input, IRowReader rows, out Transaction transaction)
    {
        transaction = Transaction.Of();
        var tables = new Dictionary<string, Table>(StringComparer.Ordinal);
        foreach (var (name, place) in input.Tables())
        {
            if (call.Api.Definitions.Find(rows, name, rows.Position.Revision) is not { } table)
            {
                return TablePath.Absent(name, $"{place}.table") with { Revision = rows.Position.Revision };
            }

            if (table.Definition.Leaderless is not null)
            {
                return Leaderless.CopyRefusals.OfTransaction(name, $"{place}.table");
            }

            tables.Add(name, table);
        }

        return input.Bind(tables, new Moment(call.Api.Consensus.Clock.GetUtcNow()), out transaction) is { } fault ? JsonRequest.Refuse(fault) : null;
    }

    /// <inheritdoc/>
    public override ValueTask ShowAsync(Call call, Outcome outcome)
    {
        using var rows = call.Api.Store.Read();
        return ShowAsync(call, input, outcome, rows);
    }

    /// <summary>Answers with what came of a transaction.</summary>
    /// <param name="call">The request.</param>
    /// <param name="input">What it asked for.</param>
    /// <param name="outcome">What came of it.</param>
    /// <param name="rows">A view of the rows that has the outcome's revision.</param>
    public static ValueTask ShowAsync(Call call, TransactionInput input, Outcome outcome, IRowReader rows)
    {
        if (outcome is not Outcome.Transacted transacted)
        {
            throw new InvariantException($"no answer for {outcome}");
        }

        var body = ResultWriter.Show(
            transacted, transacted.Succeeded ? input.Then : input.Else, table => FormOf(call.Api.Definitions, rows, table, outcome.Revision));
        call.SetHeaders(StatusCodes.Status200OK, outcome.Revision);
        call.Response.ContentType = "application/json";
        return call.EndAsync(body);
    }

    /// <inheritdoc/>
    public override string? FieldOf(Outcome.Failed failed) => FieldOf(failed, input);

    /// <summary>Where the operation that failed stands in the request; null when none did.</summary>
    public static string? FieldOf(Outcome.Failed failed, TransactionInput input)
    {
        var branch = failed.InElse ? input.Else : input.Then;
        return failed.Operation >= 0 && failed.Operation < branch.Length ? branch[failed.Operation].Place : null;
    }

    /// <summary>
    /// The table as it was when the transaction was done, which is as it was required to be: so a replay shows rows as the
    /// first answer did. If that history was dropped, rows are shown as they were kept.
    /// </summary>
    private static RowForm FormOf(Definitions definitions, IRowReader rows, string table, long revision)
    {
        revision = Math.Min(revision, rows.Position.Revision);
        var found = revision >= rows.OldestRevision ? definitions.Find(rows, table, revision) : null;
        return new RowForm(found ?? Table.BuiltIn(table));
    }
}
