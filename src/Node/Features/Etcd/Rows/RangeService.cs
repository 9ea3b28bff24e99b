using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Node.Platform.Rpc;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Etcd.Rows;

/// <summary>etcd's methods <c>Range</c> and <c>RangeStream</c>, which read from this node's rows.</summary>
/// <remarks>
/// <c>Range</c> responds with one message, however long that is. A short response is returned to the server as a
/// <see cref="Reply"/>. A longer one is written to the connection here, piece by piece, and the reply is then just the
/// status OK. One that does not fit in memory is read twice (<see cref="MaxBufferedBytes"/>).
/// </remarks>
internal sealed class RangeService(EtcdHeaders headers, EtcdReads reads)
{
    /// <summary>
    /// The maximum size of a response that is buffered. A longer one is read twice: once to measure it, and once to
    /// send it.
    /// </summary>
    private const int MaxBufferedBytes = 64 << 20;

    private static readonly EtcdStatus _tooLongForGrpc = new(
        StatusCode.ResourceExhausted,
        "raftcluster: the response would have more than 2 GiB: request it in pages, or by RangeStream"
    );

    public async ValueTask<Reply> RangeAsync(EtcdCall call, RangeRequest request)
    {
        if (reads.NeedsLeader(request.Serializable))
        {
            return Check(call, request)
                ?? await EtcdReads.ForwardAsync(call, new("KV/Range", RangeResponse.Parser), request);
        }

        if ((Check(call, request) ?? await reads.PrepareAsync(call, request.Serializable)) is { } error)
        {
            return error;
        }

        using var rows = call.ReadLiveRows();
        if (RangeResponses.CheckRevision(rows, request.Revision) is { } missing)
        {
            return missing;
        }

        var response = new RangeResponse { Header = headers.At(rows.Position.Revision) };

        // Without an end it is a single key. Only a large row is charged to the memory budget for responses.
        if (request.RangeEnd.IsEmpty)
        {
            RangeResponses.ReadOne(response, rows, request);
            var size = response.Kvs.Count == 0 ? 0 : ResponseMeter.SizeOf(response.Kvs[0]);
            return size > ResponseMeter.Small && call.Budget.Charge(size) is { } rejection
                ? rejection
                : Reply.Of(response);
        }

        return CheckReadCapacity(call) ?? await ReadManyAsync(call, rows, request, response);
    }

    /// <summary>
    /// Sends a range in several messages, all of one revision. The last one has the header and the count.
    /// </summary>
    public async ValueTask<EtcdStatus> StreamAsync(EtcdCall call, IEtcdStream stream)
    {
        var (request, error) = await stream.ReadAsync(RangeRequest.Parser, call.Aborted);
        if (request is null)
        {
            return error ?? EtcdStatus.NoMessage;
        }

        KeyAccess.Touch(call.Http, request);

        // The client may have delayed its message, so Readmit checks that its token is still valid.
        var invalid = call.Readmit() ?? Check(call, request);
        if ((invalid ?? await reads.PrepareAsync(call, request.Serializable)) is { } rejection)
        {
            return rejection;
        }

        if (!RangeResponses.IsInKeyOrder(request))
        {
            return EtcdStatus.Unsupported("raftcluster: RangeStream sorts only by key");
        }

        using var rows = call.ReadLiveRows();
        await using var stallTimer = stream.AbortWhenStalled(call.Node.Time);
        return RangeResponses.CheckRevision(rows, request.Revision)
            ?? CheckReadCapacity(call)
            ?? await ForEachChunkAsync(
                call,
                rows,
                request,
                headers.At(rows.Position.Revision),
                async chunk =>
                {
                    await stream.WriteAsync(new RangeStreamResponse { RangeResponse = chunk });
                    return true;
                }
            );
    }

    /// <summary>Rejects a read of many rows while the waiting reads have used up their memory budget.</summary>
    public static EtcdStatus? CheckReadCapacity(EtcdCall call) =>
        call.Node.LongReads.Waiting.IsFull ? EtcdStatus.TooManyRequests : null;

    private static EtcdStatus? Check(EtcdCall call, RangeRequest request) =>
        RangeResponses.Check(request)
        ?? (call.Caller is null ? null : call.CheckRead(KeyRanges.Of(request.Key, request.RangeEnd)));

