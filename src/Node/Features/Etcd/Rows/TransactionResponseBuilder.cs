using System.Collections.Immutable;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Etcd.Rows;

/// <summary>A read that must still be served from history to complete a response.</summary>
/// <param name="Range">Which rows, at which revision.</param>
/// <param name="Fill">Puts them into the response.</param>
internal readonly record struct PendingRead(RangeRequest Range, Action<RangeResponse> Fill);

/// <summary>
/// Builds etcd's responses from the results of a transaction. Each operation's header has the revision at that point:
/// the old one before the first change, and the new one from then on.
/// </summary>
/// <remarks>
/// The rows that an operation returns are usually in its results. In two cases the log entry leaves the read out: if it
/// names a past revision, and if the transaction's reads are too large for the entry. The operation then gets a
/// response without rows and a <see cref="PendingRead"/>, which the caller serves from history. For example, if "get a,
/// put a, get a" has made revision 8, the first get is read at revision 7, and the second at 8.
/// </remarks>
internal sealed class TransactionResponseBuilder
{
    private readonly HistoryReads? _historyReads;

    // The revisions before and after the transaction, and the one that the next operation's header gets.
    private readonly long _revisionBefore;
    private readonly long _revisionAfter;
    private long _headerRevision;

    /// <param name="historyReads">
    /// Null unless all reads were left out of the entry. It says which of them must see the transaction's writes.
    /// </param>
    public TransactionResponseBuilder(Outcome.Transacted outcome, HistoryReads? historyReads)
    {
        _historyReads = historyReads;
        _revisionAfter = outcome.Revision;
        // A transaction that has changed nothing has made no new revision.
        _revisionBefore = outcome.Results.Any(HasChanged) ? _revisionAfter - 1 : _revisionAfter;
        _headerRevision = _revisionBefore;
    }

    /// <summary>The reads that must still be served from history; null if there are none.</summary>
    public List<PendingRead>? PendingReads { get; private set; }

    /// <summary>The responses of a branch.</summary>
    public List<ResponseOp> Build(TransactionPlan plan, ImmutableArray<OperationResult> results)
    {
        var responses = new List<ResponseOp>(plan.Steps.Count);
        var at = 0;
        foreach (var step in plan.Steps)
        {
            // One request of etcd becomes several operations in the log, or none. step.Results is their number.
            var response = Build(step, results.AsSpan().Slice(at, step.Results));

            var areAllReadsDeferred = _historyReads is not null;
            var readsPastRevision = step.Request.RequestRange is { Revision: > 0 };
            if (areAllReadsDeferred || readsPastRevision)
            {
                DeferRead(step.Request, response);
            }

            responses.Add(response);
            at += step.Results;
        }

        return responses;
    }

    /// <summary>
    /// The response to a single put. If the previous row was requested, the first result is its read.
    /// </summary>
    public static PutResponse Build(PutRequest request, ReadOnlySpan<OperationResult> results, ResponseHeader header) =>
        new()
        {
            Header = header,
            PrevKv =
                request.PrevKv && results[0] is OperationResult.Got { Row: { } before }
                    ? RangeResponses.ToKeyValue(before)
                    : null,
        };

    /// <summary>
    /// The response to a single delete. The last result is the delete. If the previous rows were requested, the first
    /// is their read.
    /// </summary>
    public static DeleteRangeResponse Build(
        DeleteRangeRequest request,
        ReadOnlySpan<OperationResult> results,
        ResponseHeader header
    )
    {
        var response = new DeleteRangeResponse
        {
            Header = header,
            Deleted = results[^1] switch
            {
                OperationResult.Deleted { Existed: true } => 1,
                OperationResult.RangeDeleted range => range.Count,
                _ => 0,
            },
        };
        if (request.PrevKv)
        {
            response.PrevKvs.AddRange(RowsOf(results[0]).Select(static row => RangeResponses.ToKeyValue(row)));
        }

        return response;
    }

    private ResponseOp Build(TransactionStep step, ReadOnlySpan<OperationResult> results)
    {
        // A request's write is its last result. A nested transaction (Chosen) raises the revision in its own steps.
        if (results.Length > 0 && results[^1] is not OperationResult.Chosen && HasChanged(results[^1]))
        {
            _headerRevision = _revisionAfter;
        }

        var header = new ResponseHeader { Revision = _headerRevision };
        switch (step.Request.RequestCase)
        {
            case RequestOp.RequestOneofCase.RequestRange:
                var response = Build(step.Request.RequestRange, results);
                response.Header = header;
                return new ResponseOp { ResponseRange = response };
            case RequestOp.RequestOneofCase.RequestPut:
                return new ResponseOp { ResponsePut = Build(step.Request.RequestPut, results, header) };
            case RequestOp.RequestOneofCase.RequestDeleteRange:
                return new ResponseOp { ResponseDeleteRange = Build(step.Request.RequestDeleteRange, results, header) };
            default:
                var chosen = (OperationResult.Chosen)results[0];
                // etcd leaves this header empty.
                var inner = new TxnResponse { Header = new ResponseHeader(), Succeeded = chosen.Succeeded };
                inner.Responses.AddRange(Build(chosen.Succeeded ? step.Then! : step.Else!, chosen.Results));
                return new ResponseOp { ResponseTxn = inner };
        }
    }

    /// <summary>If an operation returns rows, adds the read that will put them into its response.</summary>
    private void DeferRead(RequestOp operation, ResponseOp response)
    {
        if (HistoryReads.RangeOf(operation)?.Clone() is not { } range)
        {
            return;
        }

        // The read names no revision. It gets the transaction's own if it must see its writes, else the one before.
        if (range.Revision <= 0)
        {
            range.Revision = _historyReads!.IsAfter(operation) ? _revisionAfter : _revisionBefore;
        }

        PendingReads ??= [];
        PendingReads.Add(new PendingRead(range, read => FillResponse(response, read)));
    }

    private static void FillResponse(ResponseOp response, RangeResponse read)
    {
        if (response.ResponseRange is { } placeholder)
        {
            read.Header = placeholder.Header;
            response.ResponseRange = read;
        }
        else if (response.ResponsePut is { } put)
        {
            put.PrevKv = read.Kvs.FirstOrDefault();
        }
        else
        {
            response.ResponseDeleteRange.PrevKvs.AddRange(read.Kvs);
        }
    }

    private static RangeResponse Build(RangeRequest range, ReadOnlySpan<OperationResult> results)
    {
        // The read was deferred, so this response is a placeholder.
        if (results.IsEmpty)
        {
            return new RangeResponse();
        }

        // A count without rows comes from a count-only read.
        if (results[0] is OperationResult.Ranged { Rows.IsEmpty: true, Count: > 0 } counted)
        {
            return new RangeResponse { Count = counted.Count };
        }

        // A read with a limit has a second result, with the number of all rows in the range.
        long? totalCount = results.Length > 1 ? ((OperationResult.Ranged)results[1]).Count : null;
        return RangeResponses.Of(range, RowsOf(results[0]), totalCount);
    }

    private static bool HasChanged(OperationResult result) =>
        result switch
        {
            OperationResult.Written => true,
            OperationResult.Deleted deleted => deleted.Existed,
            OperationResult.RangeDeleted range => range.Count > 0,
            OperationResult.Chosen chosen => chosen.Results.Any(HasChanged),
            _ => false,
        };

    private static ImmutableArray<Row> RowsOf(OperationResult result) =>
        result switch
        {
            OperationResult.Got { Row: { } row } => [row],
            OperationResult.Ranged ranged => ranged.Rows,
            _ => [],
        };
}
