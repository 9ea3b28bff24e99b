using System.Text;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Transport;

/// <summary>
/// Encodes and decodes the frames with which a follower forwards proposals to the leader.
/// A batch has the transactions of one client request.
/// </summary>
/// <remarks>
/// <code>
/// propose = checksum of the rest:u64, count:i32, batches, and for each batch: authorized at:i64,
///           and then for each batch: attempt:u64, term:i64, expires:i64
/// batch   = wait in ms:i64, count:i32, and for each transaction: length:i32, bytes
/// reply   = for each batch: count:i32 (0 if it was not accepted), and that many responses
/// </code>
/// docs/internals/formats/peer.md has the responses.
/// </remarks>
internal static class ForwardingFrames
{
    private const int ProposeHeadLength = Frame.ChecksumLength + sizeof(int);
    private const int BatchHeadLength = sizeof(long) + sizeof(int);

    /// <summary>
    /// Once a reply frame is longer than this, further results of more than <see cref="ShortResultBytes"/> bytes are
    /// replaced by an unknown outcome.
    /// </summary>
    private const int LongResultsLimit = Frame.MaximumLength / 4 * 3;
    private const int ShortResultBytes = 512;

    private enum Response : byte
    {
        Done = 1,
        Replayed = 2,
        KeyReused = 3,
        NotLeader = 4,
        Overloaded = 5,
        TooNew = 6,
        Unknown = 7,
    }

    public static int ProposeLength(IReadOnlyList<ProposalBatch> batches)
    {
        var length = Frame.HeadLength + ProposeHeadLength;
        foreach (var batch in batches)
        {
            length += BatchHeadLength + (4 * sizeof(long));
            foreach (var transaction in batch.Transactions)
            {
                length += sizeof(int) + transaction.Length;
            }
        }

        return length;
    }

    public static void WritePropose(Span<byte> frame, IReadOnlyList<ProposalBatch> batches)
    {
        var body = Frame.WriteHead(frame, FrameKind.Propose);
        _ = body.Take(Frame.ChecksumLength);
        body.U32((uint)batches.Count);
        foreach (var batch in batches)
        {
            body.I64((long)batch.Wait.TotalMilliseconds);
            body.U32((uint)batch.Transactions.Count);
            foreach (var transaction in batch.Transactions)
            {
                body.LongBytes(transaction.Span);
            }
        }

        for (var at = 0; at < batches.Count; at++)
        {
            body.I64(batches[at].AuthorizedAt);
        }

        for (var at = 0; at < batches.Count; at++)
        {
            var origin = batches[at].Origin;
            body.U64(origin?.Attempt ?? 0);
            body.I64(origin?.Term ?? 0);
            body.I64(origin?.Expires ?? ProposalOrigin.Never);
        }

        Frame.WriteChecksum(frame);
    }

    /// <summary>
    /// Reads batches; their transactions are slices of <paramref name="body"/>, which they keep alive.
    /// </summary>
    /// <exception cref="InvalidDataException">The frame was corrupted in transit, or is invalid.</exception>
    public static ProposalBatch[] ReadPropose(ReadOnlyMemory<byte> body)
    {
        // Every node would apply a corrupt transaction, and every node would stop because of it.
        var reader = Frame.ReadChecked(body.Span, "forwarded proposals were corrupted in transit");
        var batches = new ProposalBatch[reader.Count(minItemBytes: BatchHeadLength)];
        for (var at = 0; at < batches.Length; at++)
        {
            var wait = TimeSpan.FromMilliseconds(reader.I64());
            var transactions = new ReadOnlyMemory<byte>[reader.Count(minItemBytes: sizeof(int))];
            for (var i = 0; i < transactions.Length; i++)
            {
                transactions[i] = reader.LongSliceOf(body);
            }

            batches[at] = new ProposalBatch(transactions, wait);
        }

        for (var at = 0; at < batches.Length; at++)
        {
            batches[at] = batches[at] with { AuthorizedAt = reader.I64() };
        }

        for (var at = 0; at < batches.Length; at++)
        {
            batches[at] = batches[at] with { Origin = new ProposalOrigin(reader.U64(), reader.I64(), reader.I64()) };
        }

        return batches;
    }