    private static async ValueTask<Reply> ReadManyAsync(
        EtcdCall call,
        IRowReader rows,
        RangeRequest request,
        RangeResponse response
    )
    {
        // The pace makes a long read yield its thread after each time slice.
        var pace = call.BeginRead();

        // A step (a request that the node makes itself, as part of another call) needs its response in memory, and
        // so does sorting.
        if (call.IsStep || !RangeResponses.IsInKeyOrder(request))
        {
            var rejection = await RangeResponses.ReadAsync(response, rows, request, call, pace);
            await pace.EndAsync();
            return rejection ?? Reply.Of(response);
        }

        // Try to buffer the whole response. A rejection for lack of memory is ignored: it leaves the reader unfinished.
        bool isBuffered;
        using (var reader = new RangeChunkReader(rows, request))
        {
            _ = await reader.ReadAsync(response, MaxBufferedBytes, call, pace);
            await pace.EndAsync();
            isBuffered = reader.IsDone;
        }

        if (isBuffered)
        {
            // A slow client must not keep the view open.
            rows.Dispose();
            return await SendBufferedAsync(call, response);
        }

        // The response is too long to buffer, or got no memory. Discard what was read, and send it in chunks. If the
        // call has already waited for memory, it keeps enough for one chunk and one long row, so that it need not wait
        // again.
        response.Kvs.Clear();
        call.Budget.RestartWithin(RangeChunkReader.ChunkBytes + call.Node.Options.EtcdMaxRequest);
        return await SendLongAsync(call, rows, request, response.Header);
    }

    /// <summary>
    /// Sends a response that is completely in memory. A long gRPC response is written in slices, so that it does not
    /// delay the other streams of its connection. Any other is left to the server.
    /// </summary>
    private static async ValueTask<Reply> SendBufferedAsync(EtcdCall call, RangeResponse response)
    {
        // A response without a reservation is short, so it is not even measured.
        var mayNeedSlices = call.HasReservedResponse && GrpcStream.Matches(call.Http.Request);
        var length = mayNeedSlices ? response.CalculateSize() : 0;
        if (length <= ChunkedRangeWriter.SliceBytes)
        {
            return Reply.Of(response);
        }

        using var output = new ChunkedRangeWriter(call.Http.Http, length);
        return await output.WriteInSlicesAsync(response) ? EtcdStatus.Ok : EtcdStatus.DeadlineExceeded;
    }

    /// <summary>Sends a response that does not fit in memory, by reading the range twice from the same view.</summary>
    private static async ValueTask<EtcdStatus> SendLongAsync(
        EtcdCall call,
        IRowReader rows,
        RangeRequest request,
        ResponseHeader header
    )
    {
        // The first pass measures the response, because gRPC sends a message's length first. It also reserves memory
        // for the largest chunk, so that the second pass can't be rejected halfway.
        var length = 0L;
        var measured = await ForEachChunkAsync(
            call,
            rows,
            request,
            header,
            chunk =>
            {
                length += chunk.CalculateSize();
                return new(length <= int.MaxValue);
            }
        );
        if (measured != EtcdStatus.Ok)
        {
            return length > int.MaxValue ? _tooLongForGrpc : measured;
        }

        using var output = new ChunkedRangeWriter(call.Http.Http, (int)length);
        return await ForEachChunkAsync(call, rows, request, header, output.WriteAsync);
    }

    /// <summary>
    /// Reads a range in chunks, for as long as <paramref name="consume"/> returns true. False is reported as an
    /// exceeded deadline, because a writer returns it for a client that is too slow or gone.
    /// </summary>
    private static async ValueTask<EtcdStatus> ForEachChunkAsync(
        EtcdCall call,
        IRowReader rows,
        RangeRequest request,
        ResponseHeader header,
        Func<RangeResponse, ValueTask<bool>> consume
    )
    {
        using var reader = new RangeChunkReader(rows, request);
        while (!reader.IsDone)
        {
            var chunk = new RangeResponse();
            var pace = call.BeginRead();

            // Each chunk reuses the memory that was reserved for the previous one.
            call.Budget.Restart();
            var rejection = await reader.ReadAsync(chunk, RangeChunkReader.ChunkBytes, call, pace);

            // Yield, so that consensus gets this thread between chunks however fast the client reads.
            await Task.Yield();
            call.Aborted.ThrowIfCancellationRequested();
            chunk.Header = reader.IsDone ? header : null;
            if (rejection is not null || !await consume(chunk))
            {
                return rejection ?? EtcdStatus.DeadlineExceeded;
            }
        }

        return EtcdStatus.Ok;
    }
}
