using System.Buffers;
using System.Buffers.Binary;
using System.IO.Compression;
using System.IO.Pipelines;
using Google.Protobuf;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Rpc;

namespace RaftCluster.Node.Features.Etcd.Wire;

/// <summary>Accounts for the memory and decoding cost of the message that a call has received last.</summary>
internal interface IMessageMemory
{
    /// <summary>
    /// Reserves memory for a message, replacing the previous reservation; false if the budget rejects it.
    /// </summary>
    bool TryReserve(int length);

    /// <summary>Like <see cref="TryReserve"/>, but waits for the memory.</summary>
    ValueTask<bool> ReserveAsync(int length, CancellationToken stop);

    /// <summary>Records that this many more bytes were consumed from the stream.</summary>
    void CountConsumed(long bytes);

    /// <summary>Decodes a message when <see cref="DecodeLimiter"/> permits it.</summary>
    ValueTask<T> DecodeQueuedAsync<T>(long cost, Func<T> decode, CancellationToken stop);
}

/// <summary>
/// Reads and writes the messages of a gRPC stream. Each has the prefix <c>compressed:u8, length:u32 (big-endian)</c>.
/// </summary>
/// <remarks>
/// Each read of the pipe must end with <c>AdvanceTo</c>. With the buffer's start alone, it consumes nothing. With the
/// buffer's end as a second argument, the next read also waits for more bytes. <c>Decode</c> consumes a message.
/// </remarks>
internal static class GrpcFrames
{
    /// <summary>How many bytes a message may have beyond the limit for requests, as in etcd.</summary>
    public const int Overhead = 512 << 10;

    /// <summary>The default maximum length of a message.</summary>
    public const int MaxMessageLength = NodeOptions.DefaultEtcdMaxRequest + Overhead;

    public const int PrefixLength = 5;

    private const byte NotCompressed = 0;
    private const string Gzip = "gzip";

    /// <summary>Reads the next message.</summary>
    /// <param name="encoding">The compression that the client has declared; empty for none.</param>
    /// <param name="memory">Holds the message's memory until the next one is read.</param>
    /// <param name="maxLength">The maximum length of a message, also after decompression.</param>
    /// <returns>The message or the error. Both are null at the end of the stream.</returns>
    public static async ValueTask<(T? Message, EtcdStatus? Fault)> ReadAsync<T>(
        PipeReader input,
        MessageParser<T> parser,
        string encoding,
        IMessageMemory memory,
        CancellationToken stop,
        int maxLength = MaxMessageLength
    )
        where T : class, IMessage<T>
    {
        // Release the previous message's memory.
        _ = memory.TryReserve(length: 0);
        while (true)
        {
            var read = await input.ReadAsync(stop);
            var buffer = read.Buffer;
            if (buffer.Length >= PrefixLength)
            {
                var (isCompressed, length) = ReadPrefix(buffer);

                // Reserve the memory as soon as the length is known, before the message itself has arrived.
                var rejection =
                    ValidatePrefix(isCompressed, length, encoding, maxLength)
                    ?? (await memory.ReserveAsync((int)length, stop) ? null : EtcdStatus.TooManyRequests);
                if (rejection is not null)
                {
                    input.AdvanceTo(buffer.Start);
                    return (null, rejection);
                }

                if (buffer.Length >= PrefixLength + length)
                {
                    return await DecodeAsync(input, buffer, (int)length, parser, maxLength, memory, stop);
                }

                // The body is incomplete. It holds memory now, so the client must keep sending.
                input.AdvanceTo(buffer.Start, buffer.End);
                return read.IsCompleted
                    ? (null, _truncated)
                    : await ReadRestAsync(input, parser, (int)length, maxLength, memory, stop);
            }

            // The prefix is incomplete. Consume nothing, and make the next read wait for more bytes.
            input.AdvanceTo(buffer.Start, buffer.End);
            if (read.IsCompleted)
            {
                return (null, buffer.IsEmpty ? null : _truncated);
            }
        }
    }

    /// <summary>Reads the client's only message without waiting. This is the fast path of a unary call.</summary>
    /// <returns>
    /// The message or the error. Null, with nothing consumed, unless the stream has ended and is exactly one short,
    /// uncompressed message. The caller then uses <see cref="ReadAsync"/>.
    /// </returns>
    public static (T? Message, EtcdStatus? Fault)? TryReadSingle<T>(
        PipeReader input,
        MessageParser<T> parser,
        int maxLength,
        IMessageMemory memory
    )
        where T : class, IMessage<T>
    {
        if (!input.TryRead(out var read))
        {
            return null;
        }

        var length = read.Buffer.Length - PrefixLength;
        var isOneShortMessage = read.IsCompleted && length >= 0 && length <= Math.Min(maxLength, DecodeLimiter.Small);
        // The prefix must say "not compressed", and give exactly the length that is left.
        if (isOneShortMessage && ReadPrefix(read.Buffer) == (false, length) && memory.TryReserve((int)length))
        {
            return Decode(input, read.Buffer, (int)length, parser, maxLength, memory);
        }

        input.AdvanceTo(read.Buffer.Start);
        return null;
    }

