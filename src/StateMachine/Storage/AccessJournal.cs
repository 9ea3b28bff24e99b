using System.Buffers.Binary;
using System.IO.Hashing;
using System.Text;
using RaftCluster.Shared;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Makes changes of tokens, roles and issuers durable without a flush of the rows. A node serves some requests without
/// a leader, so after a crash it could otherwise accept a revoked token. The last record says how far the next start
/// must replay the log. If the log is lost, a recovery repeats the transactions.
/// <code>
/// record = length:u32, XxHash3 of what follows:u64, format:u8 (1), index:i64, term:i64, time:i64, transaction × n
/// </code>
/// </summary>
public sealed class AccessJournal
{
    private const string FileName = "access.journal";
    private const byte Format = 1;
    private const int HeaderLength = sizeof(uint) + sizeof(ulong);

    // Some thousand tokens share one flush, and their transactions still fit into one entry.
    private const int MaxLength = 1 << 20;

    private readonly PinnedDirectory _directory;

    // The length of the valid records. Nothing may be appended behind a torn one.
    private long _length;

    internal AccessJournal(PinnedDirectory directory)
    {
        _directory = directory;
        LastAtStart = Read(directory.Path, out _length).LastOrDefault().Position;
    }

    /// <summary>The index, term and time of the last record when it was opened; the default for none.</summary>
    internal AppliedPosition LastAtStart { get; private set; }

    /// <summary>The last entry in the journal of a closed store; 0 for none.</summary>
    /// <exception cref="StorageException">It can't be read.</exception>
    public static long LastIndexIn(string folder) => Read(folder, out _).LastOrDefault().Position.Index;

    /// <summary>The transactions in the journals of closed stores that rows at a position lack, in order.</summary>
    /// <exception cref="StorageException">A journal can't be read.</exception>
    public static byte[][] ChangesAfter(AppliedPosition rows, IEnumerable<string> folders) =>
        [
            .. folders
                .SelectMany(static folder => Read(folder, out _))
                .Where(record => IsAhead(record.Position, rows))
                .DistinctBy(static record => record.Position.Index)
                .OrderBy(static record => record.Position.Index)
                .SelectMany(static record => record.Transactions),
        ];

    /// <summary>What the entry after these rows did to tokens, as one transaction; null if no store has it.</summary>
    /// <exception cref="StorageException">A journal can't be read.</exception>
    public static byte[]? NextChange(AppliedPosition rows, IEnumerable<string> folders) =>
        folders
            .SelectMany(static folder => Read(folder, out _))
            .Where(record => record.Position.Index == rows.Index + 1 && IsAhead(record.Position, rows))
            .Select(static record => record.Transactions.SelectMany(static one => TransactionWork.Decode(one)!.Then))
            .Concat(folders.Select(folder => FlushedChanges(rows, folder)).Where(static changes => changes.Count > 0))
            .Select(static changes => EntryCodec.EncodeTransaction(Transaction.Of([.. changes])))
            .FirstOrDefault();

    /// <summary>Whether rows have yet to reach a record. A later term or time shows that they never will.</summary>
    internal static bool IsAhead(in AppliedPosition record, in AppliedPosition rows) =>
        record.Index > rows.Index && record.Term >= rows.Term && record.Time >= rows.Time;

    /// <summary>Syncs the changes of an entry; false if the caller must flush the rows instead.</summary>
    internal bool TryRecord(in AppliedPosition position, IReadOnlyList<Operation> changes)
    {
        var isReplayed = IsAhead(LastAtStart, position with { Index = position.Index - 1 });
        if (isReplayed)
        {
            return true;
        }

        var record = Encode(position, changes);
        try
        {
            using var file = new StoreFile(_directory.Path, FileName, FileMode.OpenOrCreate);
            if (file.Length != _length || _length + record.Length > MaxLength)
            {
                return false;
            }

            file.Append(record);
            file.Sync();
            if (_length == 0)
            {
                _directory.Sync();
            }

            _length = file.Length;
            return true;
        }
        catch (Exception failed) when (failed is StorageException or IOException)
        {
            // The flush waits for free space, or reports a disk that has failed.
            return false;
        }
    }

    /// <summary>Removes the file, unless it has changes that the flushed rows lack.</summary>
    internal void OnFlushed(in AppliedPosition rows)
    {
        if (!IsAhead(LastAtStart, rows))
        {
            Remove();
        }
    }

