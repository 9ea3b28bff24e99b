using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Node.Http.Leaderless;

/// <summary><c>GET</c> of the rows of a table without a leader, page by page; <c>POST</c> of a new one.</summary>
internal static class LeaderlessRowsEndpoint
{
    /// <summary>Lists rows.</summary>
    public static ValueTask GetAsync(Call call, Table table)
    {
        if (ReplicaOptions.OfRead(call, table, ReplicaParameters.TakeN(call), out var options) is { } optionsProblem)
        {
            return call.RejectAsync(optionsProblem);
        }

        if (RangeParameters.Read(in call.Query, table.Name, call.Api.History, out var query) is { } problem)
        {
            return call.RejectAsync(problem);
        }

        return ReplicaScan.RunAsync(call, table, query, options);
    }

    public static async ValueTask WriteResponseAsync(Call call, Result.ReplicaRange range)
    {
        var (table, query, scan) = range;
        var revision = call.Api.Store.Applied.Revision;
        call.SetHeaders(StatusCodes.Status200OK, revision);
        call.Response.Headers.XContentTypeOptions = "nosniff";
        var isNdjson = call
            .Request.Headers.Accept.ToString()
            .Contains("application/x-ndjson", StringComparison.OrdinalIgnoreCase);
        call.Response.ContentType = isNdjson ? "application/x-ndjson" : "application/json";
        if (call.IsHead)
        {
            return;
        }

        if (!query.CountOnly && !query.KeysOnly && call.RejectIfOverBudget(long.MaxValue) is { } overloaded)
        {
            await call.RejectAsync(overloaded);
            return;
        }

        using var memorySlice = new ResponseSlice(call.Api.Budgets.Responses, call.BudgetOwner);
        using var output = query.CountOnly
            ? null
            : new RangeWriter(call.Response.BodyWriter, isNdjson, query.KeysOnly, new RowForm(table), memorySlice);
        scan.CanResume = output is not null && !isNdjson;
        output?.Begin(revision);
        while (scan.ConsumePage(output, revision))
        {
            output?.Flush();
            if (output is not null && !await SlicedResponse.SendAsync(call, memorySlice, scan.CanEndEarly))
            {
                return;
            }

            if (scan.CanEndEarly && SlicedResponse.HasOutlastedToken(call))
            {
                scan.EndEarly(revision);
                break;
            }

            if (await scan.FetchAsync() is not null)
            {
                // Part of the response is already sent, so aborting is the only way to report the error.
                call.Abort();
                return;
            }
        }

        if (output is null)
        {
            await call.EndJsonAsync($"{{\"revision\":{revision},\"count\":{scan.Count}}}");
            return;
        }

        output.End(scan.Next);
        await SlicedResponse.EndAsync(call, memorySlice);
    }

    /// <summary>Creates a row with a generated key. The body is its value.</summary>
    public static ValueTask PostAsync(Call call, Table table) => LeaderlessRowEndpoint.PutAsync(call, table, key: null);

    /// <summary>Rejects the delete of a range.</summary>
    public static ValueTask DeleteAsync(Call call, Table table) =>
        call.RejectAsync(ReplicaRejections.NoRangeDelete(table));
}
