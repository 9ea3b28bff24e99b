using RaftCluster.Node.Api;
using RaftCluster.Node.Http.Leases;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http.Transactions;

/// <summary>
/// A transaction that only reads. It is served from one view of the rows, like a <c>GET</c>, and returns the same as it
/// would through the log, where it would delay all writes on every node.
/// </summary>
internal sealed class TransactionRead(TransactionInput input, ReadOnlyMemory<byte> sent) : RowsRead
{
    /// <summary>The request's body, in case the read is forwarded to the leader.</summary>
    public override ReadOnlyMemory<byte> Body => sent;

    public static ValueTask RespondAsync(Call call, TransactionInput input, ReadOnlyMemory<byte> body)
    {
        // The request is a POST, but must not be treated as one that may have changed something.
        call.OnlyReads = true;
        // Transactions always read the newest rows, whatever consistency the request specifies.
        call.Options.ReadNewest();
        return ReadPath.RunAsync(call, new TransactionRead(input, body));
    }

    public override Problem? Authorize(RequestContext request, Caller caller) =>
        RequestAccess.CheckTransaction(request, input);

    public override async ValueTask WriteResponseAsync(Call call, IRowReader view)
    {
        // The read may be long, so it runs in time slices on the threads for long reads. EndAsync leaves those threads.
        var pace = call.BeginRead();
        ValueTask sending;
        using (view)
        {
            var result = await TransactionQuery.RunAsync(call, input, view, pace);

            // Rows that are on leases are shown with their remaining time, which must be looked up.
            if (result is Result.Transacted read && TransactionResults.LeasesOf(read.Outcome) is { } leases)
            {
                result = read with { LeaseTimes = await ReadLeases.TimesAsync(call, leases, read.Outcome.Revision) };
            }

            sending = result is Result.Transacted transacted
                ? Transact.WriteResponseAsync(call, transacted, view)
                : ResultResponses.WriteResponseAsync(call, result);
        }

        // Wait for the sending only after the view is disposed, so that a client that reads slowly does not hold it.
        await sending;
        await pace.EndAsync();
    }
}
