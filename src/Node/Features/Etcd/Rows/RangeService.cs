using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Node.Platform.Rpc;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Etcd.Rows;

/// <summary>etcd's methods <c>Range</c> and <c>RangeStream</c>.</summary>
/// <param name="headers">Creates response headers.</param>
/// <param name="reads">Provides views of the rows.</param>
internal sealed class RangeService(EtcdHeaders headers, EtcdReads reads)
{
    /// <summary>
    /// The maximum size of a response that is buffered. A longer one is read twice: once to measure it, and once to
    /// send it.
    /// </summary>
    private const int MostHeld = 64 << 20;

    private static readonly EtcdStatus _beyondGrpc = new(
        StatusCode.ResourceExhausted,
        "raftcluster: the answer would have more than 2 GiB: ask for it in pages, or by RangeStream");

    /// <summary>Reads a key or a range.</summary>
    public async ValueTask<Reply> RangeAsync(EtcdCall call, RangeRequest request)
    {
        if ((Check(call, request) ?? await reads.PrepareAsync(call, request.Serializable)) is { } fault)
        {
            return fault;
        }

        using var rows = reads.Read();
        if (RangeAnswer.CheckRevision(rows, request.Revision) is { } missing)
        {
            return missing;
        }

        var answer = new RangeResponse { Header = headers.At(rows.Position.Revision) };
        if (request.RangeEnd.IsEmpty)
        {
            RangeAnswer.ReadOne(answer, rows, request);
            var size = answer.Kvs.Count == 0 ? 0 : ResponseMeter.SizeOf(answer.Kvs[0]);
            return size > ResponseMeter.Small && call.Budget.Spend(size) is { } refusal ? refusal : Reply.Of(answer);
        }

        return RefuseMany(call) ?? await ReadManyAsync(call, rows, request, answer);
    }

    /// <summary>
    /// Sends a range in several messages, all of one revision. The last one has the header and the count.
    /// </summary>
    public async ValueTask<EtcdStatus> StreamAsync(EtcdCall call, IEtcdStream stream)
    {
        var (request, fault) = await stream.ReadAsync(RangeRequest.Parser, call.Aborted);
        if (request is null)
        {
            return fault ?? EtcdStatus.NoMessage;
        }

        if ((Check(call, request) ?? await reads.PrepareAsync(call, request.Serializable)) is { } refusal)
        {
            return refusal;
        }

        if (!RangeAnswer.IsInKeyOrder(request))
        {
            return EtcdStatus.Unsupported("raftcluster: RangeStream sorts only by key");
        }

        using var rows = reads.Read();
        await using var clock = stream.AbortWhenStalled(call.Node.Time);
        return RangeAnswer.CheckRevision(rows, request.Revision)
            ?? RefuseMany(call)
            ?? await ForEachPartAsync(call, rows, request, headers.At(rows.Position.Revision), async part =>
            {
                await stream.WriteAsync(new RangeStreamResponse { RangeResponse = part });
                return true;
            });
    }

    /// <summary>Rejects a read of many rows while the waiting reads have used up their memory budget.</summary>
    public static EtcdStatus? RefuseMany(EtcdCall call) =>
        call.Node.LongReads.Waiting.IsFull ? EtcdStatus.TooManyRequests : null;

    private static EtcdStatus? Check(EtcdCall call, RangeRequest request) =>
        RangeAnswer.Check(request)
            ?? (call.Caller is null ? null : call.RefuseRead(KeyRanges.Of(request.Key, request.RangeEnd)));

    private static async ValueTask<Reply> ReadManyAsync(
        EtcdCall call, IRowReader rows, RangeRequest request, RangeResponse answer)
    {
        var pace = call.BeginRead();
        if (call.IsStep || !RangeAnswer.IsInKeyOrder(request))
        {
            var refusal = await RangeAnswer.ReadAsync(answer, rows, request, call, pace);
            await pace.EndAsync();
            return refusal ?? Reply.Of(answer);
        }

        using (var parts = new RangeParts(rows, request))
        {
            _ = await parts.ReadAsync(answer, MostHeld, call, pace);
            await pace.EndAsync();
            if (parts.IsDone)
            {
                return Reply.Of(answer);
            }
        }

        answer.Kvs.Clear();
        call.Budget.Release();
        return await SendLongAsync(call, rows, request, answer.Header);
    }

    private static async ValueTask<EtcdStatus> SendLongAsync(
        EtcdCall call, IRowReader rows, RangeRequest request, ResponseHeader header)
    {
        // This pass also reserves memory for the largest chunk, so that the second pass can't be rejected halfway.
        var length = 0L;
        var measured = await ForEachPartAsync(
            call, rows, request, header, part => new((length += part.CalculateSize()) <= int.MaxValue));
        if (measured != EtcdStatus.Ok)
        {
            return length > int.MaxValue ? _beyondGrpc : measured;
        }

        using var output = new LongAnswer(call.Http.Http, (int)length);
        return await ForEachPartAsync(call, rows, request, header, output.WriteAsync);
    }

    /// <summary>Reads a range in chunks, for as long as <paramref name="take"/> returns true.</summary>
    private static async ValueTask<EtcdStatus> ForEachPartAsync(
        EtcdCall call, IRowReader rows, RangeRequest request, ResponseHeader header,
        Func<RangeResponse, ValueTask<bool>> take)
    {
        using var parts = new RangeParts(rows, request);
        while (!parts.IsDone)
        {
            var part = new RangeResponse();
var pace = call.BeginRead();
            call.Budget.Restart();
            var refusal = await parts.ReadAsync(part, RangeParts.PartBytes, call, pace);

            // Yield, so that consensus gets this thread between chunks however fast the client reads.
            await Task.Yield();
            call.Aborted.ThrowIfCancellationRequested();
            part.Header = parts.IsDone ? header : null;
            if (refusal is not null || !await take(part))
            {
                return refusal ?? EtcdStatus.DeadlineExceeded;
            }
        }

        return EtcdStatus.Ok;
    }
}
