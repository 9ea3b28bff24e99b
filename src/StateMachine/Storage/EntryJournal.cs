using System.Buffers.Binary;
using System.IO.Hashing;
using RaftCluster.StateMachine.Storage.Rocks;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// A redo journal for an entry whose changes do not fit into memory. All changes reach this file first. RocksDB then
/// gets them step by step, each step with the offset of the next one, so the next start can finish after a crash.
/// <code>
/// file = format:u8 (1), step × n
/// step = length:u32, XxHash3 of what follows:u64, kind:u8, rest
///   batch (1)          = a write batch as RocksDB encodes it
///   stored version (2) = length of the row's key:u32, the row's key, the version's key in history
/// </code>
/// </summary>
internal sealed class EntryJournal : IDisposable
{
    /// <summary>
    /// For a stored version that is longer than this, the journal has only a reference, which saves disk space.
    /// </summary>
    public const int MaxInlineRecordLength = 4 << 10;

    private const string FileName = "entry.journal";
    private const byte Format = 1;
    private const int FirstStepOffset = 1;

    // A step's length and hash. The length counts the kind and the rest.
    private const int HeaderLength = sizeof(uint) + sizeof(ulong);

    // The kinds of steps.
    private const byte Batch = 1;
    private const byte StoredVersion = 2;

    private readonly Database _database;
    private readonly StoreFile _file;

    // True while RocksDB has only part of the entry, so that recovery at the next start needs the file.
    private bool _isNeeded;

    private EntryJournal(Database database, FileMode mode)
    {
        _database = database;
        _file = new StoreFile(database.Folder, FileName, mode);
    }

    public static EntryJournal Create(Database database)
    {
        var journal = new EntryJournal(database, FileMode.Create);
        journal._file.Append([Format]);
        return journal;
    }

    public static bool ExistsIn(string folder) => File.Exists(Path.Combine(folder, FileName));

    /// <summary>
    /// Finishes an entry that a crash interrupted. A journal of which nothing reached RocksDB is just removed.
    /// </summary>
    /// <exception cref="StorageException">The journal is missing or damaged, or the disk failed.</exception>
    public static void Recover(Database database)
    {
        // RocksDB has the offset of the next step under this key, only while an entry is partly written.
        using var next = database.Get(Family.Meta, MetaRecords.JournalKey);
        if (!ExistsIn(database.Folder))
        {
            Require(database, !next.Found, "is missing");
            return;
        }

        using var journal = new EntryJournal(database, FileMode.Open);
        if (next.Found)
        {
            journal.WriteFrom(BinaryPrimitives.ReadInt64LittleEndian(next.Bytes));
        }
    }

    public void Add(WriteBatch batch) => Add(Batch, batch.Bytes);

    /// <summary>Adds a step that moves a version from <see cref="Family.Rows"/> into the history.</summary>
    public void AddStoredVersion(ReadOnlySpan<byte> historyKey, ReadOnlySpan<byte> rowKey)
    {
        // The four zeros make space for the length of the row's key.
        byte[] step = [0, 0, 0, 0, .. rowKey, .. historyKey];
        BinaryPrimitives.WriteInt32LittleEndian(step, rowKey.Length);
        Add(StoredVersion, step);
    }

    /// <summary>
    /// Writes all steps to RocksDB. The last one must be a batch that writes the store's format, because the steps
    /// before it replace the format with a marker that older versions reject.
    /// </summary>
    public void Commit()
    {
        // RocksDB syncs the folder with each flush, so the file's name is safe before any step is.
        _file.Sync();

        // The lock keeps a checkpoint from copying a partly written entry.
        lock (_database.WritingInSteps)
        {
            WriteFrom(FirstStepOffset);
        }
    }

    public void Dispose()
    {
        _file.Dispose();
        if (!_isNeeded)
        {
            _file.Delete();
        }
    }

