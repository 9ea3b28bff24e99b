using System.Text;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.StateMachine.Idempotency;

/// <summary>
/// The outcome of a write of shared rows, which travels to other sites in the same transaction as those rows. There it
/// keeps a retry from being applied again. Receipts are evicted apart from a site's own outcomes.
/// <code>
/// in a page   = key length:u16, key, request hash:16 bytes, outcome (see <see cref="OutcomeCodec"/>)
/// in an entry = kept for in ms:i64, kept at most:u32, as in a page
/// </code>
/// </summary>
public sealed record Receipt(ClientRequest Request, Outcome Outcome)
{
    /// <summary>
    /// No client's key has a control character. The caller's key follows, and only then the hash in hexadecimal,
    /// because our clients' keys rise with time, which keeps the store's inserts together.
    /// </summary>
    internal const char KeyPrefix = '\f';

    /// <summary>Decodes the result of <see cref="IRowReader.FindSharedOutcome"/>.</summary>
    public static Receipt Of(in StoredOutcomeRecord record)
    {
        var stored = StoredOutcome.Read(record.Record.Span);
        var key = record.Key.Span[0] == KeyPrefix ? record.Key[1..^(2 * Hash128.Length)] : record.Key;
        return new(new(Encoding.UTF8.GetString(key.Span), stored.RequestHash), Portable(stored.Outcome));
    }

    /// <summary>Validates a page's receipt, and adds the limits by which this cluster evicts outcomes.</summary>
    /// <exception cref="ExpectationException">It is malformed.</exception>
    public static byte[] ForEntry(ReadOnlySpan<byte> inPage, long keepForMs, int keepAtMost)
    {
        var reader = new SpanReader(inPage, "receipt");
        var receipt = new Receipt(ClientRequest.Read(ref reader), Portable(OutcomeCodec.Decode(reader.Rest())));
        var writer = new ByteWriter();
        writer.I64(keepForMs);
        writer.U32((uint)keepAtMost);
        return receipt.End(writer);
    }

    public byte[] ForPage() => End(new ByteWriter());

    /// <summary>The receipt for a site that must not see the results.</summary>
    public Receipt WithoutResults() => this with { Outcome = OnlyApplied(Outcome) };

    internal static (IdempotencyOptions Key, Outcome Outcome) ReadFromEntry(ReadOnlySpan<byte> inEntry)
    {
        var reader = new SpanReader(inEntry, "receipt");
        var (keepForMs, keepAtMost) = (reader.I64("kept for"), (int)reader.U32("kept at most"));
        var request = ClientRequest.Read(ref reader);
        return (KeyOf(new(request.Key, request.Hash, keepForMs, keepAtMost)), OutcomeCodec.Decode(reader.Rest()));
    }

    /// <summary>A receipt's key includes the hash, because another request with the same key is no error.</summary>
    internal static IdempotencyOptions KeyOf(IdempotencyOptions options)
    {
        var (key, hash) = options.Request;
        return new($"{KeyPrefix}{key}{hash}", hash, options.KeepForMs, options.KeepAtMost);
    }

    /// <summary>The outcome of an attempt that the client has sent to another site; null for none.</summary>
    internal static Outcome? Find(
        IdempotencyOptions options,
        FailoverWindow failovers,
        Func<IdempotencyOptions, StoredOutcome?> find
    )
    {
        // The retry may be forwarded to the site that got the first attempt from the client itself.
        var stored =
            find(KeyOf(options))
            ?? (options.Attempt.Original is { } original ? find(options with { Key = original.Key }) : null);
        return
            stored is { IsShared: true }
            && stored.RequestHash == options.Request.Hash
            && failovers.Covers(options.Attempt, stored.Time)
            ? Portable(stored.Outcome)
            : null;
    }

    /// <summary>Removes what means nothing at another site: lease ids, and rows that were read with revisions.</summary>
    private static Outcome Portable(Outcome outcome) =>
        outcome switch
        {
            Outcome.Written or Outcome.Deleted => outcome,
            Outcome.Transacted done when done.Results.All(IsOfWrite) => done.Results.Any(static result =>
                result is OperationResult.Written { Lease: not 0 }
            )
                ? done with
                {
                    Results = [.. done.Results.Select(WithoutLease)],
                }
                : done,
            _ => OnlyApplied(outcome),
        };

    private static OperationResult WithoutLease(OperationResult result) =>
        result is OperationResult.Written written ? written with { Lease = 0 } : result;

    private static bool IsOfWrite(OperationResult result) =>
        result
            is OperationResult.Written
                or OperationResult.Patched
                or OperationResult.Added
                or OperationResult.Deleted
                or OperationResult.RangeDeleted
                or OperationResult.Merged;

    private static Outcome.Failed OnlyApplied(Outcome outcome) =>
        new(outcome.Revision, FailureKind.AppliedElsewhere, Operation: -1, Detail: "");

    private byte[] End(ByteWriter writer)
    {
        Request.Write(writer);
        OutcomeCodec.Write(writer, Outcome);
        return writer.End();
    }
}
