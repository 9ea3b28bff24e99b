using System.Buffers;
using System.Buffers.Binary;
using System.Diagnostics;
using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Telemetry;

namespace RaftCluster.Node.Consensus.Transport;

/// <summary>A received frame whose body is not parsed yet.</summary>
internal readonly record struct ReceivedFrame(FrameKind Kind, ReadOnlyMemory<byte> Body);

/// <summary>
/// The server's end of a connection from another node: reads its frames, and writes the responses in the order of the
/// requests. Only the loop of <c>PeerServer</c> for that connection calls it. An append is a leader's request with
/// entries, or its heartbeat.
/// </summary>
internal sealed class ServedConnection(ConnectionContext connection) : IAsyncDisposable
{
    /// <summary>Appends are joined until they have this many bytes.</summary>
    private const int MaxJoinedBytes = 1 << 20;

    /// <summary>With this many responses outstanding, no more requests are read.</summary>
    private const int MaxOutstanding = 2 * Pacing.MaxInFlight;

    private static readonly byte[] _receiving = Frame.Numbers(FrameKind.Receiving);

    private readonly PipeReader _input = connection.Transport.Input;

    // JoinAppends reads ahead, and leaves one of these for the next ReadAsync: a frame that it could not join, or a
    // read of the input that has not completed yet.
    private ReceivedFrame? _nextFrame;
    private ValueTask<ReadResult>? _nextRead;

    // Completes when the newest response is written.
    private Task _written = Task.CompletedTask;
    private int _outstanding;

    /// <summary>How often the caller is told that a long request is arriving; null for never.</summary>
    public TimeSpan? ReportInterval { private get; set; }

    /// <summary>
    /// Called with the leader's term while an append is still arriving, which shows that the leader is alive.
    /// </summary>
    public Action<long>? OnPartialAppend { private get; set; }

    /// <summary>Reads the next frame into a new buffer; null at the end of the connection.</summary>
    /// <exception cref="InvalidDataException">The data is not a frame, or the frame is incomplete.</exception>
    public async ValueTask<ReceivedFrame?> ReadAsync()
    {
        if (_nextFrame is { } held)
        {
            _nextFrame = null;
            return held;
        }

        for (var reportedAt = 0L; ; )
        {
            var read = await TakeRead();
            var isEmpty = read.Buffer.IsEmpty;
            if (Consume(read.Buffer) is { } frame)
            {
                return frame;
            }

            if (read.IsCompleted)
            {
                return isEmpty
                    ? null
                    : throw new InvalidDataException("the connection was closed in the middle of a frame");
            }

            // The frame is incomplete. Tell the other node at intervals that its bytes are arriving, so that it does
            // not time out. It can't see that itself, because buffers on the way accept them all at once. The first
            // incomplete read only starts the interval.
            if (reportedAt == 0)
            {
                reportedAt = Stopwatch.GetTimestamp();
            }
            else if (Stopwatch.GetElapsedTime(reportedAt) >= ReportInterval)
            {
                reportedAt = Stopwatch.GetTimestamp();
                await RespondAsync(ValueTask.FromResult(_receiving));
            }
        }
    }

    /// <summary>
    /// Joins an append with those that continue it and have arrived already, so that one sync serves them all.
    /// Otherwise a leader that sends more often than this disk syncs would build up a queue.
    /// </summary>
    /// <returns>
    /// The joined request, and how many frames it stands for. The caller sends its response once for each frame.
    /// </returns>
    public (AppendRequest Request, LogEntry[] Entries, int Frames) JoinAppends(ReadOnlyMemory<byte> first)
    {
        var (request, entries) = Frame.ReadAppend(first);
        var (frames, bytes) = (1, first.Length);
        while (bytes < MaxJoinedBytes && frames < Pacing.MaxInFlight && ReadIfArrived() is { } frame)
        {
            // A frame of another kind leaves "more" null.
            var (next, more) = frame.Kind == FrameKind.Append ? Frame.ReadAppend(frame.Body) : default;
            if (more is null || !request.IsContinuedBy(next))
            {
                _nextFrame = frame;
                break;
            }

            entries = [.. entries, .. more];
            request = request with { Committed = next.Committed, State = next.State, Entries = entries };
            (frames, bytes) = (frames + 1, bytes + frame.Body.Length);
        }

        return (request, entries, frames);
    }

    /// <summary>
    /// Has a response written when it is ready, after all earlier ones. A response that fails aborts the connection.
    /// </summary>
    /// <returns>Completes when the next request may be read, which is usually at once.</returns>
    public Task RespondAsync(ValueTask<byte[]> response)
    {
        var outstanding = Interlocked.Increment(ref _outstanding);
        _written = WriteAfterAsync(_written, response);
        return outstanding < MaxOutstanding ? Task.CompletedTask : _written;
    }

    /// <summary>Waits until the connection is no longer used, and throws the failure of a response.</summary>
    public async ValueTask DisposeAsync()
    {
        if (_nextRead is { } read)
        {
            _input.CancelPendingRead();
            await ((Task)read.AsTask()).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        await _written;
    }

    private async Task WriteAfterAsync(Task earlier, ValueTask<byte[]> response)
    {
        try
        {
            var frame = await response;
            await earlier;
            PeerTraffic.Sent.Add(frame.Length);
            await connection.Transport.Output.WriteAsync(frame);
            Interlocked.Decrement(ref _outstanding);
        }
        catch
        {
            await earlier.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            connection.Abort();
            throw;
        }
    }

    /// <summary>The read that <see cref="ReadIfArrived"/> has left pending, or else a new one.</summary>
    private ValueTask<ReadResult> TakeRead()
    {
        var started = _nextRead;
        _nextRead = null;
        return started ?? _input.ReadAsync(connection.ConnectionClosed);
    }

    // Returns the next frame if all of it has arrived, and otherwise null, without waiting. It starts a real read,
    // because under TLS PipeReader.TryRead misses what has arrived and is not decrypted yet.
    private ReceivedFrame? ReadIfArrived()
    {
        while (true)
        {
            var reading = TakeRead();
            if (!reading.IsCompletedSuccessfully)
            {
                _nextRead = reading;
                return null;
            }

            var read = reading.Result;
            var frame = Consume(read.Buffer);
            if (frame is not null || read.IsCompleted)
            {
                return frame;
            }
        }
    }

    /// <summary>Takes the first frame from the input; null if it is incomplete.</summary>
    private ReceivedFrame? Consume(ReadOnlySequence<byte> buffer)
    {
        // Copy the head (the length, and then the kind), and the term with which the body of an append begins.
        Span<byte> start = stackalloc byte[Frame.HeadLength + sizeof(long)];
        buffer.Slice(0, Math.Min(start.Length, buffer.Length)).CopyTo(start);
        var kind = (FrameKind)start[Frame.HeadLength - 1];
        var length = buffer.Length < Frame.HeadLength ? 0 : Frame.BodyLengthOf(start);
        if (buffer.Length < Frame.HeadLength + length)
        {
            if (kind == FrameKind.Append && buffer.Length >= start.Length)
            {
                OnPartialAppend?.Invoke(BinaryPrimitives.ReadInt64LittleEndian(start[Frame.HeadLength..]));
            }

            _input.AdvanceTo(buffer.Start, buffer.End);
            return null;
        }

        var body = GC.AllocateUninitializedArray<byte>(length);
        buffer.Slice(Frame.HeadLength, length).CopyTo(body);
        _input.AdvanceTo(buffer.GetPosition(Frame.HeadLength + length));
        PeerTraffic.Received.Add(Frame.HeadLength + length);
        return new ReceivedFrame(kind, body);
    }
}
