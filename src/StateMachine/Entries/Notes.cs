using System.Buffers.Binary;
using System.Text;
using RaftCluster.StateMachine.Earlier;
using RaftCluster.StateMachine.Leases;

namespace RaftCluster.StateMachine;

/// <summary>
/// Notes are small replicated metadata values that are stored outside the rows: they create no revision and are not in
/// the state hash. These notes exist:
/// <code>
/// refused-write  the size of the last write that the quota of the table kv rejected
/// id-offset      a number that is added to new fences and lease ids, so that none repeats after a rollback
/// id-offsets     the earlier offsets, each after the last id that it was used for
/// offset-keys    that keys which are generated from revisions get that offset too
/// gaps           the revisions that restores have skipped: see <see cref="RevisionGaps"/>
/// skipped-to     the end of a gap of state version 7 to 10, whose revisions stay readable
/// timelines      which leader made which revisions: see <see cref="Timelines"/>
/// fork NAME      what a restore or a recovery leaves for a later one: the revisions that it has judged
/// lease-clock    how far the leaders have counted the leases: see <see cref="LeaseCheckpoint"/>
/// lease:ID       the deadline of a lease on that clock
/// deadline …     a lease that was never renewed: see <see cref="RowDeadlines"/>
/// evicted        the time of the newest outcome that was evicted from under its idempotency key
/// left-over      the revision of a drop whose leases are not all removed yet: see <see cref="LeftOverLeases"/>
/// </code>
/// </summary>
/// <remarks>
/// The transaction that sets a note looks like a read: it gets one key of the empty table <c>$notes</c>. Nodes
/// recognize it in <see cref="ApplyIfNote"/>.
/// </remarks>
public static class Notes
{
    private const string Table = "$notes";
    private const string KvTable = "kv";

    /// <summary>The transaction that forgets the last write which the quota of <c>kv</c> rejected.</summary>
    public static Transaction ForgetRejection { get; } = Transaction.Of(new Operation.Get(Table, Rejection.ToArray()));

    internal static ReadOnlySpan<byte> IdOffset => "id-offset"u8;

    internal static ReadOnlySpan<byte> EarlierOffsets => "id-offsets"u8;

    /// <summary>The name of the note, and the key that sets it. Clients can't use a key with a NUL.</summary>
    internal static ReadOnlySpan<byte> OffsetKeys => "offset-keys\0"u8;

    internal static ReadOnlySpan<byte> Gaps => "gaps"u8;

    internal static ReadOnlySpan<byte> Evicted => "evicted"u8;

    internal static ReadOnlySpan<byte> TimelineList => "timelines"u8;

    /// <summary>The key prefix that sets the id offset. Clients can't use it, because it contains a NUL.</summary>
    private static ReadOnlySpan<byte> IdOffsetKeyPrefix => "id-offset\0"u8;

    private static ReadOnlySpan<byte> RaiseIdsKey => "raise-ids\0"u8;

    private static ReadOnlySpan<byte> CheckpointKeyPrefix => "lease-clock\0"u8;

    private static ReadOnlySpan<byte> SweptKeyPrefix => "left-over\0"u8;

    private static ReadOnlySpan<byte> SkipKeyPrefix => "skip\0"u8;

    private static ReadOnlySpan<byte> ForkPrefix => "fork\0"u8;

    private static ReadOnlySpan<byte> Rejection => "refused-write"u8;

    /// <summary>The offset that is added to a revision to form a fence or a lease id.</summary>
    public static long IdOffsetOf(IRowReader rows) => ReadNumber(rows.ReadNote(IdOffset));

    /// <summary>The offset with which an id was formed, which may have been raised since.</summary>
    public static long OffsetOfId(IRowReader rows, long id)
    {
        var reader = new SpanReader(rows.ReadNote(EarlierOffsets), "earlier offsets");
        while (!reader.AtEnd)
        {
            var (lastId, offset) = (reader.I64("id"), reader.I64("offset"));
            if (id <= lastId)
            {
                return offset;
            }
        }

        return IdOffsetOf(rows);
    }

    /// <summary>The end of the last revisions that a restore has skipped; 0 if it has skipped none.</summary>
    public static long SkippedToOf(IRowReader rows) =>
        Math.Max(rows.Gaps.Last.End, ReadNumber(rows.ReadNote("skipped-to"u8)));

