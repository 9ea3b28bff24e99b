using System.Buffers;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http.Transactions;

/// <summary><c>POST /v1/txn</c>: operations that are applied atomically, in one revision.</summary>
internal static class Transact
{
    /// <summary>A longer response is sent in slices.</summary>
    private const int SliceBytes = 256 << 10;

    public static async ValueTask RespondAsync(Call call)
    {
        var problem = call.Query.RejectUnknown();
        using var request = await JsonRequest.ReadOrRejectAsync(call, problem, RequestBody.MaxLength);
        if (request is null)
        {
            return;
        }

        var body = request.Body;
        problem = TransactionInput.Read(request.Json, call.Api.Options.MaxValue, out var input) is { } fault
            ? Rejections.OfInput(fault)
            : await AdmitAsync(call, input, body.Length);
        if (problem is not null)
        {
            await call.RejectAsync(problem);
        }
        else if (TransactionQuery.AppliesTo(call, input))
        {
            // It only reads, so it is served from a view, without a log entry.
            await TransactionRead.RespondAsync(call, input, body);
        }
        else
        {
            // Usually it goes through this cluster's log.
            await (
                call.Api.LeaderlessRows.TryTransact(call, input, body)
                ?? call.Api.SharedRows.TryTransactAtHome(call, input, body)
                ?? WritePath.RunAsync(call, new TransactionWrite(input), body).AsTask()
            );
        }
    }

    /// <summary>Returns why a valid transaction must not run now, such as its caller's rate limit; or null.</summary>
    private static async ValueTask<Problem?> AdmitAsync(Call call, TransactionInput input, int bodyLength)
    {
        call.Touch(input);
        var problem = call.AdmitTransaction(input, bodyLength);
        if (problem is null && (call.Options.OtherSites is not null || Coverage.AsksForAllWrites(call)))
        {
            problem = await WaitForOtherSitesAsync(call, input);
        }

        // Returning rows needs a token that has not expired meanwhile, and memory for the rows.
        return problem ?? (input.HasReads ? call.RejectIfExpired() ?? Rejections.OfWaitingRows(call.Api) : null);
    }

    /// <summary>Responds with a transaction's result.</summary>
    /// <param name="view">The view that it was read from; null when it went through the log.</param>
    public static ValueTask WriteResponseAsync(Call call, Result.Transacted result, IRowReader? view)
    {
        var wentThroughLog = view is null;
        var mustWaitForMemory =
            wentThroughLog
            && call.Api.Budgets.Responses.IsFull
            && TransactionResults.BytesOfRows(result.Outcome) > MemoryBudget.MaxSmallSize;
        return mustWaitForMemory ? WriteWhenMemoryIsFreeAsync(call, result) : WriteNowAsync(call, result, view);
    }

    /// <summary>
    /// For tables that are shared with other clusters (sites): waits until the writes that the client's session saw
    /// there have been replicated here. If the client asked to see all writes and some may be missing, it also sets
    /// <c>Covers</c>, which the response reports in a header.
    /// </summary>
    private static ValueTask<Problem?> WaitForOtherSitesAsync(Call call, TransactionInput input)
    {
        call.OnlyReads = TransactionQuery.AppliesTo(call, input);
        var tables = input.Tables().Select(static named => named.Table).ToList();
        if (Coverage.AsksForAllWrites(call))
        {
            call.Covers = tables
                .Select(table => Coverage.Of(call, table, mayGoToHome: call.MayChange))
                .FirstOrDefault(static covers => covers is not null);
        }

        return call.Api.Sites.Sessions.WaitAsync(call, tables);
    }

    /// <summary>
    /// The transaction is already applied, so its response waits for memory instead of being rejected.
    /// </summary>
    private static async ValueTask WriteWhenMemoryIsFreeAsync(Call call, Result.Transacted result)
    {
        var budgets = call.Api.Budgets;
        var rowBytes = TransactionResults.BytesOfRows(result.Outcome);
        using (var waiting = budgets.WaitingRows.Open())
        {
            // The rows are in memory already, so they count in the budget of waiting requests meanwhile.
            waiting.Resize(rowBytes);

            // The reservation is released at once, because the response reserves for itself, slice by slice.
            using var reservation = await budgets.Responses.ReserveAsync(rowBytes, call.BudgetOwner, call.Aborted);
        }

        await WriteNowAsync(call, result, view: null);
    }

    /// <summary>Writes the response: at once if it is short, and otherwise in slices, with memory reserved.</summary>
    /// <remarks>
    /// If that memory does not come in time, a read is rejected. One that may have written never is, because its
    /// client must learn the outcome. The view is used only until this method returns.
    /// </remarks>
    private static ValueTask WriteNowAsync(Call call, Result.Transacted result, IRowReader? view)
    {
        var response = TransactionResults.Format(call.Api, result, view);
        call.SetHeaders(StatusCodes.Status200OK, result.Outcome.Revision);
        call.Response.ContentType = "application/json";

        // The response is a skeleton of JSON, into which the rows are inserted as it is sent.
        var hasNoRows = response.IsEmpty;
        if (hasNoRows)
        {
            return call.EndAsync(response.Skeleton);
        }

        var rowBytes = TransactionResults.BytesOfRows(result.Outcome);
        if (rowBytes > SliceBytes)
        {
            return SendAsync(call, response, rowBytes, first: default);
        }

        // The stored rows are short, so try to fit the response into one slice. Escapes and defaults may still make it
        // longer.
        var first = new ArrayBufferWriter<byte>(response.Skeleton.Length + (int)rowBytes + 256);
        var isComplete = response.WriteSlice(first, SliceBytes);
        if (isComplete)
        {
            return call.EndAsync(first.WrittenSpan);
        }

        return SendAsync(call, response, rowBytes, first.WrittenMemory);
    }

    /// <summary>
    /// Sends the response in slices, of which the first may be written already. It keeps memory reserved for its rows
    /// and for its longest slice.
    /// </summary>
    private static async ValueTask SendAsync(
        Call call,
        ResponseRows response,
        long rowBytes,
        ReadOnlyMemory<byte> first
    )
    {
        var length = rowBytes + first.Length;
        if (
            call.ReserveResponseOrReject(length) is { } overloaded
            && !await call.WaitForResponseMemoryAsync(length, heldBytes: length, call.MemoryWait)
        )
        {
            await call.RejectAsync(overloaded);
            return;
        }

        // Until the response has started, the server holds two copies of what is written.
        await call.Response.StartAsync(call.Aborted);
        var body = call.Response.BodyWriter;
        body.Write(first.Span);
        while (true)
        {
            var isLast = response.WriteSlice(body, SliceBytes);
            call.ReserveResponse(rowBytes + body.UnflushedBytes);
            if (isLast || !await SlicedResponse.FlushAsync(call, holdsMemory: true))
            {
                return;
            }

            // Yield between slices, so that consensus gets this thread however quickly the client reads.
            await Task.Yield();
        }
    }
}
