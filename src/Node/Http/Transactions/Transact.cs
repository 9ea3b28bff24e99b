using RaftCluster.Node.Api;
using RaftCluster.Node.Http.Sites;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http.Transactions;

/// <summary><c>POST /v1/txn</c>: operations that happen together or not at all, in one revision.</summary>
internal static class Transact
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
                problem = Refusals.OfInput(fault);
            }

            problem ??= RequestAccess.OfTransaction(call, input!);

            await (problem is not null ? call.RefuseAsync(problem)
                : TransactionQuery.IsOne(call, input!) ? TransactionRead.AnswerAsync(call, input!, request!.Body)
                : HomeRequest.Of(call, [input!]) is { } home ? home.TransactAsync(request!.Body)
                : Writes.AnswerAsync(call, new TransactionWrite(input!), request!.Body));
        }
    }

    /// <summary>Answers with what a transaction did.</summary>
    /// <param name="call">The request.</param>
    /// <param name="result">What it did.</param>
    /// <param name="rows">A view of the rows that has the result's revision.</param>
    public static ValueTask ShowAsync(Call call, Result.Transacted result, IRowReader rows)
    {
        var (input, outcome) = result;
        var body = ResultWriter.Show(
            outcome, outcome.Succeeded ? input.Then : input.Else, table => FormOf(call.Api.Definitions, rows, table, outcome.Revision));
        call.SetHeaders(StatusCodes.Status200OK, outcome.Revision);
        call.Response.ContentType = "application/json";
        return call.EndAsync(body);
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
