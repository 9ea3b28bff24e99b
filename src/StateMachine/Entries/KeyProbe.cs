namespace RaftCluster.StateMachine;

/// <summary>
/// A transaction that looks up an idempotency key. It requires a definition that no table ever has, so it fails with
/// <see cref="FailureKind.TableChanged"/>, and stores no outcome. If the key is known, it returns the stored one.
/// </summary>
public static class KeyProbe
{
    private static readonly byte[] _transaction = EntryCodec.EncodeTransaction(
        new Transaction([new TableRequirement(SystemTables.Tables, long.MaxValue)], If: [], Then: [], Else: [])
    );

    /// <summary>Encodes the probe for a key.</summary>
    public static byte[] Encode(IdempotencyOptions key) => EntryCodec.EncodeFramed(key, [], _transaction);

    /// <summary>The idempotency key of an encoded transaction; null if it has none.</summary>
    public static IdempotencyOptions? KeyOf(ReadOnlySpan<byte> transaction)
    {
        // A follower of a later release may forward what this code can't read. It is rejected as too new.
        if (EntryCodec.FormatOf(transaction) > EntryCodec.Format)
        {
            return null;
        }

        var reader = new SpanReader(transaction[EntryCodec.LengthPrefix..], "transaction");
        return EntryCodec.ReadKind(ref reader) == CommandKind.Framed ? TransactionFrame.Read(ref reader).Key : null;
    }
}