    /// <summary>Writes a message; it goes out with the next flush.</summary>
    /// <returns>Its length.</returns>
    public static int Write(IBufferWriter<byte> output, IMessage message)
    {
        var length = message.CalculateSize();
        GrpcTraffic.Sent.Add(length);
        // The writer usually offers a longer span than was asked for.
        var span = output.GetSpan(PrefixLength);
        span[0] = NotCompressed;
        BinaryPrimitives.WriteInt32BigEndian(span[1..], length);
        if (span.Length - PrefixLength >= length)
        {
            // Write the prefix and the message into one span, because each call to the server's writer takes a lock.
            message.WriteTo(span.Slice(PrefixLength, length));
            output.Advance(PrefixLength + length);
        }
        else
        {
            output.Advance(PrefixLength);
            message.WriteTo(output);
        }

        return length;
    }

    /// <summary>Writes the prefix of a message whose body follows in chunks.</summary>
    public static void WritePrefix(IBufferWriter<byte> output, int length)
    {
        GrpcTraffic.Sent.Add(length);
        var prefix = output.GetSpan(PrefixLength);
        prefix[0] = NotCompressed;
        BinaryPrimitives.WriteInt32BigEndian(prefix[1..], length);
        output.Advance(PrefixLength);
    }

    /// <summary>A message with its prefix.</summary>
    public static byte[] Frame(ReadOnlySpan<byte> message)
    {
        var frame = new byte[PrefixLength + message.Length];
        BinaryPrimitives.WriteInt32BigEndian(frame.AsSpan(1), message.Length);
        message.CopyTo(frame.AsSpan(PrefixLength));
        return frame;
    }

    private static readonly EtcdStatus _truncated = new(StatusCode.Internal, "grpc: the stream ended within a message");