    /// <summary>Encodes the transaction that skips ahead to a revision, and adds a <see cref="RevisionGap"/>.</summary>
    public static byte[] EncodeSkip(long end, long shared)
    {
        var key = new ByteWriter();
        key.Bytes(SkipKeyPrefix);
        key.WriteNumbers(end, shared);
        var skip = Transaction.Of(new Operation.Get(Table, key.End()));
        return EntryCodec.EncodeTransactionWithFormat(EntryFormats.RevisionGaps, skip);
    }

    /// <summary>Encodes the transaction that sets <see cref="IdOffsetOf"/>.</summary>
    public static byte[] EncodeIdOffset(long offset)
    {
        byte[] key = [.. IdOffsetKeyPrefix, .. new byte[sizeof(long)]];
        BinaryPrimitives.WriteInt64LittleEndian(key.AsSpan(IdOffsetKeyPrefix.Length), offset);
        return EntryCodec.EncodeTransaction(Transaction.Of(new Operation.Get(Table, key)));
    }

    /// <summary>
    /// Encodes a leader's first transaction, which continues fences and lease ids at the time in microseconds. No
    /// cluster creates revisions that fast, so they are above the ids of any history that was lost.
    /// </summary>
    /// <param name="store">The rows to which it will be applied.</param>
    /// <param name="stateVersion">The format of its entry.</param>
    /// <param name="now">The time of its entry.</param>
    public static byte[] EncodeRaiseIds(IStateMachine store, int stateVersion, long now)
    {
        using var rows = store.Read();

        // An older format would give generated keys the offset too, for good, so there the leader computes the offset.
        return new EntryRules((byte)stateVersion).RaisesOnlyIds || rows.ReadNote(OffsetKeys).Length > 0
            ? EntryCodec.EncodeTransaction(Transaction.Of(new Operation.Get(Table, RaiseIdsKey.ToArray())))
            : EncodeIdOffset(Math.Max(IdOffsetOf(rows), now - rows.Position.Revision - 1));
    }

    public static byte[] Encode(LeaseCheckpoint checkpoint) =>
        EntryCodec.EncodeTransaction(
            Transaction.Of(new Operation.Get(Table, (byte[])[.. CheckpointKeyPrefix, .. checkpoint.Encode()]))
        );

    /// <summary>Encodes the transaction that clears <see cref="LeftOverLeases.DropOf"/>, unless a drop has followed.</summary>
    public static byte[] EncodeSwept(long drop)
    {
        byte[] key = [.. SweptKeyPrefix, .. new byte[sizeof(long)]];
        BinaryPrimitives.WriteInt64LittleEndian(key.AsSpan(SweptKeyPrefix.Length), drop);
        return EntryCodec.EncodeTransaction(Transaction.Of(new Operation.Get(Table, key)));
    }

    /// <summary>A note that <see cref="EncodeFork"/> has set; empty if there is none.</summary>
    public static byte[] ForkOf(IRowReader rows, string name) =>
        rows.ReadNote([.. ForkPrefix, .. Encoding.UTF8.GetBytes(name)]);

    /// <summary>Encodes the transaction that sets a note which only a later restore reads.</summary>
    public static byte[] EncodeFork(string name, byte[] value)
    {
        // The value may not fit into a key, so it travels in the branch that never runs.
        byte[] key = [.. ForkPrefix, .. Encoding.UTF8.GetBytes(name)];
        var put = new Operation.Put(Table, key, value, ContentType: null);
        return EntryCodec.EncodeTransaction(Transaction.Of(new Operation.Get(Table, key)) with { Else = [put] });
    }

    /// <summary>The highest key that a table with <c>"key":"revision"</c> may have generated so far.</summary>
    public static long LastGeneratedKeyOf(IRowReader rows) =>
        rows.Position.Revision + (rows.ReadNote(OffsetKeys).Length > 0 ? IdOffsetOf(rows) : 0);

