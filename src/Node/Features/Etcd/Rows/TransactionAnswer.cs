using System.Collections.Immutable;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Etcd.Rows;

/// <summary>A read that must still be served from history to complete a response.</summary>
/// <param name="Range">Which rows, at which revision.</param>
/// <param name="Fill">Puts them into the response.</param>
internal readonly record struct OpenRead(RangeRequest Range, Action<RangeResponse> Fill);

/// <summary>
/// Builds etcd's responses from the results of a transaction. Each operation's header has the revision at that point:
/// the old one before the first change, and the new one from then on.
/// </summary>
internal sealed class TransactionAnswer
{
    private readonly HistoryReads? _later;
    private readonly long _before;
    private readonly long _after;
    private long _revision;

    /// <param name="outcome">What the transaction did.</param>
    /// <param name="later">The plan for reading from history, if the log entry had no reads.</param>
    public TransactionAnswer(Outcome.Transacted outcome, HistoryReads? later)
    {
        _later = later;
_after = outcome.Revision;
        _revision = _before = outcome.Results.Any(HasChanged) ? _after - 1 : _after;
    }

    /// <summary>The reads that must still be served from history; null if there are none.</summary>
    public List<OpenRead>? Open { get; private set; }

    /// <summary>The responses of a branch.</summary>
    /// <param name="plan">The branch.</param>
    /// <param name="results">What its operations did.</param>
    public List<ResponseOp> Show(TransactionPlan plan, ImmutableArray<OperationResult> results)
    {
        var answers = new List<ResponseOp>(plan.Steps.Count);
        var at = 0;
        foreach (var step in plan.Steps)
        {
            var answer = Show(step, results.AsSpan().Slice(at, step.Results));
            if (_later is not null || step.Request.RequestRange is { Revision: > 0 })
            {
                LeaveOpen(step.Request, answer);
            }

            answers.Add(answer);
            at += step.Results;
        }

        return answers;
    }

    /// <summary>The response to a single put.</summary>
    public static PutResponse Show(PutRequest request, ReadOnlySpan<OperationResult> results, ResponseHeader header) => new()
    {
        Header = header,
        PrevKv = request.PrevKv && results[0] is OperationResult.Got { Row: { } before } ? RangeAnswer.Show(before) : null,
    };

    /// <summary>The response to a single delete.</summary>
    public static DeleteRangeResponse Show(DeleteRangeRequest request, ReadOnlySpan<OperationResult> results, ResponseHeader header)
    {
        var answer = new DeleteRangeResponse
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
            answer.PrevKvs.AddRange(RowsOf(results[0]).Select(static row => RangeAnswer.Show(row)));
        }

        return answer;
    }

    private ResponseOp Show(TransactionStep step, ReadOnlySpan<OperationResult> results)
    {
        if (results.Length > 0 && results[^1] is not OperationResult.Chosen && HasChanged(results[^1]))
        {
            _revision = _after;
        }

        var header = new ResponseHeader { Revision = _revision };
        switch (step.Request.RequestCase)
        {
            case RequestOp.RequestOneofCase.RequestRange:
                var answer = Show(step.Request.RequestRange, results);
                answer.Header = header;
                return new ResponseOp { ResponseRange = answer };
            case RequestOp.RequestOneofCase.RequestPut:
                return new ResponseOp { ResponsePut = Show(step.Request.RequestPut, results, header) };
            case RequestOp.RequestOneofCase.RequestDeleteRange:
                return new ResponseOp { ResponseDeleteRange = Show(step.Request.RequestDeleteRange, results, header) };
            default:
                var chosen = (OperationResult.Chosen)results[0];
                // etcd leaves this header empty.
                var inner = new TxnResponse { Header = new ResponseHeader(), Succeeded = chosen.Succeeded };
                inner.Responses.AddRange(Show(chosen.Succeeded ? step.Then! : step.Else!, chosen.Results));
                return new ResponseOp { ResponseTxn = inner };
        }
    }

    private void LeaveOpen(RequestOp operation, ResponseOp answer)
    {
        if (HistoryReads.RangeOf(operation)?.Clone() is not { } range)
        {
            return;
        }

        if (range.Revision <= 0)
        {
            range.Revision = _later!.IsAfter(operation) ? _after : _before;
        }

        (Open ??= []).Add(new OpenRead(range, read =>
        {
            if (answer.ResponseRange is { } shown)
            {
                read.Header = shown.Header;
                answer.ResponseRange = read;
            }
            else if (answer.ResponsePut is { } put)
            {
                put.PrevKv = read.Kvs.FirstOrDefault();
            }
            else
            {
                answer.ResponseDeleteRange.PrevKvs.AddRange(read.Kvs);
            }
        }));
    }

    private static RangeResponse Show(RangeRequest range, ReadOnlySpan<OperationResult> results)
    {
        if (results.IsEmpty)
        {
            return new RangeResponse();
        }

        return results[0] is OperationResult.Ranged { Rows.IsEmpty: true, Count: > 0 } counted
            ? new RangeResponse { Count = counted.Count }
            : RangeAnswer.Of(range, RowsOf(results[0]), results.Length > 1 ? ((OperationResult.Ranged)results[1]).Count : null);
    }

    private static bool HasChanged(OperationResult result) => result switch
    {
        OperationResult.Written => true,
        OperationResult.Deleted deleted => deleted.Existed,
        OperationResult.RangeDeleted range => range.Count > 0,
        OperationResult.Chosen chosen => chosen.Results.Any(HasChanged),
        _ => false,
    };

    private static ImmutableArray<Row> RowsOf(OperationResult result) => result switch
    {
        OperationResult.Got { Row: { } row } => [row],
        OperationResult.Ranged ranged => ranged.Rows,
        _ => [],
    };
}
