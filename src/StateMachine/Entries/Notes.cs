using System.Buffers.Binary;

namespace RaftCluster.StateMachine;

/// <summary>
/// What all nodes remember beside the rows. A note makes no revision and is not in the state hash. Its transaction
/// reads a row of a table that has none, so nodes of earlier versions apply it too. Only the offset of ids changes what
/// later entries do, and so it needs a later format.
/// </summary>
public static class Notes
{
    /// <summary>The oldest format whose readers add the offset of ids.</summary>
    public const byte FirstWithIdOffset = 6;

    private const string Table = "$notes";
    private const string KeyValue = "kv";

    /// <summary>Notes that etcd's clients use this cluster.</summary>
    public static Transaction NoteEtcdClients { get; } = Transaction.Of(
        new Operation.Get(Table, EtcdClients.ToArray()));

    /// <summary>Forgets the write that the quota of <c>kv</c> refused last.</summary>
    public static Transaction ForgetRefusal { get; } = Transaction.Of(new Operation.Get(Table, Refusal.ToArray()));

    internal static ReadOnlySpan<byte> EtcdClients => "etcd-clients"u8;

    internal static ReadOnlySpan<byte> IdOffset => "id-offset"u8;

    /// <summary>No caller can name a key with a NUL.</summary>
    private static ReadOnlySpan<byte> SetIdOffset => "id-offset\0"u8;

    private static ReadOnlySpan<byte> Refusal => "refused-write"u8;

    /// <summary>Whether etcd's clients have used this cluster.</summary>
    public static bool HasEtcdClients(IRowReader rows) => rows.Note(EtcdClients).Length > 0;

    /// <summary>
    /// What is added to a revision to make a fence or a lease's id. It is 0 until a restore or a recovery, after which
    /// revisions come a second time.
    /// </summary>
    public static long IdOffsetOf(IRowReader rows) => ReadIdOffset(rows.Note(IdOffset));

    /// <summary>Encodes the transaction that sets <see cref="IdOffsetOf"/>.</summary>
    public static byte[] EncodeIdOffset(long offset)
    {
        byte[] key = [.. SetIdOffset, .. new byte[sizeof(long)]];
        BinaryPrimitives.WriteInt64LittleEndian(key.AsSpan(SetIdOffset.Length), offset);
        return EntryCodec.EncodeTransactionOf(FirstWithIdOffset, Transaction.Of(new Operation.Get(Table, key)));
    }

    /// <summary>Whether the quota of <c>kv</c> still has no room for the write that it refused last.</summary>
    public static bool IsOverQuota(IRowReader rows)
    {
        if (rows.Note(Refusal) is not { Length: 2 * sizeof(long) } note
            || rows.Get(SystemTables.Tables, "kv"u8, rows.Position.Revision) is not { } definition)
        {
            return false;
        }

        var change = new TableSize(
            BinaryPrimitives.ReadInt64LittleEndian(note),
            BinaryPrimitives.ReadInt64LittleEndian(note.AsSpan(sizeof(long))));
        var quotas = new Quotas();
        quotas.Follow(KeyValue, definition.Value.Span);
        return quotas.Find(KeyValue)?.Refuse(KeyValue, rows.SizeOf(KeyValue), change) is not null;
    }

    /// <summary>Writes the note that a transaction stands for, if it stands for one.</summary>
    internal static void Follow(IRowChanges rows, Transaction transaction)
    {
        if (transaction.Then is not [Operation.Get { Table: Table, Key: var name }])
        {
            return;
        }

        if (name.Span.SequenceEqual(EtcdClients))
        {
            rows.Note(EtcdClients, [1]);
        }
        else if (name.Span.SequenceEqual(Refusal))
        {
            rows.Note(Refusal, []);
        }
        else if (name.Length == SetIdOffset.Length + sizeof(long) && name.Span.StartsWith(SetIdOffset))
        {
            rows.IdOffset = ReadIdOffset(name.Span[SetIdOffset.Length..]);
        }
    }

    internal static long ReadIdOffset(ReadOnlySpan<byte> note) =>
        note.Length == sizeof(long) ? BinaryPrimitives.ReadInt64LittleEndian(note) : 0;

    /// <summary>A quota refused a change.</summary>
    internal static void Refused(IRowChanges rows, string table, TableSize change)
    {
        if (table == KeyValue)
        {
            Span<byte> note = stackalloc byte[2 * sizeof(long)];
            BinaryPrimitives.WriteInt64LittleEndian(note, change.Rows);
            BinaryPrimitives.WriteInt64LittleEndian(note[sizeof(long)..], change.Bytes);
            rows.Note(Refusal, note);
        }
    }
}