    internal void Remove()
    {
        var path = Path.Combine(_directory.Path, FileName);
        try
        {
            if (File.Exists(path))
            {
                DirectoryEntries.Delete(path);
                _directory.Sync();
            }
        }
        catch (Exception failed) when (failed is IOException or UnauthorizedAccessException)
        {
            throw StorageFailure.FromFile(_directory.Name, failed);
        }

        (_length, LastAtStart) = (0, default);
    }

    /// <summary>A flush removes the journal. Then only the store's change log has what the next entry did.</summary>
    private static List<Operation> FlushedChanges(AppliedPosition before, string folder)
    {
        try
        {
            return StoreCheckpoint.Read(folder, ReadChanges);
        }
        catch (StorageException corrupt) when (corrupt.Fault == StorageFault.Corrupt)
        {
            return [];
        }

        List<Operation> ReadChanges(IRowReader rows)
        {
            List<Operation> found = [];
            using var changes = rows.Changes(new ChangePosition(Math.Max(before.Revision + 1, rows.OldestRevision)));
            changes.ShowsRanges = true;
            while (changes.NextTransaction() && changes.Index <= before.Index + 1)
            {
                while (changes.Index > before.Index && changes.NextChange())
                {
                    var table = Encoding.UTF8.GetString(changes.Table);
                    if (table is SystemTables.Tokens or SystemTables.Roles or SystemTables.Issuers)
                    {
                        var key = changes.Key.ToArray();
                        found.Add(
                            changes.ReadAfter() is { } row
                                ? new Operation.Put(table, key, row.Value.ToArray(), row.ContentType)
                                : new Operation.Delete(table, key)
                        );
                    }
                }
            }

            return found;
        }
    }

    private static byte[] Encode(in AppliedPosition position, IReadOnlyList<Operation> changes)
    {
        var writer = new ByteWriter();
        writer.Bytes(new byte[HeaderLength]);
        writer.U8(Format);
        writer.I64(position.Index);
        writer.I64(position.Term);
        writer.I64(position.Time);
        foreach (var change in changes)
        {
            writer.Bytes(EntryCodec.EncodeTransaction(Transaction.Of(change)));
        }

        var record = writer.End();
        var body = record.AsSpan(HeaderLength);
        BinaryPrimitives.WriteInt32LittleEndian(record, body.Length);
        BinaryPrimitives.WriteUInt64LittleEndian(record.AsSpan(sizeof(uint)), XxHash3.HashToUInt64(body));
        return record;
    }

    /// <summary>Reads the records up to the first one that is torn.</summary>
    private static List<(AppliedPosition Position, List<byte[]> Transactions)> Read(string folder, out long validLength)
    {
        List<(AppliedPosition, List<byte[]>)> records = [];
        ReadOnlySpan<byte> rest = ReadFile(folder);
        validLength = 0;
        while (BodyOf(rest) is [Format, .. var body])
        {
            var reader = new SpanReader(body, FileName);
            var position = new AppliedPosition
            {
                Index = reader.I64(),
                Term = reader.I64(),
                Time = reader.I64(),
            };
            List<byte[]> transactions = [];
            while (!reader.AtEnd)
            {
                var length = EntryCodec.LengthPrefix + BinaryPrimitives.ReadInt32LittleEndian(body[reader.Offset..]);
                transactions.Add(reader.Slice((uint)length, "transaction").ToArray());
            }

            records.Add((position, transactions));
            validLength += HeaderLength + 1 + body.Length;
            rest = rest[(HeaderLength + 1 + body.Length)..];
        }

        return records;
    }

    /// <summary>What follows the header of the first record; empty if it is incomplete or corrupt.</summary>
    private static ReadOnlySpan<byte> BodyOf(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length < HeaderLength || BinaryPrimitives.ReadUInt32LittleEndian(bytes) > bytes.Length - HeaderLength)
        {
            return [];
        }

        var body = bytes.Slice(HeaderLength, BinaryPrimitives.ReadInt32LittleEndian(bytes));
        return XxHash3.HashToUInt64(body) == BinaryPrimitives.ReadUInt64LittleEndian(bytes[sizeof(uint)..]) ? body : [];
    }

    private static byte[] ReadFile(string folder)
    {
        var path = Path.Combine(folder, FileName);
        try
        {
            return File.Exists(path) ? File.ReadAllBytes(path) : [];
        }
        catch (Exception failed) when (failed is IOException or UnauthorizedAccessException)
        {
            throw StorageFailure.FromFile(PinnedDirectory.Describe(folder), failed);
        }
    }
}
