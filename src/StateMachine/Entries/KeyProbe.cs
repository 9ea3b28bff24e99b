namespace RaftCluster.StateMachine;

/// <summary>
/// A probe is a tiny transaction that asks through the log whether a request with an idempotency key was applied. For
/// example, a follower sends one before it forwards the retry of a large write, which it then may not need to send.
/// </summary>
/// <remarks>
/// If the key is known, the probe gets the stored outcome, as any retry does. Otherwise the probe itself runs. It
/// requires a table definition with the revision <c>long.MaxValue</c>, which never exists, and so fails with
/// <see cref="FailureKind.TableChanged"/>. That failure is not stored under the key, so the real request can follow.
/// </remarks>
public static class KeyProbe
{
    private static readonly byte[] _transaction = EntryCodec.EncodeTransaction(
        new Transaction([new TableRequirement(SystemTables.Tables, long.MaxValue)], If: [], Then: [], Else: [])
    );

    public static byte[] Encode(IdempotencyOptions key) => EntryCodec.EncodeInEnvelope(key, [], _transaction);

    /// <summary>Whether an encoded transaction is a probe.</summary>
    public static bool IsProbe(ReadOnlySpan<byte> transaction) =>
        transaction.EndsWith(_transaction.AsSpan(EntryCodec.LengthPrefix));

    /// <summary>The idempotency key of an encoded transaction, the same for all attempts; null for none.</summary>
    public static IdempotencyOptions? KeyOf(ReadOnlySpan<byte> transaction)
    {
        // A follower of a later release may forward a format that this code can't read. Such a transaction is rejected
        // elsewhere, so its key does not matter.
        if (EntryCodec.FormatOf(transaction) > EntryCodec.Format)
        {
            return null;
        }

        var reader = new SpanReader(transaction[EntryCodec.LengthPrefix..], "transaction");
        return
            EntryCodec.ReadKind(ref reader) == CommandKind.Enveloped
            && TransactionEnvelope.Read(ref reader).Key is { } key
            ? key with
            {
                Attempt = default,
            }
            : null;
    }
}