    /// <summary>Builds the reply frame for some batches.</summary>
    /// <param name="responses">For each batch, the outcomes of its transactions; null when it was not accepted.</param>
    /// <param name="leader">
    /// How far the leader has applied, which the follower needs for its clients' session tokens. It is written after
    /// the responses; null leaves it out.
    /// </param>
    public static byte[] ProposeReply(IReadOnlyList<Proposal[]?> responses, LeaderMark? leader = null)
    {
        using var frame = new MemoryStream(256);
        using var writer = new BinaryWriter(frame, Encoding.UTF8);
        frame.Position = Frame.HeadLength;
        foreach (var batch in responses)
        {
            writer.Write(batch?.Length ?? 0);
            foreach (var response in batch ?? [])
            {
                var start = frame.Length;
                Write(writer, response);
                if (frame.Length > LongResultsLimit && frame.Length - start > ShortResultBytes)
                {
                    // Short transactions can read any number of large rows together, and a frame has a limit.
                    frame.SetLength(start);
                    Write(
                        writer,
                        new Proposal.Unknown("the response was too large for the leader's batch of responses")
                    );
                }
            }
        }

        if (leader is { } mark)
        {
            writer.Write(mark.SharedRevision);
            writer.Write(mark.Time);
        }

        var bytes = frame.ToArray();
        _ = Frame.WriteHead(bytes, FrameKind.ProposeReply);
        return bytes;
    }

    /// <summary>
    /// Reads the responses to <paramref name="batches"/>; null for a batch that the leader did not accept.
    /// </summary>
    public static Proposal[]?[] ReadProposeReply(ReadOnlyMemory<byte> body, IReadOnlyList<ProposalBatch> batches)
    {
        var reader = SpanReader.OfUntrusted(body.Span);
        var responses = new Proposal[]?[batches.Count];
        for (var at = 0; at < responses.Length; at++)
        {
            var count = reader.Count(minItemBytes: 1);
            if (count == 0)
            {
                continue;
            }

            if (count != batches[at].Transactions.Count)
            {
                throw new InvalidDataException(
                    $"received {count} responses to {batches[at].Transactions.Count} proposals"
                );
            }

            var batch = new Proposal[count];
            for (var i = 0; i < count; i++)
            {
                batch[i] = Read(ref reader);
            }

            responses[at] = batch;
        }

        var leader = reader.Remaining > 0 ? new LeaderMark(reader.I64(), reader.I64()) : null;
        foreach (var batch in responses)
        {
            foreach (var response in batch ?? [])
            {
                (response as Proposal.Done)?.Leader = leader;
            }
        }

        return responses;
    }

    private static void Write(BinaryWriter writer, Proposal response)
    {
        switch (response)
        {
            case Proposal.Done { Outcome: Outcome.Replayed replayed } done:
                WriteDone(writer, Response.Replayed, done);
                writer.Write(replayed.Revision);
                WriteBytes(writer, OutcomeCodec.Encode(replayed.First));
                break;
            case Proposal.Done { Outcome: Outcome.KeyReused reused } done:
                WriteDone(writer, Response.KeyReused, done);
                writer.Write(reused.Revision);
                break;
            case Proposal.Done done:
                WriteDone(writer, Response.Done, done);
                WriteBytes(writer, OutcomeCodec.Encode(done.Outcome));
                break;
            case Proposal.NotLeader:
                writer.Write((byte)Response.NotLeader);
                break;
            case Proposal.Overloaded:
                writer.Write((byte)Response.Overloaded);
                break;
            case Proposal.TooNew tooNew:
                writer.Write((byte)Response.TooNew);
                writer.Write(tooNew.Needed);
                writer.Write(tooNew.Current);
                break;
            case Proposal.Unknown unknown:
                writer.Write((byte)Response.Unknown);
                WriteBytes(writer, Encoding.UTF8.GetBytes(unknown.Why));
                break;
            default:
                throw new InvariantException($"there is no frame encoding for the response {response}");
        }
    }

    private static void WriteDone(BinaryWriter writer, Response response, Proposal.Done done)
    {
        writer.Write((byte)response);
        writer.Write(done.Index);
        writer.Write(done.Term);
    }

    private static void WriteBytes(BinaryWriter writer, byte[] bytes)
    {
        writer.Write(bytes.Length);
        writer.Write(bytes);
    }

    private static Proposal Read(ref SpanReader reader)
    {
        var response = (Response)reader.U8();
        if (response is Response.Done or Response.Replayed or Response.KeyReused)
        {
            var index = reader.I64();
            var term = reader.I64();
            return new Proposal.Done(
                response switch
                {
                    Response.Replayed => new Outcome.Replayed(reader.I64(), OutcomeCodec.Decode(reader.LongSlice())),
                    Response.KeyReused => new Outcome.KeyReused(reader.I64()),
                    _ => OutcomeCodec.Decode(reader.LongSlice()),
                },
                index,
                term
            );
        }

        return response switch
        {
            Response.NotLeader => new Proposal.NotLeader(),
            Response.Overloaded => new Proposal.Overloaded(),
            Response.TooNew => new Proposal.TooNew((int)reader.U32(), (int)reader.U32()),
            Response.Unknown => new Proposal.Unknown(Encoding.UTF8.GetString(reader.LongSlice())),
            _ => throw new InvalidDataException($"unknown response code {(byte)response} for a forwarded proposal"),
        };
    }
}