    /// <summary>Waits for the rest of a message whose memory is reserved, for as long as bytes arrive.</summary>
    private static async ValueTask<(T? Message, EtcdStatus? Fault)> ReadRestAsync<T>(
        PipeReader input,
        MessageParser<T> parser,
        int length,
        int maxLength,
        IMessageMemory memory,
        CancellationToken stop
    )
        where T : class, IMessage<T>
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(stop);
        try
        {
            while (true)
            {
                limit.CancelAfter(EtcdLimits.MaxSilence);
                var read = await input.ReadAsync(limit.Token);
                var buffer = read.Buffer;
                if (buffer.Length >= PrefixLength + length)
                {
                    return await DecodeAsync(input, buffer, length, parser, maxLength, memory, stop);
                }

                input.AdvanceTo(buffer.Start, buffer.End);
                if (read.IsCompleted)
                {
                    return (null, _truncated);
                }
            }
        }
        catch (OperationCanceledException) when (!stop.IsCancellationRequested)
        {
            return (null, EtcdStatus.Stalled);
        }
    }

    /// <summary>Rejects a message that is too long, or compressed with anything but gzip. Otherwise null.</summary>
    private static EtcdStatus? ValidatePrefix(bool isCompressed, uint length, string encoding, int maxLength)
    {
        if (isCompressed && encoding != Gzip)
        {
            return encoding is "" or "identity"
                ? new EtcdStatus(StatusCode.Internal, "grpc: compressed flag set with identity or empty encoding")
                : new EtcdStatus(
                    StatusCode.Unimplemented,
                    $"grpc: Decompressor is not installed for grpc-encoding \"{encoding}\""
                );
        }

        return length > maxLength
            ? new EtcdStatus(
                StatusCode.ResourceExhausted,
                $"grpc: received message larger than max ({length} vs. {maxLength})"
            )
            : null;
    }

    /// <summary>
    /// Decodes a short message at once. A long or compressed one costs the node far more than its sender, so it waits
    /// in a queue that is fair among callers.
    /// </summary>
    private static ValueTask<(T? Message, EtcdStatus? Fault)> DecodeAsync<T>(
        PipeReader input,
        ReadOnlySequence<byte> buffer,
        int length,
        MessageParser<T> parser,
        int maxLength,
        IMessageMemory memory,
        CancellationToken stop
    )
        where T : class, IMessage<T> =>
        ReadPrefix(buffer).IsCompressed || length > DecodeLimiter.Small
            ? DecodeWhenPermittedAsync(input, buffer, length, parser, maxLength, memory, stop)
            : new(Decode(input, buffer, length, parser, maxLength, memory));

    private static async ValueTask<(T? Message, EtcdStatus? Fault)> DecodeWhenPermittedAsync<T>(
        PipeReader input,
        ReadOnlySequence<byte> buffer,
        int length,
        MessageParser<T> parser,
        int maxLength,
        IMessageMemory memory,
        CancellationToken stop
    )
        where T : class, IMessage<T>
    {
        try
        {
            // The cost is in uncompressed bytes, so assume the highest ratio that gzip can reach.
            var cost = ReadPrefix(buffer).IsCompressed ? length * DecodeLimiter.CompressedByteCost : length;
            return await memory.DecodeQueuedAsync(
                cost,
                () => Decode(input, buffer, length, parser, maxLength, memory),
                stop
            );
        }
        catch (OperationCanceledException)
        {
            // The call was cancelled before Decode ran, so end the read here. The server can't drain a request's body
            // while a read of it is open.
            input.AdvanceTo(buffer.Start);
            throw;
        }
    }

    private static (T? Message, EtcdStatus? Fault) Decode<T>(
        PipeReader input,
        in ReadOnlySequence<byte> buffer,
        int length,
        MessageParser<T> parser,
        int maxLength,
        IMessageMemory memory
    )
        where T : class, IMessage<T>
    {
        var body = buffer.Slice(PrefixLength, length);
        try
        {
            GrpcTraffic.Received.Add(length);
            return ReadPrefix(buffer).IsCompressed
                ? Decompress(body, parser, maxLength, memory)
                : (KnownFields<T>.ParserOf(parser).ParseFrom(body), null);
        }
        catch (InvalidDataException damaged)
        {
            return (
                null,
                new EtcdStatus(
                    StatusCode.Internal,
                    $"grpc: failed to decompress the received message: {damaged.Message}"
                )
            );
        }
        catch (InvalidProtocolBufferException malformed)
        {
            return (
                null,
                new EtcdStatus(StatusCode.Internal, $"grpc: error unmarshalling request: {malformed.Message}")
            );
        }
        finally
        {
            input.AdvanceTo(body.End);
            memory.CountConsumed(PrefixLength + length);
        }
    }

    /// <summary>
    /// Decompresses and parses a message. It stops at the limit, because a short message can expand to a thousand times
    /// its length.
    /// </summary>
    private static (T? Message, EtcdStatus? Fault) Decompress<T>(
        in ReadOnlySequence<byte> body,
        MessageParser<T> parser,
        int maxLength,
        IMessageMemory memory
    )
        where T : class, IMessage<T>
    {
        using var gzip = new GZipStream(new MemoryStream(body.ToArray()), CompressionMode.Decompress);
        var plain = new ArrayBufferWriter<byte>();
        while (gzip.Read(plain.GetSpan(4096)) is > 0 and var read)
        {
            plain.Advance(read);
            if (plain.WrittenCount > maxLength)
            {
                return (
                    null,
                    new EtcdStatus(
                        StatusCode.ResourceExhausted,
                        $"grpc: received message after decompression larger than max ({maxLength})"
                    )
                );
            }
        }

        // The reservation so far was for the compressed length.
        return memory.TryReserve(plain.WrittenCount)
            ? (KnownFields<T>.ParserOf(parser).ParseFrom(plain.WrittenSpan), null)
            : (null, EtcdStatus.TooManyRequests);
    }

    private static (bool IsCompressed, uint Length) ReadPrefix(in ReadOnlySequence<byte> buffer)
    {
        Span<byte> prefix = stackalloc byte[PrefixLength];
        buffer.Slice(0, PrefixLength).CopyTo(prefix);
        return (prefix[0] != NotCompressed, BinaryPrimitives.ReadUInt32BigEndian(prefix[1..]));
    }

    /// <summary>
    /// Caches a parser that drops unknown fields. A message is charged by its length on the wire, and retained unknown
    /// fields could take a hundred times that.
    /// </summary>
    private static class KnownFields<T>
        where T : class, IMessage<T>
    {
        private static MessageParser<T>? _parser;

        public static MessageParser<T> ParserOf(MessageParser<T> parser) =>
            _parser ??= parser.WithDiscardUnknownFields(true);
    }
}
