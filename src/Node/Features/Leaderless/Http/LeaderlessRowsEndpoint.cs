using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Http;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>Lists or counts the rows of a table without a leader.</summary>
internal static class LeaderlessRowsEndpoint
{
    /// <summary>
    /// Lists or counts rows. The scan fetches its first page from the replicas, and then
    /// <see cref="WriteResponseAsync"/> is called.
    /// </summary>
    public static ValueTask GetAsync(Call call, Table table)
    {
        var expectedReplicas = ReplicaParameters.TakeN(call);
        if (RequestedQuorums.OfRead(call, table, expectedReplicas, out var options) is { } optionsProblem)
        {
            return call.RejectAsync(optionsProblem);
        }

        if (RangeParameters.Read(in call.Query, table.Name, call.Api.History, out var query) is { } problem)
        {
            return call.RejectAsync(problem);
        }

        return ReplicaScan.RunAsync(call, table, query, options);
    }

    /// <summary>
    /// Streams the rows to the client, and fetches each further page from the replicas once the last one is sent. For a
    /// count it sends only the total.
    /// </summary>
    public static async ValueTask WriteResponseAsync(Call call, ReplicaRange range)
    {
        var (table, query, scan) = range;
        var revision = call.Api.Store.Applied.Revision;
        call.SetHeaders(StatusCodes.Status200OK, revision);
        call.Response.Headers.XContentTypeOptions = "nosniff";
        var isNdjson = AcceptHeader.PrefersLines(call.Request);
        call.Response.ContentType = isNdjson ? "application/x-ndjson" : "application/json";
        if (call.IsHead)
        {
            return;
        }

        if (!query.CountOnly && !query.KeysOnly && await call.AdmitListAsync() is { } overloaded)
        {
            await call.RejectAsync(overloaded);
            return;
        }

        // The slice reserves memory for what is written and not yet sent. A count writes no rows, so it has no output.
        using var memorySlice = new ResponseSlice(call.Api.Budgets.Responses, call.BudgetOwner);
        using var output = query.CountOnly
            ? null
            : new RangeWriter(call.Response.BodyWriter, isNdjson, query.KeysOnly, new RowForm(table), memorySlice)
            {
                Columns = ChosenColumns.Of(query.Columns),
            };
        // Only a JSON response ends with a token from which the client can continue.
        scan.CanResume = output is not null && !isNdjson;
        output?.Begin(revision);
        // ConsumePage writes or counts the rows of the fetched page, and returns whether another page is needed.
        while (scan.ConsumePage(output, revision))
        {
            output?.Flush();
            // SendAsync returns false if the response can't continue.
            if (output is not null && !await SlicedResponse.SendAsync(call, memorySlice, scan.CanEndEarly))
            {
                return;
            }

            // The caller's access token has lost its rights during a throttled response. End it as a shorter page.
            if (scan.CanEndEarly && SlicedResponse.HasOutlastedToken(call))
            {
                scan.EndEarly(revision);
                break;
            }

            try
            {
                if (await scan.FetchAsync() is not null)
                {
                    // Part of the response is already sent, so aborting is the only way to report the error.
                    call.Abort();
                    return;
                }
            }
            catch (StorageException corrupt) when (scan.CanEndEarly && call.Api.Consensus.TryContain(corrupt))
            {
                // The client gets the error when it asks for the next page.
                scan.EndEarly(revision);
                break;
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
}