    /// <summary>
    /// Whether the last write that the quota of <c>kv</c> rejected would still be rejected. As long as it would, etcd's
    /// API reports the alarm <c>NOSPACE</c>.
    /// </summary>
    public static bool IsOverQuota(IRowReader rows)
    {
        if (
            rows.ReadNote(Rejection) is not { Length: 2 * sizeof(long) } note
            || rows.Get(SystemTables.Tables, "kv"u8, rows.Position.Revision) is not { } definition
        )
        {
            return false;
        }

        var reader = new SpanReader(note, "rejected change");
        var change = new TableSize(reader.I64("rows"), reader.I64("bytes"));
        var quotas = new Quotas();
        quotas.Update(KvTable, definition.Value.Span);
        return quotas.Find(KvTable)?.FindViolation(KvTable, rows.SizeOf(KvTable), change) is not null;
    }

    internal static bool IsLeaseCheckpoint(Transaction? transaction) =>
        transaction is { Then: [Operation.Get { Table: Table, Key: var name }] }
        && name.Span.StartsWith(CheckpointKeyPrefix);

    /// <summary>The clock of a lease checkpoint; null for any other transaction.</summary>
    internal static LeaseClock? ClockOf(Transaction? transaction) =>
        transaction is { Then: [Operation.Get { Key: var name }] } && IsLeaseCheckpoint(transaction)
            ? LeaseClock.Decode(name.Span.Slice(CheckpointKeyPrefix.Length, LeaseClock.Length))
            : null;

    /// <summary>The arguments of <see cref="EncodeSkip"/>; null for any other transaction.</summary>
    internal static (long End, long Shared)? SkipOf(Transaction transaction)
    {
        if (
            transaction.Then is not [Operation.Get { Table: Table, Key: var key }]
            || !key.Span.StartsWith(SkipKeyPrefix)
        )
        {
            return null;
        }

        var reader = new SpanReader(key.Span[SkipKeyPrefix.Length..], "skip");
        return (reader.I64("end"), reader.I64("fork"));
    }

    /// <summary>Writes a note if the transaction is one of those that set a note.</summary>
    internal static void ApplyIfNote(
        IRowChanges rows,
        Transaction transaction,
        in AppliedPosition position,
        EntryRules rules
    )
    {
        if (transaction.Then is not [Operation.Get { Table: Table, Key: var name }])
        {
            return;
        }

        if (name.Span.SequenceEqual(Rejection))
        {
            rows.WriteNote(Rejection, []);
        }
        else if (name.Span.SequenceEqual(OffsetKeys))
        {
            rows.OffsetsKeys = true;
        }
        else if (name.Span.SequenceEqual(RaiseIdsKey))
        {
            rows.RaiseIds(position.Revision, position.Time);
            if (!rules.RaisesOnlyIds)
            {
                rows.OffsetsKeys = true;
            }
        }
        else if (name.Span.StartsWith(ForkPrefix) && transaction.Else is [Operation.Put { Value: var value }])
        {
            rows.WriteNote(name.Span, value.Span);
        }
        else if (name.Span.StartsWith(CheckpointKeyPrefix))
        {
            LeaseCheckpoint.Apply(rows, name.Span[CheckpointKeyPrefix.Length..], position.Term);
        }
        else if (name.Span.StartsWith(SweptKeyPrefix))
        {
            if (ReadNumber(name.Span[SweptKeyPrefix.Length..]) == rows.LeftOverDrop)
            {
                rows.LeftOverDrop = 0;
            }
        }
        else if (name.Length == IdOffsetKeyPrefix.Length + sizeof(long) && name.Span.StartsWith(IdOffsetKeyPrefix))
        {
            rows.IdOffset = ReadNumber(name.Span[IdOffsetKeyPrefix.Length..]);
        }
    }

    internal static long ReadNumber(ReadOnlySpan<byte> note) =>
        note.Length == sizeof(long) ? BinaryPrimitives.ReadInt64LittleEndian(note) : 0;

    /// <summary>
    /// Records a change that the quota of <c>kv</c> rejected, as the rows and the bytes that it would add.
    /// </summary>
    internal static void RecordRejection(IRowChanges rows, string table, TableSize change)
    {
        if (table == KvTable)
        {
            Span<byte> note = stackalloc byte[2 * sizeof(long)];
            var writer = new SpanWriter(note);
            writer.I64(change.Rows);
            writer.I64(change.Bytes);
            rows.WriteNote(Rejection, note);
        }
    }
}
