using RaftCluster.StateMachine.Storage.Rocks;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// The write batch of one entry, reused for the next. A batch that outgrows its budget is moved, step by step, to an
/// <see cref="EntryJournal"/>: a file from which RocksDB gets it, and from which the next start can finish after a
/// crash. For one thread.
/// </summary>
/// <param name="budget">How many bytes the batch may hold in memory.</param>
internal sealed class EntryBatch(Database database, long budget) : IDisposable
{
    /// <summary>A batch of more bytes than this is not reused, because it would keep its memory.</summary>
    private const long MaxRetainedLength = 8 << 20;

    /// <summary>What RocksDB needs for a key besides its bytes and its value.</summary>
    private const int KeyOverhead = 32;

    /// <summary>Once there is a journal, the batch moves to it in steps of this fraction of the budget.</summary>
    private const int JournalStepsPerBudget = 4;

    private WriteBatch _batch = new();
    private long _length;
    private EntryJournal? _journal;

    public void Put(Family family, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        Reserve(key.Length + value.Length);
        database.Put(_batch, family, key, value);
    }

    public void Delete(Family family, ReadOnlySpan<byte> key)
    {
        Reserve(key.Length);
        database.Delete(_batch, family, key);
    }

    /// <summary>Moves into the history a version that was in <see cref="Family.Rows"/> before the entry.</summary>
    public void PutStoredVersion(ReadOnlySpan<byte> historyKey, ReadOnlySpan<byte> rowKey, ReadOnlySpan<byte> record)
    {
        // For a long record the journal needs only the keys, because RocksDB still has the record.
        if (_journal is not null && record.Length > EntryJournal.MaxInlineRecordLength)
        {
            _journal.AddStoredVersion(historyKey, rowKey);
        }
        else
        {
            Put(Family.History, historyKey, record);
        }
    }

    /// <summary>Writes everything. After a crash the store has all of it or nothing.</summary>
    /// <param name="format">The version of the store's format once this entry is written.</param>
    public void Write(byte format)
    {
        if (_journal is null)
        {
            database.Write(_batch);
            return;
        }

        // While RocksDB gets the journal's steps, the store's format is replaced by a mark for "unfinished". So the
        // last step must write the real format again.
        database.Put(_batch, Family.Meta, MetaRecords.FormatKey, [format]);
        _journal.Add(_batch);
        _journal.Commit();
    }

    public void Clear()
    {
        _journal?.Dispose();
        _journal = null;
        ClearBatch();
    }

    public void Dispose()
    {
        _journal?.Dispose();
        _batch.Dispose();
    }

    // Counts a write. If the batch would exceed its budget, first moves what it has to the journal on disk.
    private void Reserve(int length)
    {
        var maxLength = _journal is null ? budget : budget / JournalStepsPerBudget;
        if (_length > 0 && _length + length > maxLength)
        {
            _journal ??= EntryJournal.Create(database);
            _journal.Add(_batch);
            ClearBatch();
        }

        _length += KeyOverhead + length;
    }

    private void ClearBatch()
    {
        if (_length > MaxRetainedLength)
        {
            _batch.Dispose();
            _batch = new WriteBatch();
        }
        else
        {
            _batch.Clear();
        }

        _length = 0;
    }
}
