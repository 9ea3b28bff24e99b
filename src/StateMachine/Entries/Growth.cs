namespace RaftCluster.StateMachine;

/// <summary>
/// Inspects an encoded transaction before it is proposed: whether it can add data, or only deletes and reads.
/// </summary>
/// <remarks>
/// An encoded transaction is a single command (a put, a delete or a range delete), a general transaction with branches,
/// or a clearing, which removes a whole range at once. Its envelope, with the idempotency key and the fences, is added
/// later. A transaction runs its branch <c>Then</c> or <c>Else</c>, and <c>Choose</c> nests a further pair. Which of
/// them runs is not known yet, so these methods assume the worst.
/// </remarks>
public static class Growth
{
    /// <summary>
    /// Whether a transaction may create or rewrite rows: either branch puts, patches, adds, or creates a lease or a
    /// lock.
    /// </summary>
    /// <param name="transaction">What <see cref="EntryCodec"/> encoded, without an envelope.</param>
    /// <exception cref="ExpectationException">It is enveloped, or not a transaction.</exception>
    public static bool MayGrow(ReadOnlySpan<byte> transaction)
    {
        var view = EntryReader.ReadStandalone(transaction);
        Expect.That(
            view.Envelope is null,
            "a transaction's growth must be checked before it is wrapped in an envelope"
        );
        return view.Kind == CommandKind.Put || OperationsOf(view).Any(Grows);
    }

    /// <summary>
    /// Whether a transaction may create or rewrite rows in user tables. The changes of another site
    /// (<c>MergeChanges</c>) and the upload of a device do so, although their operations name a system table.
    /// </summary>
    public static bool MayGrowUserTables(in TransactionView transaction) =>
        transaction.Kind == CommandKind.Put
            ? !SystemTables.IsSystem(transaction.Table)
            : OperationsOf(transaction)
                .Where(Grows)
                .Any(static operation =>
                    operation is Operation.MergeChanges { Changes.IsEmpty: false } or Operation.Upload
                    || !SystemTables.IsSystem(operation.Table)
                );

    /// <summary>The writes of a transaction that have a time to live, and so may make a lease.</summary>
    /// <param name="transaction">What <see cref="EntryCodec"/> encoded, without an envelope.</param>
    public static IEnumerable<Operation> WritesWithTtl(ReadOnlySpan<byte> transaction) =>
        OperationsOf(EntryReader.ReadStandalone(transaction))
            .Where(static write =>
                write
                    is Operation.Put { Lease.TtlMs: > 0 }
                        or Operation.Add { TtlMs: > 0 }
                        or Operation.Rewrite { TtlMs: > 0 }
            );

    /// <summary>Whether a transaction is a single put or delete, without a lease. This decodes nothing else.</summary>
    /// <param name="transaction">What <see cref="EntryCodec"/> encoded, without an envelope.</param>
    public static bool IsPlain(ReadOnlySpan<byte> transaction)
    {
        var reader = new SpanReader(transaction[EntryCodec.LengthPrefix..], "transaction");
        return EntryCodec.ReadKind(ref reader) is CommandKind.Put or CommandKind.Delete;
    }

    /// <summary>Whether all operations are on system tables, as those on leases and locks are.</summary>
    public static bool NamesOnlySystemTables(in TransactionView transaction) =>
        OperationsOf(transaction).All(static operation => SystemTables.IsSystem(operation.Table));

    /// <summary>
    /// The operations of all branches. For a clearing, the operations that accompany the removal of its range.
    /// </summary>
    internal static IEnumerable<Operation> OperationsOf(in TransactionView transaction) =>
        transaction switch
        {
            { Transaction: { } decoded } => Flatten(decoded.Then.Concat(decoded.Else)),
            { Clearing: { } clearing } => Flatten(clearing.First.Then),
            _ => [transaction.ToCommand().ToOperation()],
        };

    /// <summary>Returns the operation if the transaction only ends leases; otherwise null.</summary>
    /// <param name="transaction">What <see cref="EntryCodec"/> encoded, without an envelope.</param>
    public static Operation.EndLeases? AsEndLeases(ReadOnlySpan<byte> transaction)
    {
        var reader = new SpanReader(transaction[EntryCodec.LengthPrefix..], "transaction");
        return
            EntryCodec.ReadKind(ref reader) == CommandKind.Transaction
            && TransactionCodec.Read(ref reader).Then is [Operation.EndLeases end]
            ? end
            : null;
    }

    /// <summary>Replaces each nested choice with the operations of both its branches.</summary>
    internal static IEnumerable<Operation> Flatten(IEnumerable<Operation> operations) =>
        operations.SelectMany(static operation =>
            operation is Operation.Choose choose ? Flatten(choose.Then.Concat(choose.Else)) : [operation]
        );

    /// <summary>A revocation must work on a full disk, although a site stores a short notice of it.</summary>
    private static bool Grows(Operation operation) => operation is { Grows: true, Table: not SystemTables.Revoked };
}