    private static void Require(Database database, bool holds, string problem)
    {
        if (!holds)
        {
            throw new StorageException(
                database.Folder,
                StorageFault.Corrupt,
                $"an entry is partly written, and the file {FileName} {problem}"
            );
        }
    }

    private void Add(byte kind, ReadOnlySpan<byte> rest)
    {
        // Wait if this write could take the disk space that a running rewrite of files needs.
        _database.Space.BeforeWrite(rest.Length);
        var hash = new XxHash3();
        hash.Append([kind]);
        hash.Append(rest);

        Span<byte> header = stackalloc byte[HeaderLength + 1];
        BinaryPrimitives.WriteInt32LittleEndian(header, 1 + rest.Length);
        BinaryPrimitives.WriteUInt64LittleEndian(header[sizeof(uint)..], hash.GetCurrentHashAsUInt64());
        header[HeaderLength] = kind;
        _file.Append(header);
        _file.Append(rest);
    }

    /// <summary>Writes the steps from a file offset on to RocksDB, and flushes it, so that the file can go.</summary>
    private void WriteFrom(long offset)
    {
        _isNeeded = true;
        Span<byte> next = stackalloc byte[sizeof(long)];
        Require(_database, _file.TryRead(next[..1], 0) && next[0] == Format, "has an unknown format");

        byte[] buffer = [];
        do
        {
            var step = Read(ref buffer, offset);
            offset += HeaderLength + step.Length;
            using var batch = step[0] == Batch ? new WriteBatch(step[1..]) : BatchOfStoredVersion(step[1..]);
            // Until the last step, mark the store as unfinished, and record where to continue after a crash.
            if (offset < _file.Length)
            {
                BinaryPrimitives.WriteInt64LittleEndian(next, offset);
                _database.Put(batch, Family.Meta, MetaRecords.JournalKey, next);
                _database.Put(batch, Family.Meta, MetaRecords.FormatKey, [StoreFormat.Unfinished]);
            }
            else
            {
                _database.Delete(batch, Family.Meta, MetaRecords.JournalKey);
            }

            _database.Write(batch);

            // Tests interrupt the entry here.
            _database.Options.AfterJournalStep?.Invoke(_database);
        } while (offset < _file.Length);

        _database.Flush();
        _isNeeded = false;
    }

    /// <summary>Reads and verifies the step at an offset. Returns its kind and its rest, inside the buffer.</summary>
    private ReadOnlySpan<byte> Read(ref byte[] buffer, long offset)
    {
        Span<byte> header = stackalloc byte[HeaderLength];
        Require(_database, _file.TryRead(header, offset), "is truncated");
        var length = BinaryPrimitives.ReadInt32LittleEndian(header);
        Require(_database, length > 0 && length <= _file.Length - offset - HeaderLength, "is truncated");

        RowKey.EnsureCapacity(ref buffer, length);
        var step = buffer.AsSpan(0, length);
        var hash = BinaryPrimitives.ReadUInt64LittleEndian(header[sizeof(uint)..]);
        Require(
            _database,
            _file.TryRead(step, offset + HeaderLength) && XxHash3.HashToUInt64(step) == hash,
            "is corrupt"
        );
        return step;
    }

    /// <summary>Builds the batch that copies a row's stored version into the history.</summary>
    private WriteBatch BatchOfStoredVersion(ReadOnlySpan<byte> step)
    {
        var rowKey = step.Slice(sizeof(uint), BinaryPrimitives.ReadInt32LittleEndian(step));
        var historyKey = step[(sizeof(uint) + rowKey.Length)..];
        using var stored = _database.Get(Family.Rows, rowKey);
        var batch = new WriteBatch();

        // An entry may name a version twice. If the row has changed, then an earlier step has moved the version.
        if (stored.Found && RowRecord.RevisionOf(stored.Bytes) == HistoryKey.RevisionOf(historyKey))
        {
            _database.Put(batch, Family.History, historyKey, stored.Bytes);
        }

        return batch;
    }
}
