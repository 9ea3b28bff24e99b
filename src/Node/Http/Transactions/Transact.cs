using System.Buffers;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Http.Leaderless;
using RaftCluster.Node.Http.Sites;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http.Transactions;

/// <summary><c>POST /v1/txn</c>: operations that are applied atomically, in one revision.</summary>
internal static class Transact
{
    /// <summary>A longer response is sent in slices.</summary>
    private const int SliceBytes = 256 << 10;

    /// <summary>Handles the request.</summary>
    public static async ValueTask AnswerAsync(Call call)
    {
        var problem = call.Query.RefuseRest() ?? (call.Options.Condition is { } header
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

            problem ??= input!.HasReads ? Refusals.OfWaitingRows(call.Api) : null;
            if (problem is not null)
            {
                await call.RefuseAsync(problem);
            }
            else if (TransactionQuery.IsOne(call, input!))
            {
                await TransactionRead.AnswerAsync(call, input!, request!.Body);
            }
            else if (CopyTransaction.TableOf(call, input!) is { } table)
            {
                await AddAsync(call, table, input!, request!.Body);
            }
            else
            {
                await HomeRequest.TransactAsync(call, input!, request!.Body);
            }
        }
    }

    /// <summary>Responds with a transaction's result.</summary>
    /// <param name="call">The request.</param>
    /// <param name="result">The result.</param>
    /// <param name="view">The view that it was read from; null when it went through the log.</param>
    public static ValueTask ShowAsync(Call call, Result.Transacted result, IRowReader? view) =>
        view is null && call.Api.Budgets.Responses.IsFull && BytesOf(result) > MemoryBudget.Small
            ? ShowLaterAsync(call, result)
            : ShowNowAsync(call, result, view);

    private static long BytesOf(Result.Transacted result) => result.Outcome.Results.Sum(BytesOf);

    private static long BytesOf(OperationResult result) => result switch
    {
        OperationResult.Got { Row: { } row } => row.Key.Length + row.Value.Length,
        OperationResult.Ranged ranged => ranged.Rows.Sum(static row => (long)row.Key.Length + row.Value.Length),
        _ => 0,
    };

    /// <summary>
    /// The transaction is already applied, so its response waits for memory instead of being rejected.
    /// </summary>
    private static async ValueTask ShowLaterAsync(Call call, Result.Transacted result)
    {
        var budgets = call.Api.Budgets;
var held = BytesOf(result);
        using (var waiting = budgets.WaitingRows.Open())
        {
            waiting.Resize(held);

            // The reservation is released at once, because the response reserves for itself, slice by slice.
            using var turn = await budgets.Responses.ReserveAsync(held, call.BudgetOwner, call.Aborted);
        }

        await ShowNowAsync(call, result, view: null);
    }

    /// <summary>Writes the response. It uses the view only until it returns.</summary>
    private static ValueTask ShowNowAsync(Call call, Result.Transacted result, IRowReader? view)
    {
        var answer = TransactionResults.Show(call.Api, result, view);
        call.SetHeaders(StatusCodes.Status200OK, result.Outcome.Revision);
        call.Response.ContentType = "application/json";
        if (answer.IsEmpty)
        {
            return call.EndAsync(answer.Frame);
        }

        var held = BytesOf(result);
        if (held > SliceBytes)
        {
            return call.RefuseLongAnswer(held) is { } refusal
                ? call.RefuseAsync(refusal)
                : SendAsync(call, answer, held);
        }

        var first = new ArrayBufferWriter<byte>(answer.Frame.Length + (int)held + 256);
        if (answer.WriteSlice(first, SliceBytes))
        {
            return call.EndAsync(first.WrittenSpan);
        }

        if (call.RefuseLongAnswer(held + first.WrittenCount) is { } overloaded)
        {
            return call.RefuseAsync(overloaded);
        }

        call.Response.BodyWriter.Write(first.WrittenSpan);
        return SendAsync(call, answer, held);
    }

    /// <summary>
    /// Sends the rest in slices. The response keeps memory reserved for its rows and for its longest slice.
    /// </summary>
    private static async ValueTask SendAsync(Call call, AnswerRows answer, long held)
    {
        // Until the response has started, the server holds two copies of what is written.
        await call.Response.StartAsync(call.Aborted);
        var body = call.Response.BodyWriter;
        while (true)
        {
            var isLast = answer.WriteSlice(body, SliceBytes);
            call.TakeRoomForAnswer(held + body.UnflushedBytes);
            if (isLast || !await SlicedAnswer.FlushAsync(call, holdsRoom: true))
            {
                return;
            }

            // Yield between slices, so that consensus gets this thread however quickly the client reads.
            await Task.Yield();
        }
    }

    private static ValueTask AddAsync(Call call, Table table, TransactionInput input, byte[] body) =>
        RequestBody.TakeRoomForDefaults(call, table) is { } problem
            ? call.RefuseAsync(problem)
            : CopyTransaction.RunAsync(call, table, input, body, CopyParameters.RepetitionOf(call));
}
